package gateway_test

import (
	"fmt"
	"net/url"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/decoy"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// claimJob adds a job to the queue q and claims it. It returns its lookup request and hold header.
func claimJob(t *testing.T, s *site) (lookup, hold string) {
	t.Helper()
	id := s.expect(t, 201, "POST /v1/queues/q", "job").field(t, "path")
	item := s.expect(t, 200, "POST /v1/queues/q/take", "", s.open(t, "?ttl=40s")).contender()
	return "GET /v1/queues/q/jobs/" + url.PathEscape(id), "Coxswain-Hold: " + item.Hold
}

func TestFinishFallsBackOnceUnderAnIdempotencyKey(t *testing.T) {
	for name, c := range map[string]struct {
		holdLevel     bool
		bytes         int64
		warning, want string
	}{
		"space":      {false, 1 << 20, `"sum":1}]}`, `"state":"finished","attempts":1,"result":{"text":"rrr`},
		"full quota": {false, 1, "quota", `"state":"finished","attempts":1,"result_dropped":true`},
		"level 16":   {true, 1 << 20, "feature level 17", `"state":"unknown"`},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				cluster := servertest.StartVirtual(t, 1, func(config *server.Config) { config.HoldLevel = c.holdLevel })
				cluster.Agree()
				s, root := serve(t, cluster, 0), cluster.Client(t)
				lookup, hold := claimJob(t, s)
				if err := admin.ChangeQuota(t.Context(), root, "/queues", func(q *access.Quota) { q.Bytes.Hard = c.bytes }); err != nil {
					t.Fatal(err)
				}
				body := `{"then":[{"incr":{"path":"/n"}}],"result":{"text":"` + strings.Repeat("r", 60<<10) + `"}}`
				first := s.expect(t, 200, "POST /v1/queues/q/ack", body, hold, "Idempotency-Key: k").body
				if !strings.Contains(first, c.warning) || !strings.Contains(first, `"sum":1`) {
					t.Errorf("got %s, want %s", first, c.warning)
				}
				s.run(t, []step{{lookup, "", "", 200, c.want}})
				// The retry must not depend on the record, which can be evicted at any time.
				if _, err := root.Multi(t.Context(), client.DeleteTreeOp("/queues/q")); err != nil {
					t.Fatal(err)
				}
				s.run(t, []step{
					{"POST /v1/queues/q/ack", body, hold + "\nIdempotency-Key: k", 200, first},
					{"POST /v1/queues/q/ack", `{"result":{"text":"other"}}`, hold + "\nIdempotency-Key: k", 422, "KeyReused"},
					{"POST /v1/queues/q/ack", body, hold + "\nIdempotency-Key: new", 412, "HoldLost"},
					{"GET /v1/nodes/n", "", "", 200, "1"},
				})
			})
		})
	}
}

func TestJobRoutes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		lookup, hold := claimJob(t, s)
		large := strings.Repeat("x", 64<<10+1)
		s.run(t, []step{
			{"GET /v1/queues/q/jobs/x", "", "", 400, "invalid item ID"},
			{"GET /v1/queues/other/jobs/500-0000000001?wait=1m", "", "", 200, `{"id":"/queues/other/items/500-0000000001","state":"unknown","attempts":0}`},
			{"POST /v1/queues/q/progress", "40%", "", 400, "hold"},
			{"POST /v1/queues/q/progress", large, hold, 413, "64 KiB"},
			{"POST /v1/queues/q/progress", "40%", hold, 200, "{}"},
			{lookup + "?wait=1s", "", "", 200, `"state":"claimed","attempts":1,"progress":{"text":"40%"},"actions":["abort"]}`},
			{lookup + "?level=stale", "", "", 200, `"progress":{"text":"40%"}`},
			{lookup + "?level=stale&wait=1s", "", "", 400, "stale"},
			{"POST /v1/queues/q/ack", `{"keep":"1m"}`, hold, 400, "keep"},
			{"POST /v1/queues/q/ack", `{"result":{},"keep":"0s"}`, hold, 400, "keep"},
			{"POST /v1/queues/q/ack", `{"result":{"text":"","json":1}}`, hold, 400, "only one"},
			{"POST /v1/queues/q/ack", `{"result":{"text":"` + large + `"}}`, hold, 413, "64 KiB"},
			{"POST /v1/queues/q/ack", `{"then":[{"incr":{"path":"/n"}},{"delete":{"path":"/absent"}}],"result":{}}`, hold, 404, `"operation":1`},
		})
		awaited := make(chan string)
		go func() { awaited <- s.ask(t, lookup+"?wait=1m", "").body }()
		time.Sleep(time.Second) // virtual
		s.expect(t, 200, "POST /v1/queues/q/ack", `{"result":{"text":""},"keep":"5s"}`, hold)
		if got := <-awaited; !strings.Contains(got, `"state":"finished","attempts":1,"result":{"text":""}}`) {
			t.Errorf("the wait ended with %s", got)
		}
		time.Sleep(10 * time.Second) // virtual
		s.run(t, []step{{lookup, "", "", 200, `"unknown"`}, {"POST /v1/queues/q/progress", "", hold, 412, "HoldLost"}})
	})
}

func TestJobIsAbortedInNamespace(t *testing.T) {
	t.Parallel()
	c := decoy.Start(t, 1)
	s, login := serve(t, c.Cluster, 0), "Authorization: Bearer "+c.Member
	session, in := "Coxswain-Session: "+walkSession(t, s, c.Member), "?namespace="+decoy.Inside
	id := s.expect(t, 201, "POST /v1/queues/jobs"+in, "job", login).field(t, "path")
	hold := login + "\nCoxswain-Hold: " + s.expect(t, 200, "POST /v1/queues/jobs/take"+in, "", login, session).contender().Hold
	lookup, abort := "GET /v1/queues/jobs/jobs/"+path.Base(id)+in, fmt.Sprintf(`{"id":%q}`, id)
	s.run(t, []step{
		{"POST /v1/queues/jobs/progress" + in, "\xff", hold, 200, "{}"},
		{lookup, "", login, 200, `"progress":{"base64":"/w=="}`},
		{"POST /v1/queues/jobs/abort" + in, abort, login + "\nIdempotency-Key: k", 204, ""},
		{"POST /v1/queues/jobs/abort" + in, abort, login + "\nIdempotency-Key: k", 204, ""},
		{"POST /v1/queues/jobs/abort" + in, abort, login, 404, "NoNode"},
		{"POST /v1/queues/jobs/ack" + in, `{"result":{}}`, hold, 412, "HoldLost"},
		{lookup, "", login, 200, `{"id":"` + id + `","state":"cancelled","attempts":1}`},
	})
}
