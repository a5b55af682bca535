package gateway_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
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

// The keys of all etcd locks are siblings, and one lock's name can begin with another's.
func TestExplainKeepsGrantTimesOfEtcdLocksApart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1, func(c *server.Config) { c.HistoryAge = 10 * time.Minute })
		s, c, start := serve(t, cluster, 0), cluster.Client(t), time.Now()
		locks := []string{"a", "ab", "longer"}
		key := func(lock string, lease int64) string { return fmt.Sprintf("/etcd/keys/%s.~%x", lock, lease) }
		for _, lease := range []int64{1, 2} {
			ops := []client.Op{client.CreateOp(fmt.Sprintf("/etcd/leases/%016x", lease), nil, client.TTL(time.Hour), client.Parents())}
			for _, lock := range locks {
				ops = append(ops, plumbing.WithLease(client.CreateOp(key(lock, lease), nil, client.Parents()), lease))
			}
			if _, err := c.Multi(t.Context(), ops...); err != nil {
				t.Fatal(err)
			}
		}
		for _, lock := range locks {
			time.Sleep(10 * time.Second) // in virtual time
			if err := c.Delete(t.Context(), key(lock, 1)); err != nil {
				t.Fatal(err)
			}
		}
		var response struct{ Granted map[string]map[string]int64 }
		if err := json.Unmarshal([]byte(s.expect(t, 200, "GET /v1/explain/etcd/keys?recursive&granted", "").body), &response); err != nil {
			t.Fatal(err)
		}
		for i, lock := range locks {
			got := time.UnixMilli(response.Granted[key(lock, 2)]["earliest_ms"]).Sub(start).Round(time.Second)
			if want := time.Duration(i+1) * 10 * time.Second; got != want {
				t.Errorf("lock %s: granted at %v, want %v", lock, got, want)
			}
		}
	})
}
