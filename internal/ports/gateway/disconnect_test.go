package gateway_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// longRequests has a request for each route that streams events or waits.
var longRequests = map[string]string{
	"GET /v1/watch/{path}":                  "/v1/watch/tree?recursive=true&data=true",
	"GET /v1/changes":                       "/v1/changes?paths=/tree",
	"GET /v1/config/{name}":                 "/v1/config/c?follow=true",
	"GET /v1/services/{name}":               "/v1/services/web?follow=true",
	"GET /v1/elections/{name}":              "/v1/elections/e?follow=true",
	"POST /v1/elections/{name}":             "/v1/elections/e?wait=1m",
	"POST /v1/locks/{name}":                 "/v1/locks/l?wait=1m",
	"POST /v1/queues/{name}/take":           "/v1/queues/q/take?wait=1m",
	"POST /v1/queues/{name}/batch":          "/v1/queues/q/batch?take=2&wait=1m",
	"POST /v1/limiters/{name}":              "/v1/limiters/l?rate=0.01&burst=1&wait=1h",
	"POST /v1/semaphores/{name}":            "/v1/semaphores/s?wait=1m&ticket=$TICKET",
	"GET /v1/queues/{name}/jobs/{id}":       "/v1/queues/later/jobs/500-0000000001?wait=1m",
	"POST /v1/partitions/{name}/join":       "/v1/partitions/p/join?wait=1m",
	"POST /v1/partitions/{name}/assignment": "/v1/partitions/p/assignment?wait=1m",
	"PUT /v1/session":                       "/v1/session?wait=1m",
}

// TestEveryStreamEndsWithItsConnection disconnects each long request after every message of its
// setup, and once it is idle. No goroutine, watch or node may remain.
//
// It counts goroutines, so it must not run in parallel with other tests.
func TestEveryStreamEndsWithItsConnection(t *testing.T) {
	testkit.SkipSlow(t)
	const hop, setup = 250 * time.Microsecond, 20 * time.Millisecond // a message takes two hops
	const member = `{"member":"a","partitions":["p0"],"known":["p0"]}`
	for route, path := range longRequests {
		t.Run(route, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, sites := upToDate(t, 1)
				s := sites[0]
				holder, waiter := s.open(t, "?ttl=10m"), s.open(t, "?ttl=10m")
				s.run(t, []step{
					{"PUT /v1/nodes/tree", "", "", 201, ""},
					{"PUT /v1/nodes/queues/later/items/500-0000000001?parents", "", "", 201, ""},
					{"PUT /v1/limiters/l?rate=0.01&burst=1", "", "", 204, ""},
					{"POST /v1/limiters/l?rate=0.01&burst=1", "", "", 200, "true"},
					{"POST /v1/partitions/p/join", member, holder, 200, ""},
					{"PUT /v1/services/web/a", `{"address":"10.0.0.1:80"}`, holder, 201, ""},
				})
				for _, request := range []string{"PUT /v1/config/c", "POST /v1/elections/e", "POST /v1/locks/l"} {
					if a := s.ask(t, request, "1", holder); a.status >= 300 {
						t.Fatal(request, a)
					}
				}
				permit := s.expect(t, 200, "POST /v1/semaphores/s?permits=1", "", holder).contender()
				path := strings.Replace(path, "$TICKET", s.expect(t, 202, "POST /v1/semaphores/s", "", waiter).contender().Ticket, 1)
				s.expect(t, 201, "PUT /v1/nodes/queues/q/consumers?parents", "") // a container would linger
				method, _, _ := strings.Cut(route, " ")
				var body string
				if method == http.MethodPut {
					body = fmt.Sprintf(`{"holds":[%q]}`, permit.Hold)
				} else if strings.Contains(route, "partitions") {
					body = member
				}
				disconnectAfter := func(d time.Duration) {
					ctx, cancel := context.WithTimeout(t.Context(), d)
					defer cancel()
					r, _ := http.NewRequestWithContext(ctx, method, s.url+path, strings.NewReader(body))
					name, value, _ := strings.Cut(waiter, ": ")
					r.Header.Set(name, value)
					if response, err := s.transport.RoundTrip(r); err == nil {
						defer response.Body.Close()
						if body, _ := io.ReadAll(response.Body); ctx.Err() == nil {
							t.Fatalf("the request ended by itself: %s %s", response.Status, body)
						}
					}
				}
				type usage struct{ goroutines, watches, nodes int }
				settle := func() usage {
					s.transport.CloseIdleConnections()
					time.Sleep(2 * setup)
					goroutines, status := bubble.Goroutines(), s.server.Status()
					return usage{goroutines, status.Watches, int(status.Znodes)}
				}
				s.ask(t, "GET /v1/nodes/tree", "", waiter) // opens the clients that the gateway pools
				s.ask(t, "GET /v1/nodes/tree", "")
				before := settle()
				delays := []time.Duration{time.Second, 2*time.Second + 2*hop} // idle, and during a probe
				for d := hop; d < setup; d += hop {
					delays = append(delays, d)
				}
				for _, d := range delays {
					disconnectAfter(d)
					if now := settle(); now != before {
						t.Fatalf("disconnected after %v: %+v, before the request %+v\n%s", d, now, before, bubble.Stacks())
					}
				}
			})
		})
	}
}

func TestDisconnectionCoversEveryStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		var document struct {
			Paths map[string]map[string]json.RawMessage
		}
		if err := json.Unmarshal([]byte(sites[0].ask(t, "GET /v1/openapi.json", "").body), &document); err != nil {
			t.Fatal(err)
		}
		var long []string
		for path, operations := range document.Paths {
			for method, operation := range operations {
				if strings.Contains(string(operation), `"text/event-stream"`) || strings.Contains(string(operation), `"wait"`) {
					long = append(long, fmt.Sprint(strings.ToUpper(method), " ", path))
				}
			}
		}
		if len(long) != len(longRequests) || slices.ContainsFunc(long, func(route string) bool { return longRequests[route] == "" }) {
			t.Errorf("longRequests must list exactly these routes: %q", long)
		}
	})
}
