package gateway_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// upToDate starts a cluster and waits until its servers agree. Each has an HTTP port.
func upToDate(t *testing.T, n int) (cluster *servertest.Cluster, sites []*site) {
	t.Helper()
	cluster = servertest.StartVirtual(t, n)
	cluster.Agree()
	for i := range n {
		sites = append(sites, serve(t, cluster, i))
	}
	return cluster, sites
}

// field returns a field of an answer in JSON.
func (a answer) field(t *testing.T, name string) string {
	t.Helper()
	var fields map[string]any
	if err := json.Unmarshal([]byte(a.body), &fields); err != nil {
		t.Fatalf("%s: %v", a.body, err)
	}
	text, _ := fields[name].(string)
	return text
}

// open opens a session and returns the header that names it.
func (s *site) open(t *testing.T, query string) string {
	t.Helper()
	a := s.ask(t, "POST /v1/sessions"+query, "", "Accept: text/plain")
	if a.status != http.StatusCreated {
		t.Fatal(a)
	}
	return "Coxswain-Session: " + strings.TrimSpace(a.body)
}

func TestASessionWorksOnEveryServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 3)
		session := sites[0].open(t, "?ttl=1m&name=test")
		for i, s := range []*site{sites[0], sites[1], sites[2], sites[0]} {
			if a := s.ask(t, "POST /v1/nodes/e?kind=ephemeral&sequential=true", "x", session); a.status != http.StatusCreated {
				t.Errorf("request %d: %+v", i, a)
			}
		}
		if a := sites[1].ask(t, "GET /v1/session", "", session); a.status != 200 || !strings.Contains(a.body, `"ttl_ms":60000,"ephemerals":["/e0000000000","/e0000000001","/e0000000002","/e0000000003"]`) {
			t.Error(a)
		}
		if a := sites[2].ask(t, "DELETE /v1/session", "", session); a.status != 200 {
			t.Error(a)
		}
		for i, s := range sites {
			if a := s.ask(t, "PUT /v1/session", "", session); a.status != http.StatusGone || a.field(t, "code") != "SessionExpired" {
				t.Errorf("server %d, after the end: %+v", i, a)
			}
		}
		if a := sites[0].ask(t, "GET /v1/children/", ""); strings.Contains(a.body, `"name":"e`) {
			t.Error(a)
		}
	})
}

// A load balancer before three servers gives each of them some requests of a session, many at the same time.
func TestASessionWorksOnAllServersAtOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 3)
		session := sites[0].open(t, "")
		var clients sync.WaitGroup
		var written sync.Map // the value by the node in which it was written
		for i, s := range sites {
			for j := range 2 {
				clients.Go(func() {
					for k := range 5 {
						value := fmt.Sprint(i, j, k)
						a := s.ask(t, "POST /v1/nodes/e?kind=ephemeral&sequential=true", value, session)
						if _, twice := written.Swap(a.field(t, "path"), value); a.status != http.StatusCreated || twice {
							t.Errorf("%s: %+v", value, a)
						}
						if a := s.ask(t, "POST /v1/locks/mine", "", session); a.status != http.StatusOK {
							t.Errorf("the lock that the session holds: %+v", a)
						}
					}
				})
			}
		}
		clients.Wait()
		var tree struct{ Nodes []struct{ Path, Text string } }
		if err := json.Unmarshal([]byte(sites[0].ask(t, "GET /v1/tree/?data=true", "").body), &tree); err != nil {
			t.Fatal(err)
		}
		for _, n := range tree.Nodes {
			if value, ok := written.LoadAndDelete(n.Path); strings.HasPrefix(n.Path, "/e") && (!ok || value != n.Text) {
				t.Errorf("%s has %q; the answer said %v", n.Path, n.Text, value)
			}
		}
		written.Range(func(path, value any) bool { t.Errorf("%v with %v is missing", path, value); return true })
	})
}

// A session waits for a lock at one server while others get its requests. It keeps its place in the line, and gives it up when nobody waits any more.
func TestALockOfASessionThatMoves(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 3)
		one, two := sites[0].open(t, ""), sites[0].open(t, "")
		renew := func() {
			for _, s := range sites {
				if a := s.ask(t, "PUT /v1/session", "", two); a.status != http.StatusOK {
					t.Error(a)
				}
			}
		}
		sites[0].run(t, []step{{"POST /v1/locks/a", "", one, 200, ""}})
		changes := sites[1].follow(t, "/v1/watch/locks/a", two) // a stream also continues
		waiting := make(chan answer, 1)
		go func() { waiting <- sites[0].ask(t, "POST /v1/locks/a?wait=30s", "", two) }()
		for e := changes.next(); !strings.Contains(e.data, "ChildrenChanged"); e = changes.next() {
		}
		renew()
		sites[2].release(t, "/v1/locks/a", one)
		granted := <-waiting
		if granted.status != http.StatusOK {
			t.Fatal(granted)
		}
		for _, s := range sites {
			if a := s.ask(t, "POST /v1/locks/a", "", two); a.body != granted.body {
				t.Errorf("%+v, want %+v", a, granted)
			}
		}
		sites[1].release(t, "/v1/locks/a", two)
		sites[1].run(t, []step{{"POST /v1/locks/a", "", one, 200, ""}})
		go func() { waiting <- sites[0].ask(t, "POST /v1/locks/a?wait=300ms", "", two) }()
		for e := changes.next(); strings.Count(e.data, "ChildrenChanged") < 1; e = changes.next() {
		}
		renew()
		if a := <-waiting; a.status != http.StatusConflict || a.field(t, "code") != "Held" {
			t.Error(a)
		}
		if a := sites[0].ask(t, "GET /v1/locks/a", ""); strings.Contains(a.body, `"waits_for"`) {
			t.Errorf("after the last waiter left: %+v", a)
		}
	})
}

func TestASessionEndsWithoutRequests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, sites := upToDate(t, 1)
		changes, err := cluster.Client(t).AddWatch(t.Context(), "/e")
		if err != nil {
			t.Fatal(err)
		}
		for ttl := 1; ; ttl *= 2 {
			session := sites[0].open(t, fmt.Sprintf("?ttl=%ds", ttl))
			a := sites[0].ask(t, "PUT /v1/nodes/e?kind=ephemeral", "x", session)
			if a.status == http.StatusCreated {
				break
			}
			if a.status != http.StatusGone { // on a busy machine the request may come too late
				t.Fatal(a)
			}
		}
		for _, want := range []client.EventType{client.EventCreated, client.EventDeleted} {
			if event := <-changes.C(); event.Type != want {
				t.Error(event, changes.Err())
			}
		}
	})
}

// Who has released a lock and asks for it again gets it anew.
func TestALockThatWasReleasedIsNotHeldAnyMore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		session := s.open(t, "")
		for _, path := range []string{"/v1/locks/a", "/v1/elections/a"} {
			last := ""
			for range 20 {
				hold := s.ask(t, "POST "+path, "", session).field(t, "hold")
				if hold == "" || hold == last {
					t.Fatalf("%s: %q, and before %q", path, hold, last)
				}
				if a := s.ask(t, "DELETE "+path, "", session, "Coxswain-Hold: "+hold); a.status != 200 {
					t.Fatal(a)
				}
				last = hold
			}
		}
	})
}

func TestLocks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		one, two := s.open(t, ""), s.open(t, "")
		first := s.ask(t, "POST /v1/locks/jobs/nightly", "", one)
		if again := s.ask(t, "POST /v1/locks/jobs/nightly?wait=1s", "", one); first.status != 200 || again.body != first.body {
			t.Fatalf("%+v, then %+v", first, again)
		}
		hold := "Coxswain-Hold: " + first.field(t, "hold")
		s.run(t, []step{
			{"POST /v1/locks/jobs/nightly", "", two, 409, "see GET /v1/locks/jobs/nightly"},
			{"POST /v1/locks/jobs/nightly?wait=10ms", "", two, 409, `"code":"Held"`},
			{"GET /v1/locks/jobs/nightly", "", "", 200, `"purpose":"lock"`},
			{"PUT /v1/nodes/report", "1", hold, 201, ""},
			{"PUT /v1/nodes/report", "2", hold, 200, `"version":1`},
			{"PUT /v1/nodes/none/report", "2", hold, 404, "/none, the parent of /none/report"},
			{"POST /v1/transactions", `{"then":[{"set":{"path":"/report","text":"3"}},{"set":{"path":"/none"}}]}`, hold, 404, `"operation":1`},
			{"DELETE /v1/locks/jobs/nightly", "", two, 404, `"code":"NotHeld"`},
		})
		waiting := make(chan answer, 1)
		go func() { waiting <- s.ask(t, "POST /v1/locks/jobs/nightly?wait=30s", "", two) }()
		if a := s.ask(t, "DELETE /v1/locks/jobs/nightly", "", one, "Idempotency-Key: k"); a.status != 200 {
			t.Error(a)
		}
		if a := <-waiting; a.status != 200 || a.field(t, "hold") == first.field(t, "hold") {
			t.Error(a)
		}
		s.run(t, []step{
			{"PUT /v1/nodes/report", "late", hold, 412, `"code":"HoldLost"`},
			{"POST /v1/transactions", `{"then":[{"set":{"path":"/report","text":"late"}}]}`, hold, 412, `"code":"HoldLost"`},
			{"GET /v1/nodes/report", "", "", 200, "2"},
			{"PUT /v1/nodes/report", "x", "Coxswain-Hold: nonsense", 400, "POST /v1/locks"},
			{"GET /v1/nodes/report", "", hold, 400, "guards writes"},
			{"POST /v1/locks/x", "", "", 400, "POST /v1/sessions"},
			{"POST /v1/locks/x", "", "Coxswain-Session: nonsense", 400, "POST /v1/sessions"},
		})
	})
}

func TestReleaseWithoutHoldNamesBothRemedies(t *testing.T) {
	_, sites := upToDate(t, 1)
	s := sites[0]
	session := s.open(t, "?ttl=10m")
	s.run(t, []step{
		{"POST /v1/locks/a", "", session, 200, `"hold"`},
		{"DELETE /v1/locks/a", "", session, 400, "Coxswain-Hold, or a new Idempotency-Key"},
		{"DELETE /v1/locks/a", "", session + "\nIdempotency-Key: k", 200, `"released":true`},
	})
}
