package gateway_test

import (
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/frontend/deadlock"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// What people want to know who look after a cluster: who holds what, and who may do what.
func TestWhatPeopleAsk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		s := serve(t, cluster, 0)
		s.run(t, []step{{"GET /v1/may/locks", "", "", 200, `"allowed":"cdrwa"`}})
		holder := cluster.Client(t, func(c *client.Config) { c.Name = "nightly" })
		held, err := recipes.NewLock(holder, "/locks/backup").Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		id := holder.Session().ID.String()
		s.run(t, []step{
			{"GET /v1/explain/locks/backup", "", "", 200, `"purpose":"lock"`},
			{"GET /v1/explain/?recursive=true", "", "", 200, `"name":"nightly"`},
			{"GET /v1/explain/none", "", "", 200, `"purpose":"absent"`},
			{"GET /v1/sessions", "", "", 200, `"name":"nightly"`},
			{"GET /v1/sessions?limit=1", "", "", 200, `"next":"0x`},
			{"GET /v1/sessions?after=" + id, "", "", 200, `{"sessions":[]}`},
			{"GET /v1/sessions/" + id, "", "", 200, `"paths":["/locks/backup/lock-`},
			{"GET /v1/sessions/0x7fff", "", "", 404, "NoSession"},
			{"GET /v1/sessions/x", "", "", 400, "a session ID"},
			{"DELETE /v1/sessions/" + id, "", "", 204, ""},
			{"GET /v1/sessions/" + id, "", "", 404, "NoSession"},
			{"GET /v1/may/locks", "", "", 200, `"allowed":"cdrwa"`},
			{"GET /v1/children/?names=true", "", "", 200, `"names":["locks"],"stat"`},
			{"GET /v1/children/locks?names=maybe", "", "", 400, "names"},
			{"PUT /v1/acl/locks", `{"acl":["world:anyone:r"]}`, "", 200, `"acl":["world:anyone:r"],"aversion":1`},
			{"GET /v1/may/locks", "", "", 200, `"allowed":"r","why":{`},
			{"GET /v1/acl/locks", "", "", 200, `"acl":["world:anyone:r"]`},
			{"PUT /v1/acl/locks", `{"acl":[]}`, "", 403, "NoAuth"},
			{"PUT /v1/acl/", `{"acl":["nonsense"]}`, "", 400, "SCHEME:NAME:PERMISSIONS"},
			{"PUT /v1/acl/", `{"list":[]}`, "", 400, "unknown field"},
			{"PUT /v1/acl/", `{}`, "", 400, "no acl"},
		})
		<-held.Context().Done() // the lock went with the session
	})
}

// One stream follows several nodes, and continues where another one has ended.
func TestChanges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serve(t, servertest.StartVirtual(t, 1), 0)
		s.run(t, []step{{"PUT /v1/nodes/a", "", "", 201, ""}, {"PUT /v1/nodes/b", "", "", 201, ""}})
		first := s.follow(t, "/v1/changes?paths=/a%0A/c")
		if e := first.next(); e.data != `{"changed":[]}` || e.id == "" {
			t.Errorf("the stream begins with %+v", e)
		}
		s.run(t, []step{{"PUT /v1/nodes/b", "x", "", 200, ""}, {"PUT /v1/nodes/a/child", "", "", 201, ""}})
		if e := first.next(); e.data != `{"changed":["/a"]}` {
			t.Error(e)
		}
		first.end()
		s.run(t, []step{{"PUT /v1/nodes/c", "x", "", 201, ""}})
		second := s.follow(t, "/v1/changes?paths=/a%0A/c&since="+first.last)
		for e := second.next(); e.data != `{"changed":["/c"]}`; e = second.next() { // those before the id are not repeated
			if strings.Contains(e.data, "/a") || e.data == "" {
				t.Fatal(e)
			}
		}
		s.run(t, []step{
			{"GET /v1/changes?paths=a", "", "", 400, ""},
			{"GET /v1/changes?paths=" + strings.Repeat("/a%0A", 501), "", "", 400, "the limit is 500"},
		})
	})
}

func TestExplainWaitsOnlyToConfirmDeadlocksInSubtree(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		s, c := serve(t, cluster, 0), cluster.Client(t)
		if _, err := recipes.NewLock(c, "/locks/l").Acquire(t.Context()); err != nil {
			t.Fatal(err)
		}
		go recipes.NewLock(c, "/locks/l").Acquire(t.Context())
		testkit.Eventually(t, "a second thread waits", func() bool {
			names, _, _ := c.Children(t.Context(), "/locks/l")
			return len(names) == 2
		})
		for query, waits := range map[string]bool{"": false, "?recursive&unconfirmed": false, "?recursive": true} {
			began := time.Now()
			s.run(t, []step{{"GET /v1/explain/locks/l" + query, "", "", 200, `"deadlocks":[{`}})
			if took := time.Since(began); (took >= deadlock.Stall) != waits {
				t.Errorf("%q took %v", query, took)
			}
		}
	})
}
