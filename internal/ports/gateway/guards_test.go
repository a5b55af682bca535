package gateway_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

// expect sends a request and fails the test unless the response has the status.
func (s *site) expect(t *testing.T, status int, request, body string, headers ...string) answer {
	t.Helper()
	a := s.ask(t, request, body, headers...)
	if a.status != status {
		t.Fatalf("%s %.100s %q: %d %s\nwant %d", request, body, headers, a.status, a.body, status)
	}
	return a
}

func TestGuardsAreNeverIgnored(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		session := s.open(t, "?ttl=10m")
		s.expect(t, 201, "PUT /v1/nodes/a", "one")
		s.expect(t, 200, "PUT /v1/config/a", "1")
		s.expect(t, 200, "POST /v1/locks/a", "", session)
		before := s.expect(t, 200, "GET /v1/tree/", "").body
		for request, body := range map[string]string{
			"PUT /v1/nodes/a": "two", "POST /v1/nodes/b": "", "DELETE /v1/nodes/a": "", "PUT /v1/acl/a": `{"acl":["world:anyone:r"]}`,
			"POST /v1/transactions": `{"then":[{"delete":{"path":"/a"}}]}`, "PUT /v1/config/a": "2", "POST /v1/config/a?rollback=1": "",
			"POST /v1/locks/b": "", "DELETE /v1/locks/a": "", "PUT /v1/services/s/i": `{"address":"127.0.0.1:1"}`, "DELETE /v1/session": "",
		} {
			for _, guard := range []string{
				"Coxswain-Hold: ", "Coxswain-Hold: /gone@0x1", "Idempotency-Key: ", "If-Match: ", `If-Match: "0x0"`, `If-Match: "0x1", "0x0"`,
				"If-None-Match: ", `If-None-Match: "0x1"`, "If-Unmodified-Since: Sat, 01 Jan 2000 00:00:00 GMT", "Coxswain-Session: ",
			} {
				if a := s.ask(t, request, body, session, guard); a.status != 400 && a.status != 412 {
					t.Errorf("%s with %s: %v", request, guard, a)
				}
			}
		}
		s.run(t, []step{
			{"PUT /v1/nodes/a?version=", "two", "", 400, "version"},
			{"DELETE /v1/nodes/a", `{"version":7}`, "", 400, "takes no body"},
			{"POST /v1/transactions", `{"if":[{"absent":{"path":"/a"}}],"If":[],"then":[{"delete":{"path":"/a"}}]}`, "", 400, "twice"},
			{"POST /v1/transactions", `{"then":[{"delete":{"path":"/a","version":null}}]}`, "", 400, "guard version is empty"},
			{"POST /v1/transactions", `{"then":[{"delete":{"path":"/a","mzxid":""}}]}`, "", 400, "guard mzxid is empty"},
			{"POST /v1/transactions", `{"then":[{"delete":{"path":"/a","czxid":"0"}}]}`, "", 412, "Mismatch"},
			{"POST /v1/transactions", `{"then":[` + strings.Repeat("{},", 1000) + `{}]}`, "", 400, "the limit is 1000"},
			{"POST /v1/transactions", "\ufeff" + `{"then":[{"incr":{"path":"/a"}}]}`, "", 409, "NotNumber"},
			{"POST /v1/transactions", "\xff\xfe{\x00}\x00", "", 400, "UTF-16"},
			{"PUT /v1/services/s/i", `{"address":"one\ntwo:80"}`, session, 400, "HOST:PORT"},
			{"PUT /v1/services/s/i", `{"address":"127.0.0.1:1","tags":["` + strings.Repeat("x", 1<<20-100) + `"]}`, session, 413, "limit"},
			{"GET /v1/tree/", "", "", 200, before[strings.Index(before, `"nodes"`):]},
		})
	})
}

func TestConditionalRequests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		for _, path := range []string{"/v1/config/a", "/v1/nodes/a"} {
			s.expect(t, 412, "PUT "+path, "1", "If-Match: *")
			tag := s.ask(t, "PUT "+path, "1").header.Get("ETag")
			s.expect(t, 200, "PUT "+path, "2", `If-Match: "0x1", `+tag)
			s.expect(t, 412, "GET "+path, "", "If-Match: "+tag)
			s.expect(t, 200, "PUT "+path, `{"a":1,"A":2}`, "If-Match: *")
			s.expect(t, 304, "GET "+path, "", "If-None-Match: *")
		}
		cached := "If-None-Match: " + s.ask(t, "GET /v1/nodes/a", "").header.Get("ETag")
		s.expect(t, 304, "GET /v1/nodes/a?as=text", "", cached)
		s.expect(t, 201, "PUT /v1/nodes/a/child", "")
		s.expect(t, 200, "GET /v1/nodes/a?as=text", "", cached)
	})
}

func TestIdempotencyKeyAppliesOnceOnAnyServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 3)
		session := sites[0].open(t, "?ttl=10m")
		tag := sites[0].expect(t, 200, "PUT /v1/config/c", "1").header.Get("ETag")
		writes := []step{
			{request: "PUT /v1/nodes/a", body: "one", status: 201},
			{request: "PUT /v1/nodes/a?version=0", body: "two", status: 200},
			{request: "PUT /v1/acl/a", body: `{"acl":["world:anyone:cdrwa"]}`, status: 200},
			{request: "POST /v1/nodes/job-?sequential=true", status: 201},
			{request: "POST /v1/transactions", body: `{"then":[{"incr":{"path":"/n"}}]}`, status: 200},
			{request: "DELETE /v1/nodes/a", status: 200},
			{request: "PUT /v1/config/c", body: "2", header: "If-Match: " + tag, status: 200},
			{request: "POST /v1/config/c?rollback=1", status: 200},
			{request: "POST /v1/locks/l", status: 200},
			{request: "DELETE /v1/locks/l", status: 200},
			{request: "POST /v1/locks/l", status: 200},
			{request: "PUT /v1/services/s/i", body: `{"address":"127.0.0.1:1"}`, status: 201},
			{request: "PUT /v1/services/s/i/health", body: `{"health":"critical"}`, status: 200},
			{request: "DELETE /v1/services/s/i", status: 204},
			{request: "PUT /v1/services/s/i", body: `{"address":"127.0.0.1:2"}`, status: 201},
		}
		send := func(server, i int) answer {
			return sites[server].ask(t, writes[i].request, writes[i].body, session, fmt.Sprint("Idempotency-Key: ", i), cmp.Or(writes[i].header, "Accept: */*"))
		}
		for i, w := range writes {
			if first, retry := send(0, i), send(1, i); first.status != w.status || retry.status != w.status || retry.body != first.body {
				t.Errorf("%s: %v\nretry: %v", w.request, first, retry)
			}
		}
		_, before, _ := strings.Cut(sites[0].ask(t, "GET /v1/tree/", "").body, `"nodes"`)
		for i := range writes {
			send(2, i) // a duplicate that arrives after later writes
		}
		sites[0].run(t, []step{
			{"PUT /v1/nodes/a", "other", "Idempotency-Key: 0", 422, "KeyReused"},
			{"PUT /v1/config/c", "9", "Idempotency-Key: 6", 422, "KeyReused"},
			{"POST /v1/sessions", "", "Idempotency-Key: new", 400, "does not support"},
			{"GET /v1/tree/", "", "", 200, before},
		})
	})
}

func TestLateDuplicateOfRejectedRequestDoesNotApply(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		holder, other := s.open(t, "?ttl=10m"), s.open(t, "?ttl=10m")
		s.expect(t, 200, "POST /v1/locks/a", "", holder)
		for range 2 {
			s.expect(t, 409, "POST /v1/locks/a", "", other, "Idempotency-Key: acquire")
			s.expect(t, 404, "DELETE /v1/locks/a", "", other, "Idempotency-Key: release")
			s.expect(t, 200, "POST /v1/locks/a", "", holder, "Idempotency-Key: resume")
		}
		s.release(t, "/v1/locks/a", holder)
		s.expect(t, 409, "POST /v1/locks/a", "", other, "Idempotency-Key: acquire")
		s.expect(t, 409, "POST /v1/locks/a", "", holder, "Idempotency-Key: resume")
		s.expect(t, 200, "POST /v1/locks/a", "", other)
		s.expect(t, 409, "DELETE /v1/locks/a", "", other, "Idempotency-Key: release")
		s.expect(t, 422, "POST /v1/locks/a", "", other, "Idempotency-Key: release")
		s.release(t, "/v1/locks/a", other)
	})
}
