package etcd

import (
	"fmt"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
)

func TestKeyChangesOutlastOtherHistory(t *testing.T) {
	renew := func(e *clientv3.Client, c *cluster, times int) {
		lease := must(e.Grant(c.ctx, 3600)).ID
		for range times {
			must(e.KeepAliveOnce(c.ctx, lease))
		}
	}
	for name, test := range map[string]struct {
		servers int
		age     time.Duration
		pass    func(*cluster, *clientv3.Client)
	}{
		"age": {1, 0, func(c *cluster, e *clientv3.Client) {
			renew(e, c, 1) // keeps the clock running, which trims the history
			time.Sleep(11 * time.Minute)
		}},
		"renewals":                     {1, 0, func(c *cluster, e *clientv3.Client) { renew(e, c, 200) }},
		"snapshot":                     {3, 0, func(c *cluster, e *clientv3.Client) { renew(e, c, 200) }},
		"renewals within an age limit": {1, 8760 * time.Hour, func(c *cluster, e *clientv3.Client) { renew(e, c, 200) }},
		"snapshot within an age limit": {3, 8760 * time.Hour, func(c *cluster, e *clientv3.Client) { renew(e, c, 200) }},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := start(t, test.servers, func(c *server.Config) { c.SnapshotEntries, c.HistorySize, c.HistoryAge = 20, 16<<10, test.age })
				reader, writer := c.Leader(), c.Leader() // a leader would keep its log for a follower
				if test.servers > 1 {
					writer, _ = others(reader)
					c.isolate(reader)
				}
				e, ctx := c.etcd(writer), c.ctx
				must(e.Put(ctx, "/app/a", "1"))
				listed := must(e.Put(ctx, "/app/a", "2")).Header.Revision
				must(e.Put(ctx, "/app/b", "3"))
				deleted := must(e.Delete(ctx, "/app/a")).Header.Revision
				last := must(e.Put(ctx, "/other", "")).Header.Revision
				test.pass(c, e)
				c.Heal()
				c.WaitReady(reader)

				e = c.etcd(reader)
				got := must(e.Get(ctx, "/app/", clientv3.WithPrefix(), clientv3.WithRev(listed))).Kvs
				if len(got) != 1 || string(got[0].Value) != "2" {
					t.Errorf("the old revision has %v", got)
				}
				if from := c.Server(reader).Status().HistoryFrom; int64(from) < last {
					t.Fatalf("the rest of the history still begins at %d", from)
				}
				stream, _ := watchFrom(ctx, e, "/app/", listed)
				var events string
				for _, event := range must(stream.Recv()).Events {
					events += fmt.Sprintf("%v %s=%s (was %s), ", event.Type, event.Kv.Key, event.Kv.Value, event.PrevKv.GetValue())
				}
				if want := "PUT /app/a=2 (was 1), PUT /app/b=3 (was ), DELETE /app/a= (was 2), "; events != want {
					t.Errorf("got the events %q, want %q", events, want)
				}

				must(e.Compact(ctx, deleted))
				c.wantError(errorOf(e.Get(ctx, "/app/a", clientv3.WithRev(listed))), rpctypes.ErrCompacted)
				stream, _ = watchFrom(ctx, e, "/app/", deleted)
				if got := must(stream.Recv()); len(got.Events) != 1 || got.Events[0].PrevKv == nil {
					t.Errorf("a watch from the compacted revision got %v", got)
				}
			})
		})
	}
}
