package gateway_test

import (
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestConfigSchemaRejectsValues(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const schema = `{"properties":{"rate":{"type":"integer"}}}`
		const rejected = `rate: type: \"many\" does not match \"integer\"`
		serve(t, servertest.StartVirtual(t, 1), 0).run(t, []step{
			{"PUT /v1/config/c", `{"rate":"many"}`, "", 200, `"version":1`},
			{"GET /v1/config/c?schema=true", "", "", 200, `{}`},
			{"PUT /v1/config/c?schema=true", `{"schema":` + schema + `,"value":{"rate":"many"}}`, "", 422, rejected},
			{"PUT /v1/config/c?schema=true", `{"schema":{"type":"integr"},"value":1}`, "", 422, "invalid schema"},
			{"PUT /v1/config/c?schema=true", `{"schema":null,"value":1}`, "", 400, "the body is"},
			{"PUT /v1/config/c?schema=true", `{"value":1}`, "", 400, "the body is"},
			{"PUT /v1/config/c?schema=true", `{"schema":{}}`, "", 400, "the body is"},
			{"PUT /v1/config/c?schema=true&check=true", `{"schema":` + schema + `,"value":null}`, "", 204, ""},
			{"PUT /v1/config/c?schema=true", "\ufeff{\"schema\":\r\n" + schema + `,"value":{"rate":1}}`, "Idempotency-Key: a", 200, `"version":2`},
			{"PUT /v1/config/c?schema=true", "\ufeff{\"schema\":\r\n" + schema + `,"value":{"rate":1}}`, "Idempotency-Key: a", 200, `"version":2`},
			{"GET /v1/config/c?schema=true", "", "", 200, schema},
			{"GET /v1/config/c?schema=true&history=true", "", "", 400, "cannot be combined"},
			{"PUT /v1/config/c", `{"rate":"many"}`, "", 422, `"code":"Invalid"`},
			{"PUT /v1/config/c", `{"rate":"many"}`, "Idempotency-Key: b", 422, rejected},
			{"PUT /v1/config/c?check=true", `{"rate":"many"}`, "", 422, rejected},
			{"PUT /v1/config/c?check=true", `{"rate":2}`, "", 204, ""},
			{"POST /v1/config/c?rollback=1", "", "", 422, rejected},
			{"POST /v1/config/c?rollback=2", "", "Idempotency-Key: c", 200, `"version":3,"value":{"rate":1}`},
			{"POST /v1/config/c?rollback=2", "", "Idempotency-Key: c", 200, `"version":3,"value":{"rate":1}`},
			{"PUT /v1/nodes/config/c", `{"rate":"many"}`, "", 200, ""},
			{"GET /v1/config/c", "", "", 409, `"code":"Invalid"`},
			{"PUT /v1/config/c/.schema", `{}`, "", 400, "reserved"},
			{"PUT /v1/config/c?schema=true", `{"schema":{},"value":"free"}`, "If-Match: *", 200, `"version":5`},
			{"GET /v1/nodes/config/c/.schema", "", "", 404, ""},
		})
	})
}
