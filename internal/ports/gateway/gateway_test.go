package gateway_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/gateway"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/healthcheck"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// patience is how long anything may take on a busy machine.
const patience = time.Minute

// site is a server with a port for HTTP.
type site struct {
	url       string
	server    *server.Server
	transport *http.Transport
	*gateway.Listener
}

// serve opens a port for HTTP to server i of a cluster.
func serve(t testing.TB, cluster *servertest.Cluster, i int) *site {
	t.Helper()
	return serveWith(t, cluster, i, loopbackProber())
}

func serveWith(t testing.TB, cluster *servertest.Cluster, i int, prober *healthcheck.Prober) *site {
	t.Helper()
	network := memnet.New(memnet.Config{})
	network.SetDelay(500 * time.Microsecond) // so that a loop of requests lets virtual time pass
	host := network.Host("127.0.0.1")
	socket, err := host.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return serveOn(t, gateway.Serve(socket, 2000, nil), host.Dial, cluster.Server(i), prober)
}

func serveOn(t testing.TB, l *gateway.Listener, dial func(context.Context, string, string) (net.Conn, error), s *server.Server, prober *healthcheck.Prober) *site {
	transport := &http.Transport{DialContext: dial}
	l.Started(s, prober)
	t.Cleanup(func() {
		transport.CloseIdleConnections()
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if err := l.Close(ctx); err != nil {
			t.Error(err)
		}
	})
	return &site{"http://" + l.Addr(), s, transport, l}
}

// answer is the answer to a request.
type answer struct {
	status int
	header http.Header
	body   string
}

// ask makes a request, such as "PUT /v1/nodes/x?parents=true", with headers "Name: value".
func (s *site) ask(t testing.TB, request, body string, headers ...string) answer {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, s.url+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		if name == "Host" {
			r.Host = value
		}
		r.Header.Add(name, value)
	}
	response, err := (&http.Client{Transport: s.transport}).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	a := answer{response.StatusCode, response.Header, string(text)}
	api().check(t, r, body, a)
	return a
}

// step is a request and what its answer must have.
type step struct {
	request, body string
	header        string // lines of "Name: value", or empty
	status        int
	want          string // in the body
}

// run makes requests one after the other.
func (s *site) run(t *testing.T, steps []step) {
	t.Helper()
	for _, step := range steps {
		var headers []string
		if step.header != "" {
			headers = strings.Split(step.header, "\n")
		}
		a := s.ask(t, step.request, step.body, headers...)
		if a.status != step.status || !strings.Contains(a.body, step.want) {
			t.Errorf("%s %s %.100q: %d %s\nwant %d with %s", step.request, step.header, step.body, a.status, a.body, step.status, step.want)
		}
		if problem := a.header.Get("Content-Type") == "application/problem+json"; problem != (a.status >= 400) {
			t.Errorf("%s: %d has the type %s", step.request, a.status, a.header.Get("Content-Type"))
		}
	}
}

func TestNodes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serve(t, servertest.StartVirtual(t, 1), 0)
		s.run(t, []step{
			{"GET /", "", "", 200, "curl"},
			{"PUT /v1/nodes/a", "one", "", 201, `{"path":"/a","created":true,"stat":{"czxid":"0x`},
			{"GET /v1/nodes/a", "", "", 200, "one"},
			{"GET /v1/nodes/a", "", "Accept: application/json", 200, `{"path":"/a","text":"one","stat":{"czxid":"0x`},
			{"GET /v1/nodes/a", "", "Accept: text/html, application/json;q=0.9, */*;q=0.8", 200, `"text"`},
			{"GET /v1/nodes/a", "", "Accept: application/json;q=0.5, */*", 200, "one"},
			{"GET /v1/nodes/a?as=base64", "", "", 200, `"base64":"b25l"`},
			{"GET /v1/nodes/a?as=json", "", "", 406, "not JSON"},
			{"GET /v1/nodes/a?level=session", "", "", 200, "one"},
			{"GET /v1/nodes/a?at_least=0x1", "", "", 200, "one"},
			{"PUT /v1/nodes/a?version=0", "two", "", 200, `"created":false`},
			{"PUT /v1/nodes/a?version=0", "three", "", 412, "/a has version 1, expected 0"},
			{"PUT /v1/nodes/a", "three", `If-Match: "0x1"`, 412, `"code":"Mismatch"`},
			{"PUT /v1/nodes/a", "three", "If-None-Match: *", 412, `"code":"NodeExists"`},
			{"PUT /v1/nodes/none", "three", `If-Match: "0x1"`, 412, `"code":"NoNode"`},
			{"PUT /v1/nodes/json", `{"a": [1]}`, "If-None-Match: *", 201, `"version":0`},
			{"GET /v1/nodes/json?as=json", "", "", 200, `"json":{"a":[1]}`},
			{"PUT /v1/nodes/binary", "\xff\x00", "", 201, ""},
			{"GET /v1/nodes/binary", "", "Accept: application/json", 200, `"base64":"/wA="`},
			{"PUT /v1/nodes/b/c/d", "x", "", 404, "/b/c, the parent of /b/c/d: ?parents=true"},
			{"PUT /v1/nodes/b/c/d?parents=true", "x", "", 201, ""},
			{"POST /v1/nodes/b/c/d", "x", "", 409, `"code":"NodeExists"`},
			{"POST /v1/nodes/b/job-?sequential=true", "x", "", 201, `"path":"/b/job-0000000001"`},
			{"GET /v1/children/b?limit=1", "", "", 200, `"next":"c"`},
			{"GET /v1/children/b?after=c", "", "", 200, `"children":[{"name":"job-0000000001","stat"`},
			{"DELETE /v1/nodes/b", "", "", 409, `"code":"NotEmpty"`},
			{"DELETE /v1/nodes/b?recursive=true", "", "", 200, `"deleted":4`},
			{"GET /v1/nodes/b", "", "", 404, `"detail":"no node: /b"`},
			{"PUT /v1/nodes/%E2%98%83%20a", "snow", "", 201, `"path":"/☃ a"`},
			{"GET /v1/nodes/%E2%98%83%20a", "", "", 200, "snow"},
			{"PUT /v1/nodes/t?kind=ttl&ttl=1h", "x", "", 201, `"kind":"ttl"`},
			{"PUT /v1/nodes/large", strings.Repeat("x", 1<<20), "", 201, `"data_length":1048576`},
			{"GET /v1/cluster", "", "", 200, `"servers":[{"id":1`},
		})
		a := s.ask(t, "GET /v1/nodes/a", "")
		if a.header.Get("Coxswain-Version") != "1" || a.header.Get("Coxswain-Zxid") == "" || a.header.Get("Content-Type") != "text/plain; charset=utf-8" {
			t.Error(a.header)
		}
		if again := s.ask(t, "GET /v1/nodes/a", "", "If-None-Match: "+a.header.Get("ETag")); again.status != http.StatusNotModified {
			t.Error(again)
		}
		if a := s.ask(t, "PUT /v1/nodes/a", "three", "If-Match: "+a.header.Get("ETag")); a.status != 200 {
			t.Error(a)
		}
		if head := s.ask(t, "HEAD /v1/nodes/a", ""); head.status != 200 || head.body != "" || head.header.Get("Content-Length") != "5" {
			t.Error(head)
		}
	})
}

func TestBadRequestsChangeNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serve(t, servertest.StartVirtual(t, 1), 0)
		s.run(t, []step{
			{"GET /v1/unknown", "", "", 404, "no such resource"},
			{"PATCH /v1/nodes/a", "x", "", 405, "use GET, HEAD, POST, PUT, DELETE"},
			{"PUT /v1/nodes/a?parent=true", "x", "", 400, "did you mean parents?"},
			{"PUT /v1/nodes/a?version=1&version=2", "x", "", 400, "given 2 times"},
			{"PUT /v1/nodes/a?version=one", "x", "", 400, "version: want a whole number"},
			{"PUT /v1/nodes/a?kind=big", "x", "", 400, "kind: want persistent"},
			{"PUT /v1/nodes/a?ttl=1h", "x", "", 400, "must be set together"},
			{"PUT /v1/nodes/a?kind=ephemeral", "x", "", 400, "/v1/sessions"},
			{"PUT /v1/nodes/a", "x", "If-Match: 0x1", 400, "with its quotes"},
			{"PUT /v1/nodes/a", "x", `If-None-Match: "0x1"`, 400, "want *"},
			{"PUT /v1/nodes/a", "x", "Content-Encoding: gzip", 415, "without Content-Encoding"},
			{"PUT /v1/nodes/a", strings.Repeat("x", 2<<20), "", 413, "1048576 bytes"},
			{"PUT /v1/nodes//a", "x", "", 400, "empty, . or .. component"},
			{"PUT /v1/nodes/a/%2e%2e/b", "x", "", 400, "BadArguments"},
			{"PUT /v1/nodes/a%00", "x", "", 400, "control characters"},
			{"PUT /v1/nodes/a", "x", "Origin: http://elsewhere.example", 403, "another site"},
			{"PUT /v1/nodes/a", "x", "Host: elsewhere.example", 403, "localhost"},
			{"PUT /v1/nodes/a", "x", "Authorization: Digest x", 401, "Basic"},
			{"GET /v1/nodes/?level=new", "", "", 400, "linearizable, session or stale"},
			{"GET /v1/nodes/?as=xml", "", "", 400, "text, json or base64"},
			{"GET /v1/children/?limit=0", "", "", 400, "positive integer"},
			{"GET /v1/children/", "", "", 200, `"children":[]`},
		})
		var metrics strings.Builder
		s.WriteMetrics(&metrics)
		if want := `coxswain_http_answers_total{status="2xx"} 1` + "\n"; !strings.Contains(metrics.String(), want) {
			t.Errorf("%s\nwant %s", &metrics, want)
		}
	})
}

// A script that has an answer finds it counted, also one that is larger than the buffers of its connection.
func TestAnAnswerIsCountedBeforeItComes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serve(t, servertest.StartVirtual(t, 1), 0)
		s.ask(t, "PUT /v1/nodes/large", strings.Repeat("x", 100_000))
		for n := range 100 {
			s.ask(t, "GET /v1/nodes/large", "")
			var metrics strings.Builder
			s.WriteMetrics(&metrics)
			if want := fmt.Sprintf("{status=\"2xx\"} %d\n", n+2); !strings.Contains(metrics.String(), want) {
				t.Fatalf("%s\nwant %s", &metrics, want)
			}
		}
	})
}

func TestStaleReadsNeedNoQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3)
		s := serve(t, cluster, 0)
		s.run(t, []step{{"PUT /v1/nodes/a", "one", "", 201, ""}, {"GET /v1/nodes/a?level=stale", "", "", 200, "one"}})
		s.expect(t, 200, "PUT /v1/config/c", "1")
		s.expect(t, 200, "POST /v1/locks/l", "", s.open(t, ""))
		cluster.Stop(1)
		cluster.Stop(2)
		for _, path := range []string{"config/c?", "config/c?history&", "services?instances&", "services/s?", "locks/l?", "elections/e?", "explain/?"} {
			if a := s.expect(t, 200, "GET /v1/"+path+"level=stale", ""); a.header.Get("Coxswain-Up-To-Date") == "" {
				t.Error(path, a)
			}
		}
		if a := s.ask(t, "GET /v1/nodes/a?level=stale", ""); a.body != "one" || a.header.Get("Coxswain-Up-To-Date") == "" {
			t.Error(a)
		}
	})
}
