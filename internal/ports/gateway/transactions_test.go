package gateway_test

import (
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestTransactions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		s := serve(t, cluster, 0)
		const url = "POST /v1/transactions"
		s.run(t, []step{
			{url, `{"then":[{"create":{"path":"/a","text":"one"}},{"create":{"path":"/a/b","json":{"x":1}}},{"get":{"path":"/a"}}]}`, "", 200, `"held":true`},
			{url, `{"if":[{"absent":{"path":"/a"}}],"then":[],"else":[{"get":{"path":"/a"}},{"get":{"path":"/none"}}]}`, "", 200,
				`{"held":false,"failed":0,"results":[{"path":"/a","text":"one","stat"`},
			{url, `{"then":[{"set":{"path":"/a","base64":"/wA=","version":0}},{"delete":{"path":"/a"}}]}`, "", 409, `"branch":"then","operation":1`},
			{"GET /v1/nodes/a", "", "", 200, "one"},
			{url, `{"if":[{"check":{"path":"/a","version":0,"czxid":"0x1"}}],"then":[{"delete":{"path":"/a","recursive":true}}],"else":[{"delete":{"path":"/none"}}]}`, "", 404, `"branch":"else"`},
			{"GET /v1/nodes/a/b?as=json", "", "", 200, `"json":{"x":1}`},

			{url, `{"then":[{"incr":{"path":"/orders/today"}},{"incr":{"path":"/orders/today","by":-5}}]}`, "", 200, `{"path":"/orders/today","stat"`},
			{url, `{"then":[{"incr":{"path":"/orders/today","by":4}}]}`, "", 200, `"sum":0}`},
			{url, `{"then":[{"put":{"path":"/p/q","text":"x"}}]}`, "", 404, `"branch":"then","operation":0`},
			{url, `{"then":[{"put":{"path":"/p/q","text":"x","parents":true}},{"get":{"path":"/p/q"}}]}`, "", 200, `"existed":false},{"path":"/p/q","text":"x"`},
			{url, `{"then":[{"put":{"path":"/p/q","text":"y"}},{"delete":{"path":"/p"}}]}`, "", 409, `"branch":"then","operation":1`},
			{url, `{"then":[{"put":{"path":"/p/q","text":"y"}}]}`, "", 200, `"existed":true`},
			{"GET /v1/nodes/p/q", "", "", 200, "y"},

			{url, `{"than":[]}`, "", 400, `unknown field \"than\"`},
			{url, `{"then":[{"set":{"path":7}}]}`, "", 400, "path: want a string, not number"},
			{url, `{"THEN":[7]}`, "", 400, "then: want an object, not number"},
			{url, `{"then":[],}`, "", 400, "invalid character '}' at start of string"},
			{url, `{"then":[{"set":{"path":"/a","text":"x","base64":"eA=="}}]}`, "", 400, "only one of"},
			{url, `{"then":[{"set":{"path":"/a","base64":"e"}}]}`, "", 400, "base64"},
			{url, `{"then":[{"set":{"path":"/a","text":"\ud800"}}]}`, "", 400, "UTF-16"},
			{url, `{"then":[{"set":{"path":"/a","text":"x","text":"y"}}]}`, "", 400, "twice"},
			{url, `{"then":[{"set":{"path":"/a"},"get":{"path":"/a"}}]}`, "", 400, "an operation is one of"},
			{url, `{"then":[{}]}`, "", 400, `"branch":"then","operation":0`},
			{url, `{} {}`, "", 400, "more than one"},
			{url, "\xff", "", 400, "UTF-8"},
			{url, ``, "", 400, "EOF"},
			{"GET /v1/nodes/a", "", "", 200, "one"},
		})
	})
}

func TestATreeIsAsOfOnePointInTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serve(t, servertest.StartVirtual(t, 1), 0)
		s.run(t, []step{
			{"PUT /v1/nodes/a/b?parents=true", "one", "", 201, ""},
			{"PUT /v1/nodes/a/c", "two", "", 201, ""},
			{"GET /v1/tree/a?data=true", "", "", 200, `{"path":"/a/b","text":"one","stat"`},
			{"GET /v1/tree/a?after=a", "", "", 400, "next field of the previous page"},
		})
		page := s.ask(t, "GET /v1/tree/a?limit=2", "")
		s.run(t, []step{
			{"DELETE /v1/nodes/a/c", "", "", 200, ""},
			{"GET /v1/tree/a?after=" + page.field(t, "next"), "", "", 200, `"nodes":[{"path":"/a/c"`},
		})
	})
}
