package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// restTime is the virtual time after which an undisturbed call has returned or is waiting.
const restTime = 30 * time.Millisecond

// occupy returns an exclusive hold on a new resource of family f.
func (f family) occupy(t *testing.T, c *client.Client, path string) *holding {
	t.Helper()
	a := applicant{ctx: t.Context(), c: c, paths: []string{path}}
	if f.prepare != nil {
		must(t, f.prepare(a))
	}
	h, err := f.ways[0].get(a)
	must(t, err)
	return h
}

// distinctWays omits the ways that differ only in their units.
func (f family) distinctWays() (ways []way) {
	for _, w := range f.ways {
		if !slices.ContainsFunc(ways, func(other way) bool { return other.String() == w.String() }) {
			ways = append(ways, w)
		}
	}
	return ways
}

// Names repeat once a queue has been deleted. Whenever another session's node takes the name of a
// waiter's, the waiter must neither be granted nor delete that node.
func TestWaiterDetectsReplacedNode(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c, rival := dial(t, suspendable), dial(t)
		for _, f := range families {
			for _, w := range f.distinctWays() {
				for at, suspended := 2, !f.unordered; suspended; at++ {
					suspended = replaceNodeBefore(t, at, f, w, c, rival)
				}
			}
		}
	})
}

// replaceNodeBefore replaces a waiter's node before its request number at. It returns false if the
// waiter makes fewer requests.
func replaceNodeBefore(t *testing.T, at int, f family, w way, c, rival *client.Client) bool {
	ctx, path, s := t.Context(), tree(t), newSuspension(t, at)
	held := f.occupy(t, rival, path)
	b := startBid(w, applicant{ctx: s.ctx, c: c, paths: []string{path}})
	time.Sleep(restTime)
	suspended := s.requests.Load() >= int64(at)
	nodes, err := c.Ephemerals(ctx, path)
	must(t, err)
	if len(nodes) == 0 { // it has not joined, or has already given up
		b.cancel()
		s.resume()
		return suspended
	}
	must(t, errorOf(rival.Multi(ctx, client.DeleteOp(held.path), client.DeleteOp(nodes[0]),
		client.CreateOp(nodes[0], []byte("1"), client.Ephemeral()))))
	s.resume()
	done(t, b.String(), b.returned)
	if !errors.Is(b.err, recipes.ErrLost) && !isBusy(b.err) {
		t.Errorf("%v, replaced before request %d: got %v, want ErrLost", w, at, b.err)
	}
	if _, err := rival.Get(ctx, nodes[0]); err != nil {
		t.Errorf("%v, replaced before request %d: the replacement: %v", w, at, err)
	}
	return suspended
}

func TestTryAtLaggingServerSeesRelease(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3)
		ahead, behind, block := apart(t, cluster)
		for i, f := range families {
			for j, w := range f.distinctWays() {
				if !w.try {
					continue
				}
				path := fmt.Sprintf("/%d-%d", i, j)
				held := f.occupy(t, ahead, path)
				must(t, behind.Sync(t.Context()))
				block()
				must(t, held.release(t.Context()))
				time.AfterFunc(restTime, cluster.Heal)
				if _, err := w.get(applicant{ctx: within(t), c: behind, paths: []string{path}}); err != nil {
					t.Errorf("%v: %v", w, err)
				}
			}
		}
	})
}

func TestWaitEndsWithItsClient(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c, rival := dial(t), dial(t)
		var bids []*bid
		for _, f := range families {
			for _, w := range slices.DeleteFunc(f.distinctWays(), func(w way) bool { return w.try }) {
				path := tree(t)
				f.occupy(t, rival, path)
				bids = append(bids, startBid(w, applicant{ctx: within(t), c: c, paths: []string{path}}))
			}
		}
		time.Sleep(restTime)
		must(t, errorOf(c.Export(t.Context())))
		for _, b := range bids {
			<-b.returned
			wantError(t, b.calls, b.err, client.ErrHandedOver)
		}
	})
}

// A grant that arrives when the session may have expired counts only once a server has confirmed it.
func TestGrantInSuspectSessionIsConfirmed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		operator := cluster.Client(t)
		for path, want := range map[string]error{"/kept": nil, "/replaced": recipes.ErrLost} {
			var c *client.Client
			stall := func() {
				id, node := c.Session().ID, path+"/lock-0000000000"
				cluster.HoldSession(id)
				if want != nil {
					wantError(t, "replacing", errorOf(operator.Multi(t.Context(), client.DeleteOp(node), client.CreateOp(node, nil))), nil)
				}
				<-c.SessionContext().Done()
				time.AfterFunc(time.Millisecond, func() { cluster.ReleaseSession(id) })
			}
			c = cluster.Client(t, afterEachMulti(stall))
			h, err := recipes.NewLock(c, path).Acquire(within(t))
			wantError(t, path, err, want)
			if err == nil {
				must(t, h.Err())
			}
		}
	})
}

func TestHolderDetectsReplacedNode(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		ctx, c := within(t), dial(t)
		for _, f := range families {
			held := f.occupy(t, c, tree(t))
			must(t, errorOf(c.Multi(ctx, client.DeleteOp(held.path), client.CreateOp(held.path, nil, client.Ephemeral()))))
			time.Sleep(restTime)
			if !f.sessionless {
				wantError(t, f.name+": Err", held.hold.Err(), recipes.ErrLost)
			}
			wantError(t, f.name+": Commit", errorOf(held.hold.Commit(ctx)), recipes.ErrLost)
			must(t, held.release(ctx))
			wantError(t, f.name+": the replacement", errorOf(c.Get(ctx, held.path)), nil)
		}
	})
}

func TestMultiLockDetectsNodeReplacedWhileItWaitsElsewhere(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		const node = "/a/lock-0000000000"
		c := dial(t)
		for _, replacement := range [][]client.Op{nil, {client.CreateOp(node, nil)}} {
			h := acquire(t, recipes.NewLock(c, "/b"))
			must(t, errorOf(c.Multi(t.Context(), client.CreateOp("/a", nil))))
			grants := queueUp(t, t.Context(), c, "/b", recipes.NewMultiLock(c, []string{"/a", "/b"}))
			time.Sleep(restTime)
			must(t, errorOf(c.Multi(t.Context(), append([]client.Op{client.DeleteOp(node)}, replacement...)...)))
			release(t, h)
			refused(t, grants, recipes.ErrLost)
			must(t, errorOf(c.DeleteTree(t.Context(), "/a")))
		}
	})
}

func TestGrantDoesNotPassIntoRenewedSession(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		var c *client.Client
		c = dial(t, renewing, afterEachMulti(func() {
			expired := c.Session().ID
			wantError(t, "KillSession", dial(t).KillSession(t.Context(), expired), nil)
			time.Sleep(time.Second) // the client opens another session
		}))
		wantError(t, "Acquire", errorOf(recipes.NewLock(c, "/l").Acquire(within(t))), client.ErrSessionExpired)
	})
}

// afterEachMulti makes a client call f before Multi returns.
func afterEachMulti(f func()) func(*client.Config) {
	return func(config *client.Config) {
		config.Observe = func(_ context.Context, kind, _ string) (client.Trace, func(client.CallEnd)) {
			if kind != "multi" {
				return client.Trace{}, nil
			}
			return client.Trace{}, func(client.CallEnd) { f() }
		}
	}
}
