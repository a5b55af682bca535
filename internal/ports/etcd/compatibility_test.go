package etcd

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
)

// others returns the two other servers of three.
func others(i int) (int, int) { return (i + 1) % 3, (i + 2) % 3 }

func (c *cluster) isolate(i int) {
	a, b := others(i)
	c.Partition([]int{i}, []int{a, b})
}

func TestTimedOutWriteIsNotResent(t *testing.T) {
	for offset, role := range []string{"leader", "follower"} {
		for _, timeout := range []time.Duration{50 * time.Millisecond, time.Minute} {
			t.Run(fmt.Sprint(role, "/", timeout), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c := start(t, 3)
					alone := (c.Leader() + offset) % 3
					other, _ := others(alone)
					cutOff, healthy := c.etcd(alone), c.etcd(other)
					must(cutOff.Put(c.ctx, "key", "first"))
					c.isolate(alone)
					ctx, cancel := context.WithTimeout(c.ctx, timeout)
					defer cancel()
					if _, err := cutOff.Put(ctx, "key", "old"); err == nil {
						t.Fatal("a put succeeded without a quorum")
					}
					time.Sleep(time.Second) // an election
					must(healthy.Put(c.ctx, "key", "new"))
					c.Heal()
					c.WaitReady(alone)
					must(cutOff.Put(c.ctx, "later", ""))
					if got := must(healthy.Get(c.ctx, "key")).Kvs[0].Value; string(got) != "new" {
						t.Errorf("the key is %q", got)
					}
				})
			})
		}
	}
}

func TestHeaderFollowsOnlyKeys(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		e, ctx := c.etcd(0), c.ctx
		lease := must(e.Grant(ctx, 60))
		if lease.Revision != 1 {
			t.Errorf("an empty keyspace has revision %d", lease.Revision)
		}
		head := must(e.Put(ctx, "key", "", clientv3.WithLease(lease.ID))).Header.Revision
		must(c.Client(t).Multi(ctx, client.CreateOp("/native", nil), client.CreateOp("/etcd/keys/not a key", nil)))
		_, created := watch(ctx, e, "")
		unused := must(e.Grant(ctx, 60))
		for call, h := range map[string]*pb.ResponseHeader{
			"grant": unused.ResponseHeader, "watch": created.Header,
			"renew":   must(e.KeepAliveOnce(ctx, lease.ID)).ResponseHeader,
			"revoke":  must(e.Revoke(ctx, unused.ID)).Header,
			"compact": must(e.Compact(ctx, head)).Header,
			"delete":  must(e.Delete(ctx, "absent")).Header,
			"range":   must(e.Get(ctx, "key", clientv3.WithRev(head))).Header,
			"status":  must(pb.NewMaintenanceClient(e.ActiveConnection()).Status(ctx, &pb.StatusRequest{})).Header,
		} {
			if h.Revision != head {
				t.Errorf("%s: revision %d, want %d", call, h.Revision, head)
			}
		}
		c.wantError(errorOf(e.Get(ctx, "key", clientv3.WithRev(head+1))), rpctypes.ErrFutureRev)
		events, _ := watchFrom(ctx, e, "", head+1)
		revoked := must(e.Revoke(ctx, lease.ID)).Header.Revision
		if got := must(events.Recv()).Events[0].Kv.ModRevision; got != revoked || revoked <= head {
			t.Errorf("the revocation has revision %d, and its event %d", revoked, got)
		}
	})
}

func TestWatchFromHeaderOutlastsHistory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1, func(c *server.Config) { c.HistoryAge = time.Second })
		e, ctx := c.etcd(0), c.ctx
		must(e.Put(ctx, "a", "1"))
		head := must(e.Txn(ctx).Then(clientv3.OpDelete("a"), clientv3.OpPut("b", "2")).Commit()).Header.Revision
		must(e.Grant(ctx, 60))
		time.Sleep(5 * time.Second)
		events, _ := watchFrom(ctx, e, "", must(e.Get(ctx, "a")).Header.Revision)
		got := must(events.Recv()).Events
		if len(got) != 2 || got[0].Type != clientv3.EventTypeDelete || string(got[0].Kv.Key) != "a" || got[0].PrevKv == nil || string(got[0].PrevKv.Value) != "1" ||
			string(got[1].Kv.Value) != "2" || got[1].Kv.ModRevision != head {
			t.Errorf("the events of revision %d are %v", head, got)
		}
	})
}

// The Go client resumes a watch without events at the revision of its created response.
func TestWatchResumesAtFormerHeader(t *testing.T) {
	put, remove := clientv3.OpPut("/app/a", "2"), clientv3.OpDelete("/app/a")
	long := "/app/" + strings.Repeat("k", 1000)
	for name, test := range map[string]struct {
		last, missed []clientv3.Op // before and after the header is read
		prevKV       bool
		want         string
	}{
		"put":              {last: []clientv3.Op{put}, want: "PUT /app/a=2, PUT /app/a=3, "},
		"delete":           {last: []clientv3.Op{remove}, want: "DELETE /app/a=, PUT /app/a=3, "},
		"create, previous": {last: []clientv3.Op{clientv3.OpPut("/app/b", "2")}, prevKV: true, want: "PUT /app/b=2, PUT /app/a=3 (was 1), "},
		"put, previous":    {last: []clientv3.Op{put}, prevKV: true, want: "compacted"},
		"delete, previous": {last: []clientv3.Op{remove}, prevKV: true, want: "compacted"},
		"delete, long key": {last: []clientv3.Op{clientv3.OpDelete(long + "1")}, want: "DELETE " + long + "1=, PUT /app/a=3, "},
		"missed long key":  {last: []clientv3.Op{clientv3.OpDelete(long + "1")}, missed: []clientv3.Op{clientv3.OpDelete(long + "2")}, want: "compacted"},
		"missed put":       {last: []clientv3.Op{remove}, missed: []clientv3.Op{put}, want: "compacted"},
		"missed delete":    {last: []clientv3.Op{put}, missed: []clientv3.Op{remove}, want: "compacted"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := start(t, 1, func(c *server.Config) { c.HistoryAge = time.Second })
				e, ctx := c.etcd(0), c.ctx
				must(e.Grant(ctx, 60)) // keeps the clock running, which trims the history
				for _, key := range []string{"/app/a", long + "1", long + "2"} {
					must(e.Put(ctx, key, "1"))
				}
				must(e.Txn(ctx).Then(test.last...).Commit())
				_, created := watch(ctx, e, "/app/")
				must(e.Txn(ctx).Then(test.missed...).Commit())
				must(e.Put(ctx, "/other", ""))
				time.Sleep(5 * time.Second)
				must(e.Put(ctx, "/app/a", "3"))
				stream := must(pb.NewWatchClient(e.ActiveConnection()).Watch(ctx))
				must(0, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
					Key: []byte("/app/"), RangeEnd: []byte("/app0"), StartRevision: created.Header.Revision, PrevKv: test.prevKV,
				}}}))
				must(stream.Recv())
				response, got := must(stream.Recv()), ""
				if response.CompactRevision != 0 {
					got = "compacted"
				}
				for _, event := range response.Events {
					got += fmt.Sprintf("%v %s=%s", event.Type, event.Kv.Key, event.Kv.Value)
					if event.PrevKv != nil {
						got += fmt.Sprintf(" (was %s)", event.PrevKv.Value)
					}
					got += ", "
				}
				if got != test.want {
					t.Errorf("got %q, want %q", got, test.want)
				}
			})
		})
	}
}

func TestFollowerLoadsHeaderEventsWithSnapshot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3, func(c *server.Config) { c.SnapshotEntries, c.HistoryAge = 20, time.Second })
		away := c.Leader() // a leader would keep its log for a follower
		other, _ := others(away)
		e, behind, ctx := c.etcd(other), c.etcd(away), c.ctx
		must(behind.Put(ctx, "key", "old"))
		c.isolate(away)
		must(e.Delete(ctx, "key"))
		time.Sleep(2 * time.Second)
		for range 200 {
			must(e.Grant(ctx, 60))
		}
		c.Heal()
		c.WaitReady(away)
		events, _ := watchFrom(ctx, behind, "key", must(behind.Get(ctx, "key")).Header.Revision)
		if got := must(events.Recv()); len(got.Events) != 1 || got.Events[0].PrevKv == nil || string(got.Events[0].PrevKv.Value) != "old" {
			t.Errorf("a watch from the header got %v", got)
		}
	})
}

func TestFollowerLoadsHistoryWithSnapshot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3, func(c *server.Config) { c.SnapshotEntries = 20 })
		away := c.Leader() // a leader would keep its log for a follower
		other, _ := others(away)
		e, behind, ctx := c.etcd(other), c.etcd(away), c.ctx
		first := must(behind.Put(ctx, "/app/key", "0")).Header.Revision
		native := c.Client(t, func(cfg *client.Config) { cfg.Servers = c.Addrs()[away : away+1] })
		changes := must(native.AddWatch(ctx, "/etcd/keys/.~app.~key", client.WithNode()))
		events, _ := watch(ctx, behind, "/app/")
		c.isolate(away)
		for i := range 200 {
			must(e.Put(ctx, "/other", ""))
			if i%100 == 0 {
				must(e.Put(ctx, "/app/key", fmt.Sprint(1+i/100)))
			}
		}
		c.Heal()
		var values []string
		for len(values) < 2 {
			r := must(events.Recv())
			if r.Canceled {
				t.Fatalf("the watch ends with %v", r)
			}
			for _, event := range r.Events {
				values = append(values, string(event.PrevKv.Value)+string(event.Kv.Value))
			}
		}
		if fmt.Sprint(values) != "[01 12]" {
			t.Errorf("the previous and new values are %v", values)
		}
		if got := must(behind.Get(ctx, "/app/key", clientv3.WithRev(first))).Kvs[0].Value; string(got) != "0" {
			t.Errorf("the first value is %q", got)
		}
		for _, want := range []string{"1", "2"} {
			if got := <-changes.C(); got.Type != client.EventDataChanged || string(got.Data) != want {
				t.Fatalf("a native watch got %+v, want %q", got, want)
			}
		}
	})
}

func TestElectionsRestartTTLAtMostOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3)
		e, began := c.etcd(0), time.Now()
		lease := must(e.Grant(c.ctx, 12)).ID
		for {
			time.Sleep(5 * time.Second)
			next, _ := others(c.Leader())
			must(0, c.Server(next).TransferLeader(c.ctx, uint64(next+1)))
			time.Sleep(time.Second)
			left, age := must(e.TimeToLive(c.ctx, lease)).TTL, time.Since(began)
			switch {
			case age < 12500*time.Millisecond && left < 9, age < 24*time.Second && left < 0, age > 28*time.Second && left >= 0:
				t.Fatalf("after %v the lease has %d s left", age, left)
			case left < 0:
				return
			}
		}
	})
}

func TestWatchesShareBarrierAndSeeLaterPut(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const watches, delay = 100, 20 * time.Millisecond
		c := start(t, 3)
		follower, _ := others(c.Leader())
		e := c.etcd(follower)
		must(e.Put(c.ctx, "key", "before"))
		c.DelayPeers(delay)
		stream, began := must(pb.NewWatchClient(e.ActiveConnection()).Watch(c.ctx)), time.Now()
		for range watches {
			must(0, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("key")}}}))
		}
		time.Sleep(3 * delay)
		must(e.Put(c.ctx, "key", "after"))
		ctx, cancel := context.WithTimeout(c.ctx, time.Minute)
		defer cancel()
		context.AfterFunc(ctx, func() { e.Close() })
		for events := 0; events < watches; {
			for _, event := range must(stream.Recv()).Events {
				events++
				if string(event.Kv.Value) != "after" {
					t.Fatalf("a new watch reports %v", event)
				}
			}
		}
		if took := time.Since(began); took > watches*delay/2 {
			t.Errorf("%d watches took %v to start", watches, took)
		}
	})
}

func TestLongKey(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		e, key := c.etcd(0), strings.Repeat("k", 32_000)
		events, _ := watch(c.ctx, e, key)
		must(e.Put(c.ctx, key, ""))
		if got := must(events.Recv()).Events[0].Kv.Key; string(got) != key {
			t.Errorf("the event has a key of %d bytes", len(got))
		}
	})
}

func TestMetricsAndV2(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		c.wantJSON("/v2/keys/a", "", "v2 API is not supported")
		get := func() string {
			r := must((&http.Transport{DialContext: c.DialContext, DisableKeepAlives: true}).RoundTrip(
				must(http.NewRequestWithContext(c.ctx, "GET", "http://"+c.Server(0).EtcdAddr()+"/metrics", nil))))
			defer r.Body.Close()
			return r.Status + " " + string(must(io.ReadAll(r.Body)))
		}
		if got := get(); !strings.HasPrefix(got, "404") {
			t.Errorf("without an admin port: %s", got)
		}
		for want, denied := range map[string]error{"200 OK up 1": nil, "403": errors.New("no")} {
			c.ports[0].ServeMetrics(Metrics{
				Permit: func(net.Addr, net.Addr, *x509.Certificate) error { return denied },
				Write:  func(w io.Writer) { fmt.Fprintln(w, "up 1") },
			})
			if got := get(); !strings.HasPrefix(got, want) {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	})
}
