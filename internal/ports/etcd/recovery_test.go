package etcd

import (
	"context"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/wire"
)

func TestSnapshotCancelsOnlyWatchesThatMissedEvents(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const entries = 20
		c := start(t, 3, func(c *server.Config) { c.SnapshotEntries, c.HistorySize = entries, 1<<20 })
		old := c.Leader() // a follower needs no snapshot so soon, because its leader keeps the log for it
		others := []int{(old + 1) % 3, (old + 2) % 3}
		e, lagging, ctx := c.etcd(others...), c.etcd(old), c.ctx
		must(e.Put(ctx, "busy", ""))
		must(e.Put(ctx, "idle", ""))
		busy, _ := watch(ctx, lagging, "busy")
		idle, _ := watch(ctx, lagging, "idle")

		c.Partition([]int{old}, others)
		for range 10 * entries {
			must(e.Put(ctx, "busy", string(make([]byte, 16<<10)))) // more than the history holds
			must(e.Delete(ctx, "busy"))
		}
		c.Heal()
		if got := must(busy.Recv()); !got.Canceled || got.CompactRevision == 0 {
			t.Errorf("the watch that missed events got %d of them", len(got.Events))
		}
		revision := must(e.Put(ctx, "idle", "")).Header.Revision
		if got := must(idle.Recv()); len(got.Events) != 1 || got.Events[0].Kv.ModRevision != revision {
			t.Errorf("the watch that missed nothing got %v", got)
		}
	})
}

func (c *cluster) side(path string) mirror.Side {
	return mirror.Side{Path: path, Dial: func(ctx context.Context) (*client.Client, error) {
		return client.Dial(ctx, client.Config{Servers: c.Addrs(), DialContext: c.DialContext})
	}}
}

func TestPromotedStandbyReplacesLeasesAndDropsSourceRevisions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source, c := start(t, 1), start(t, 1)
		from, e, native, ctx := source.etcd(0), c.etcd(0), c.Client(t), c.ctx
		lease := must(from.Grant(ctx, 600)).ID
		must(from.Put(ctx, "leased", "", clientv3.WithLease(lease)))
		must(from.Put(ctx, "a", "mirrored"))
		mirroring, stop := context.WithCancel(ctx)
		stopped := make(chan error)
		go func() {
			stopped <- (&mirror.Mirror{Source: source.side("/etcd"), Target: c.side("/etcd"), Timeout: time.Minute, Notify: func(mirror.Event) {}}).Run(mirroring)
		}()
		testkit.Eventually(t, "both keys are mirrored", func() bool {
			return must(e.Get(ctx, "", clientv3.WithPrefix())).Count == 2
		})
		c.wantError(errorOf(e.Put(ctx, "a", "")), "read-only standby")
		stop()
		<-stopped
		var lost int64
		for range 20 { // until the source's revisions exceed the standby's
			lost = must(from.Put(ctx, "a", "lost")).Header.Revision
		}

		early, _ := watchFrom(ctx, e, "a", lost+1)
		must(mirror.Promote(ctx, native, "/etcd", 0, false, time.Minute))
		if got := must(early.Recv()); got.CompactRevision <= lost {
			t.Errorf("a watch that resumed before the promotion got %v", got)
		}
		c.wantError(errorOf(e.KeepAliveOnce(ctx, lease)), "lease not found")
		if kept := must(e.Get(ctx, "leased")).Kvs; len(kept) != 1 || kept[0].Lease == 0 || kept[0].Lease == int64(lease) {
			t.Errorf("the leased key is %v", kept)
		}
		wantCompacted := func() {
			t.Helper()
			c.wantError(errorOf(e.Get(ctx, "a", clientv3.WithRev(lost))), "compacted")
			resumed, _ := watchFrom(ctx, e, "a", lost+1)
			if revision := must(e.Put(ctx, "a", "")).Header.Revision; revision <= lost {
				t.Errorf("revision %d follows the source's %d", revision, lost)
			}
			if got := must(resumed.Recv()); !got.Canceled || got.CompactRevision <= lost {
				t.Errorf("a watch that saw a lost write got %v", got)
			}
		}
		wantCompacted()
		must(0, plumbing.Mirror(ctx, native, wire.MirrorCommand{Action: wire.MirrorForget, Path: "/etcd"}))
		wantCompacted()
	})
}

// etcd clients fail over with the others, although no mirror has copied their keys.
func TestPromotionBesideTheKeysDropsSourceRevisions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source, c := start(t, 1), start(t, 1)
		e, native, ctx := c.etcd(0), c.Client(t), c.ctx
		lost := must(source.etcd(0).Put(ctx, "worker", "")).Header.Revision
		must(source.Client(t).Multi(ctx, client.CreateOp("/app", nil)))
		mirroring, stop := context.WithCancel(ctx)
		stopped := make(chan error)
		go func() {
			stopped <- (&mirror.Mirror{Source: source.side("/app"), Target: c.side("/app"), Timeout: time.Minute, Notify: func(mirror.Event) {}}).Run(mirroring)
		}()
		testkit.Eventually(t, "the subtree is mirrored", func() bool { return errorOf(native.Get(ctx, "/app")) == nil })
		stop()
		<-stopped
		live, _ := watch(ctx, e, "worker")
		must(mirror.Promote(ctx, native, "/app", 0, false, time.Minute))

		resumed, _ := watchFrom(ctx, e, "worker", lost+1)
		c.wantError(errorOf(e.Get(ctx, "worker", clientv3.WithRev(lost))), "compacted")
		header := must(e.Get(ctx, "worker")).Header.Revision
		relisted, _ := watchFrom(ctx, e, "worker", header+1)
		must(0, plumbing.Mirror(ctx, native, wire.MirrorCommand{Action: wire.MirrorForget, Path: "/app"}))
		if after := must(e.Get(ctx, "worker")).Header.Revision; after < header {
			t.Errorf("the header has fallen from %d to %d", header, after)
		}
		must(e.Put(ctx, "worker", ""))
		if got := must(resumed.Recv()); !got.Canceled || got.CompactRevision <= lost {
			t.Errorf("a watch from the source's revision got %v", got)
		}
		if live, relisted := must(live.Recv()), must(relisted.Recv()); len(live.Events) != 1 || len(relisted.Events) != 1 {
			t.Errorf("a connected watch got %v, and a new one %v", live, relisted)
		}
	})
}

func TestSupersededKeysServeOnlySerializableReads(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, successor := start(t, 1), start(t, 1)
		e, ctx := c.etcd(0), c.ctx
		must(e.Put(ctx, "a", ""))
		live, _ := watch(ctx, e, "a")
		m := &mirror.Mirror{Source: c.side("/etcd"), Target: successor.side("/etcd"), Timeout: time.Minute, Notify: func(mirror.Event) {}}
		must(0, m.Reset(ctx))
		must(mirror.Promote(ctx, successor.Client(t), "/etcd", 0, false, time.Minute))
		must(0, m.Supersede(ctx, false))

		if got, err := live.Recv(); err == nil {
			t.Errorf("the watcher is still connected, and got %v", got)
		}
		c.wantError(errorOf(e.Get(ctx, "a")), "has moved")
		absent := clientv3.Compare(clientv3.CreateRevision("a"), "=", 0)
		c.wantError(errorOf(e.Txn(ctx).If(absent).Then(clientv3.OpPut("a", "")).Else(clientv3.OpGet("a")).Commit()), "has moved")
		must(e.Get(ctx, "a", clientv3.WithSerializable()))
	})
}
