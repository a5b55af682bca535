package gateway_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestExplainReportsWhenHoldersWereGranted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1, func(c *server.Config) { c.HistoryAge = 10 * time.Minute })
		s, c, start := serve(t, cluster, 0), cluster.Client(t), time.Now()
		var paths []string
		for _, prefix := range []string{"lock-", "read-", "read-", "lock-", "lock-"} {
			path, _, err := c.Create(t.Context(), "/l/"+prefix, nil, client.Ephemeral(), client.Sequential(), client.Parents())
			if err != nil {
				t.Fatal(err)
			}
			paths = append(paths, path)
		}
		leaveAt := func(at time.Duration, i int) {
			t.Helper()
			time.Sleep(at - time.Since(start)) // in virtual time
			if err := c.Delete(t.Context(), paths[i]); err != nil {
				t.Fatal(err)
			}
		}
		granted := func(i int) (earliest, latest time.Duration) {
			t.Helper()
			var response struct{ Granted map[string]map[string]int64 }
			if err := json.Unmarshal([]byte(s.expect(t, 200, "GET /v1/explain/l?granted", "").body), &response); err != nil {
				t.Fatal(err)
			}
			at := func(name string) time.Duration {
				return time.UnixMilli(response.Granted[paths[i]][name]).Sub(start).Round(time.Second)
			}
			return at("earliest_ms"), at("latest_ms")
		}
		want := func(what string, i int, at time.Duration) {
			t.Helper()
			if earliest, latest := granted(i); earliest != at || latest != at {
				t.Errorf("%s: granted between %v and %v, want at %v", what, earliest, latest, at)
			}
		}
		want("the first holder", 0, 0)
		leaveAt(40*time.Second, 0)
		want("a reader after a writer", 2, 40*time.Second)
		leaveAt(50*time.Second, 1)
		leaveAt(60*time.Second, 4)
		want("after another reader and a waiter left", 2, 40*time.Second)
		leaveAt(70*time.Second, 2)
		want("a writer after a reader", 3, 70*time.Second)

		time.Sleep(time.Hour)
		s.expect(t, 201, "PUT /v1/nodes/later", "")
		if earliest, latest := granted(3); earliest != 0 || latest < 70*time.Second {
			t.Errorf("without history: granted between %v and %v, want a range that includes 70s", earliest, latest)
		}
	})
}
