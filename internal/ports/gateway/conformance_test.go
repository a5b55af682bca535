package gateway_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"mime"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/coxswain-io/coxswain/internal/ports/gateway"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

// apiDocument validates traffic against /v1/openapi.json. site.ask and site.follow use it, so every
// request of this package's tests is checked.
type apiDocument struct {
	mux        *http.ServeMux
	operations map[string]*apiOperation // by mux pattern

	mu       sync.Mutex
	compiler *jsonschema.Compiler
}

type apiOperation struct {
	OperationID string
	Parameters  []apiParameter
	RequestBody struct{ Content map[string]any }
	Responses   map[string]struct{ Content map[string]any }

	location string // JSON pointer
}

type apiParameter struct {
	In, Name string
	Required bool
}

func escapePointer(name string) string { return url.PathEscape(strings.ReplaceAll(name, "/", "~1")) }

var api = sync.OnceValue(func() *apiDocument {
	g := gateway.New(nil, nil)
	defer g.Close(context.Background())
	w := httptest.NewRecorder()
	g.ServeHTTP(w, httptest.NewRequest("GET", "/v1/openapi.json", nil))
	// Clients must tolerate new response fields, but this release must describe all that it sends.
	strict := strings.ReplaceAll(w.Body.String(), `"additionalProperties":true`, `"additionalProperties":false`)
	d := &apiDocument{mux: http.NewServeMux(), operations: map[string]*apiOperation{}, compiler: jsonschema.NewCompiler()}
	var parsed struct {
		Paths map[string]map[string]*apiOperation
	}
	document, err := jsonschema.UnmarshalJSON(strings.NewReader(strict))
	if err := cmp.Or(err, d.compiler.AddResource("api.json", document), json.Unmarshal([]byte(strict), &parsed)); err != nil {
		panic(err)
	}
	for path, methods := range parsed.Paths {
		pattern := path
		if path == "/" {
			pattern = "/{$}"
		} else if base, ok := strings.CutSuffix(path, "}"); ok {
			pattern = base + "...}"
		}
		for method, op := range methods {
			op.location = "api.json#/paths/" + escapePointer(path) + "/" + method
			d.operations[strings.ToUpper(method)+" "+pattern] = op
			d.mux.Handle(strings.ToUpper(method)+" "+pattern, http.NotFoundHandler())
		}
	}
	return d
})

func (d *apiDocument) operation(r *http.Request) *apiOperation {
	_, pattern := d.mux.Handler(r)
	return d.operations[pattern]
}

func (d *apiDocument) validate(t testing.TB, location, text string) {
	t.Helper()
	d.mu.Lock()
	schema, err := d.compiler.Compile(location)
	d.mu.Unlock()
	value, syntax := jsonschema.UnmarshalJSON(strings.NewReader(strings.TrimPrefix(text, "\ufeff")))
	if err = cmp.Or(err, syntax); err == nil {
		err = schema.Validate(value)
	}
	if err != nil {
		t.Errorf("%.200s does not conform to %s: %v", text, location, err)
	}
}

// check validates a response, and the request if it succeeded.
func (d *apiDocument) check(t testing.TB, r *http.Request, body string, a answer) {
	t.Helper()
	op := d.operation(r)
	switch {
	case r.Method == http.MethodHead, r.Header.Get("Accept") == "text/event-stream":
		return
	case a.status >= 400:
		d.validate(t, "api.json#/components/schemas/Problem", a.body)
		return
	case op == nil:
		t.Errorf("%s %s is not described", r.Method, r.URL)
		return
	}
	d.checkRequest(t, op, r, body)
	response, described := op.Responses[strconv.Itoa(a.status)]
	media, _, _ := mime.ParseMediaType(a.header.Get("Content-Type"))
	if !described || a.body != "" && response.Content[media] == nil {
		t.Errorf("%s: response %d %s is not described", op.OperationID, a.status, media)
	} else if media == "application/json" {
		d.validate(t, fmt.Sprintf("%s/responses/%d/content/application~1json/schema", op.location, a.status), a.body)
	}
}

func (d *apiDocument) checkRequest(t testing.TB, op *apiOperation, r *http.Request, body string) {
	t.Helper()
	query := r.URL.Query()
	for _, p := range op.Parameters {
		if p.Required && p.In != "path" && !query.Has(p.Name) && r.Header.Get(p.Name) == "" {
			t.Errorf("%s succeeded without the required %s", op.OperationID, p.Name)
		}
		query.Del(p.Name)
	}
	if len(query) > 0 {
		t.Errorf("%s: parameters %v are not described", op.OperationID, query)
	}
	if body != "" && op.RequestBody.Content["application/json"] != nil {
		d.validate(t, op.location+"/requestBody/content/application~1json/schema", body)
	}
}

func TestOpenAPIMatchesTrafficOfEveryOperation(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		session, other := s.open(t, "?ttl=10m"), s.ask(t, "POST /v1/sessions", `{"ttl":"5m"}`).field(t, "id")
		untested := maps.Clone(api().operations)
		cover := func(method, path string) {
			_, pattern := api().mux.Handler(httptest.NewRequest(method, path, nil))
			delete(untested, pattern)
		}
		cover("POST", "/v1/sessions")
		s.expect(t, 403, "POST /v1/token", "") // TestNamespaceMember validates a successful rotation
		cover("POST", "/v1/token")
		var streams []*events
		for _, path := range []string{"/v1/watch/a?data=true", "/v1/changes?paths=/a", "/v1/elections/e?follow=true"} {
			streams = append(streams, s.follow(t, path))
			cover("GET", path)
		}
		permit := s.expect(t, 200, "POST /v1/semaphores/s?permits=1", "", session).contender()
		cover("POST", "/v1/semaphores/s")
		member := `{"member":"a","partitions":["p"]}`
		joined := s.expect(t, 200, "POST /v1/partitions/p/join", member, session).contender()
		cover("POST", "/v1/partitions/p/join")
		s.bundle(t, []step{{"GET /v1/nodes/", "", "", 200, ""}})
		cover("POST", "/v1/bundles")
		var failed string
		for _, end := range []string{"release", "ack", "fail"} {
			s.expect(t, 201, "POST /v1/queues/q", "job")
			taken := s.expect(t, 200, "POST /v1/queues/q/take", "", session)
			item := taken.contender()
			failed = taken.field(t, "id")
			s.expect(t, 200, "POST /v1/queues/q/progress", "1%", "Coxswain-Hold: "+item.Hold)
			cover("POST", "/v1/queues/q/progress")
			if a := s.ask(t, "POST /v1/queues/q/"+end, "", "Coxswain-Hold: "+item.Hold); a.status >= 300 {
				t.Errorf("%s: %v", end, a)
			}
			cover("POST", "/v1/queues/q/"+end)
		}
		s.expect(t, 201, "POST /v1/queues/later?delay=1h", "job")
		delayed := s.items(t, "GET /v1/queues/later/items").Items[0]
		for _, line := range []string{
			"GET /v1/roots", "GET /v1/queues", "GET /v1/queues/later/items", "POST /v1/queues/later/items/" + delayed.Name + "/due",
			`POST /v1/queues/later/cancel {"id":"` + delayed.Name + `"}`,
			"GET /v1/queues/q/jobs/" + failed[strings.LastIndex(failed, "/")+1:],
			`POST /v1/queues/q/requeue {"id":"` + failed + `"}`, `POST /v1/queues/q/abort {"id":"` + failed + `"}`,
			"POST /v1/queues/q/batch?take=1", "PUT /v1/queues/q/pause", "DELETE /v1/queues/q/pause",
			"PUT /v1/queues/q/schedules/s?cron=@daily", "GET /v1/queues/q/schedules", "DELETE /v1/queues/q/schedules/s",
			"POST /v1/limiters/l?rate=1&burst=1", "PUT /v1/limiters/l?rate=1&burst=1",
			"POST /v1/queues/q job", "POST /v1/queues/q/take", "GET /v1/queues/q", "GET /v1/semaphores/s", "DELETE /v1/semaphores/s?ticket=" + permit.Ticket,
			"GET /", "GET /v1/openapi.json", "GET /v1/cluster", "GET /v1/whoami", "GET /v1/namespaces", "GET /v1/usage",
			"PUT /v1/nodes/a x", "POST /v1/nodes/a/b?kind=ttl&ttl=1h", "GET /v1/nodes/a/b?as=text", "GET /v1/children/a",
			"GET /v1/tree/a?data=true", "GET /v1/may/a", `PUT /v1/acl/a {"acl":["world:anyone:cdrwa"]}`, "GET /v1/acl/a",
			`POST /v1/transactions {"then":[{"incr":{"path":"/n"}},{"get":{"path":"/a"}}]}`, "DELETE /v1/nodes/a/b",
			"POST /v1/locks/l label", "GET /v1/locks/l", "GET /v1/explain/?recursive=true", "DELETE /v1/locks/l",
			"POST /v1/elections/e x", "PUT /v1/elections/e y", "GET /v1/elections/e", "DELETE /v1/elections/e",
			"PUT /v1/config/c 1", "POST /v1/config/c?rollback=1", "GET /v1/config/c", "GET /v1/config/c?history=true",
			`PUT /v1/services/s/i {"address":"127.0.0.1:1","tags":["t"],"check":{"ttl":"1h"}}`, "PUT /v1/services/s/i/health",
			"GET /v1/services?instances=true", "GET /v1/services/s", "GET /v1/prometheus/targets", "DELETE /v1/services/s/i",
			"POST /v1/partitions/p/assignment " + member, "DELETE /v1/partitions/p/join?ticket=" + joined.Ticket,
			"GET /v1/sessions", "GET /v1/sessions/" + other, "DELETE /v1/sessions/" + other,
			"GET /v1/session", "PUT /v1/session", "DELETE /v1/session",
		} {
			parts := append(strings.Fields(line), "")
			headers := []string{session}
			if line == "DELETE /v1/locks/l" || line == "DELETE /v1/elections/e" {
				headers = append(headers, "Idempotency-Key: "+line)
			}
			if a := s.ask(t, parts[0]+" "+parts[1], parts[2], headers...); a.status >= 300 {
				t.Errorf("%s: %v", line, a)
			}
			cover(parts[0], parts[1])
		}
		for i, stream := range streams {
			if stream.next().data == "" {
				t.Errorf("stream %d sent no event", i)
			}
		}
		if len(untested) > 0 {
			t.Errorf("operations without traffic: %v", slices.Sorted(maps.Keys(untested)))
		}
	})
}
