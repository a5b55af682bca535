package servertest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// TestReaping: a TTL node goes when its time is up and it has no children, a container when its last child has gone; both
// through the log, with an event, on every server.
func TestReaping(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3)
		c := cluster.Client(t)
		create := func(path string, opts ...client.CreateOption) {
			t.Helper()
			_, _, err := c.Create(t.Context(), path, nil, opts...)
			must(t, err)
		}
		changes, err := c.AddWatch(t.Context(), "/", client.Recursive())
		must(t, err)
		gone := map[string]bool{}
		reaped := func(path string) {
			t.Helper()
			for !gone[path] {
				if e := next(t, changes.C()); e.Type == client.EventDeleted {
					gone[e.Path] = true
				}
			}
		}
		const ttl = 100 * time.Millisecond
		create("/ttl", client.TTL(ttl))
		_, err = c.Multi(t.Context(), client.CreateOp("/parent", nil, client.TTL(ttl)), client.CreateOp("/parent/child", nil))
		must(t, err)
		create("/empty", client.Container())
		create("/container", client.Container())
		create("/container/child")
		must(t, c.Delete(t.Context(), "/container/child"))
		reaped("/ttl")
		reaped("/container")
		still(t, c, "/parent") // it has a child
		still(t, c, "/empty")  // it never had one
		must(t, c.Delete(t.Context(), "/parent/child"))
		reaped("/parent")
		cluster.Agree()
	})
}

// A backlog of containers delays a lease by nothing, and is gone long before the next sweep.
func TestReapingKeepsUp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := servertest.StartVirtual(t, 1).Client(t)
		var ops []client.Op
		for i := range 500 {
			path := fmt.Sprint("/locks/", i, strings.Repeat("/a", 10))
			ops = append(ops, client.CreateOp(path, nil, client.ContainerParents()), client.DeleteOp(path))
		}
		_, err := c.Multi(t.Context(), ops...)
		must(t, err)
		for range 5 { // in different phases of the cluster clock
			time.Sleep(130 * time.Millisecond)
			_, _, err = c.Create(t.Context(), "/lease", nil, client.TTL(time.Second))
			must(t, err)
			time.Sleep(1300 * time.Millisecond)
			still(t, c, "/lease")
			time.Sleep(600 * time.Millisecond)
			if names, _, err := c.Children(t.Context(), "/"); len(names) > 0 || err != nil {
				t.Fatalf("%v remain, error %v", names, err)
			}
		}
	})
}

// A quota that is set after the queues have become idle applies to them, also under a new leader.
func TestEmptyQueuesYieldToNewQuota(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const queues = 40
		cluster := servertest.StartVirtual(t, 3)
		c := cluster.Client(t)
		queueAt := func(i int) string { return fmt.Sprint("/replies/", i) }
		for i := range queues {
			item, _, err := c.Create(t.Context(), queueAt(i)+"/items/500-", nil, client.Sequential(), client.ContainerParents())
			must(t, err)
			must(t, c.Delete(t.Context(), item))
		}
		for _, kept := range []int{20, 10} {
			time.Sleep(time.Minute) // virtual
			// Half of the quota, without /replies itself, for queues of two nodes each.
			must(t, admin.ChangeQuota(t.Context(), c, "/replies", func(q *access.Quota) { q.Nodes.Hard = int64(1 + 4*kept) }))
			time.Sleep(5 * time.Second)
			for i := range queues {
				if _, err := c.Get(t.Context(), queueAt(i)); (err == nil) != (i >= queues-kept) {
					t.Errorf("queue %d: %v; want the newest %d to stay", i, err, kept)
				}
			}
			leader := cluster.Leader()
			cluster.Stop(leader)
			cluster.Run(leader)
			cluster.WaitReady(leader)
		}
		cluster.Agree()
	})
}
