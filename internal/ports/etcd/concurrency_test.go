package etcd

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
)

func TestStreamsFailAtMemoryShareExceptRenewals(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1, withMemory(256<<20))
		e := c.etcd(0)
		open := func(ctx context.Context) error {
			stream := must(pb.NewWatchClient(e.ActiveConnection()).Watch(ctx))
			_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{ // Recv has the error
				CreateRequest: &pb.WatchCreateRequest{StartRevision: -1},
			}})
			return errorOf(stream.Recv())
		}
		lease := must(e.Grant(c.ctx, 600)).ID
		ctx, cancel := context.WithCancel(c.ctx)
		streams, err := 0, open(ctx)
		for ; err == nil; err = open(ctx) {
			streams++
		}
		if c.wantError(err, rpctypes.ErrGRPCRequestTooManyRequests); streams <= 1024 || streams > 8192 {
			t.Errorf("%d streams were admitted", streams)
		}
		for range 10 {
			must(0, renew(ctx, e, lease))
		}
		must(e.Grant(ctx, 600))
		must(e.Delete(ctx, "a"))
		cancel()
		testkit.Eventually(t, "the memory is free again", func() bool { return open(c.ctx) == nil })
	})
}

// renew renews a lease on a new stream, which stays open.
func renew(ctx context.Context, e *clientv3.Client, lease clientv3.LeaseID) error {
	stream := must(pb.NewLeaseClient(e.ActiveConnection()).LeaseKeepAlive(ctx))
	_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(lease)}) // Recv has the error
	return errorOf(stream.Recv())
}

func TestRenewalStreamsLeaveMemoryForLateLeaseHolders(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		super := filepath.Join(t.TempDir(), "super")
		must(0, os.WriteFile(super, []byte("root:the root password"), 0o600))
		c := start(t, 1, withMemory(64<<20), func(c *server.Config) { c.SuperUserFile = super })
		root := must(c.login("root", "the root password", 0))
		lease := must(root.Grant(c.ctx, 600)).ID
		var err error
		for streams := 0; err == nil && streams < 8192; streams++ {
			err = renew(c.ctx, root, lease)
		}
		c.wantError(err, rpctypes.ErrGRPCRequestTooManyRequests)
		c.wantError(errorOf(root.Grant(c.ctx, 600)), rpctypes.ErrTooManyRequests)

		late := c.etcd(0)
		c.wantError(errorOf(late.Put(c.ctx, "a", "")), "share of --memory-limit")
		must(0, renew(c.ctx, late, lease))
		must(late.Revoke(c.ctx, lease))
	})
}

func TestLockWaitersAreChargedButAllowUnlocking(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1, withMemory(256<<20))
		e := c.etcd(0)
		must(e.Put(c.ctx, "l/holder", ""))
		var leases []int64
		for range 20 {
			leases = append(leases, int64(must(e.Grant(c.ctx, 600)).ID))
		}
		c.fillShare(backend.LockWait, 8)
		results := make(chan error, len(leases))
		for _, lease := range leases {
			go func() {
				results <- e.ActiveConnection().Invoke(c.ctx, "/v3lockpb.Lock/Lock", &campaignRequest{Name: []byte("l"), Lease: lease}, new(lockResponse))
			}()
		}
		time.Sleep(time.Second)
		if len(results) == 0 {
			t.Fatal("all waiters were admitted")
		}
		for len(results) > 0 {
			c.wantError(<-results, rpctypes.ErrGRPCRequestTooManyRequests)
		}
		must(0, e.ActiveConnection().Invoke(c.ctx, "/v3lockpb.Lock/Unlock", &unlockRequest{Key: []byte("l/holder")}, new(lockResponse)))
		must(0, <-results)
	})
}

func TestFullServerAdmitsLocksOfConnectedClients(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1, withMemory(256<<20))
		e := c.etcd(0)
		must(e.Put(c.ctx, "data", ""))
		time.Sleep(time.Minute) // virtual; the watches of a new connection have priority anyway
		c.fillMemory(budget.Connect)
		var contenders errgroup.Group
		for range 30 {
			lease := must(e.Grant(c.ctx, 600)).ID
			contenders.Go(func() error {
				err := e.ActiveConnection().Invoke(c.ctx, "/v3lockpb.Lock/Lock", &campaignRequest{Name: []byte("l"), Lease: int64(lease)}, new(lockResponse))
				if err != nil {
					return err
				}
				time.Sleep(time.Second) // virtual
				return errorOf(e.Revoke(c.ctx, lease))
			})
		}
		if err := contenders.Wait(); err != nil {
			t.Error(err)
		}
	})
}

// fillShare leaves the latest connection's namespace memory for only that many calls of a kind.
func (c *cluster) fillShare(kind backend.CallKind, calls int) {
	client := must(c.accepted.Load().(backend.Conn).Client("", budget.Connect))
	var releases []func()
	for release, err := client.ChargeCall(kind); err == nil; release, err = client.ChargeCall(kind) {
		releases = append(releases, release)
	}
	for _, release := range releases[:calls] {
		release()
	}
}

// fillMemory takes all the memory that the first server admits at a priority.
func (c *cluster) fillMemory(priority budget.Priority) {
	other := must(c.Server(0).ConnectAdministrator())
	c.t.Cleanup(func() { other.Close() })
	for step := 64 << 20; step >= budget.Quantum; {
		if other.(inprocess.Peer).NewHolder(nil).Charge(step, priority) != nil {
			step /= 2
		}
	}
}

func TestWatchesResumeOnFullServerAfterQuorumLoss(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3, withMemory(64<<20))
		e := c.etcd(0)
		watchAll := func() {
			for i := range 10 {
				if _, created := watchFrom(c.ctx, e, strings.Repeat("k", 1000+i), 1); created.Canceled {
					t.Fatal(created.CancelReason)
				}
			}
		}
		watchAll()
		c.Partition([]int{0}, []int{1, 2})
		time.Sleep(10 * time.Second) // virtual; the server ends its streams
		c.fillMemory(budget.Connect)
		c.Heal()
		time.Sleep(3 * time.Second)
		watchAll()
	})
}

func TestFullServerAdmitsBurstOfDeletes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3, withMemory(64<<20))
		e := c.etcd(0)
		must(e.Put(c.ctx, "a", ""))
		c.fillMemory(budget.Ordinary)
		var deletes errgroup.Group
		for range 100 {
			deletes.Go(func() error { return errorOf(e.Delete(c.ctx, "a")) })
		}
		must(0, deletes.Wait())
	})
}

func TestBurstWaitsOnFullServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3, withMemory(64<<20))
		e := pb.NewKVClient(c.etcd(0).ActiveConnection())
		must(e.Put(c.ctx, &pb.PutRequest{Key: []byte("a")}))
		c.fillMemory(budget.Repair)
		burst := func(calls, valueBytes int) (rejected int) {
			errs := make(chan error)
			for range calls {
				go func() {
					errs <- errorOf(e.Put(c.ctx, &pb.PutRequest{Key: []byte("a"), Value: make([]byte, valueBytes)}))
				}()
			}
			for range calls {
				if err := <-errs; err != nil {
					c.wantError(err, rpctypes.ErrGRPCRequestTooManyRequests)
					rejected++
				}
			}
			return rejected
		}
		if rejected := burst(120, 100); rejected > 0 {
			t.Errorf("%d calls were rejected although they could wait", rejected)
		}
		c.outage(2 * time.Second) // no call completes, so the queue fills
		if rejected := burst(120, 15<<10); rejected < 50 || rejected > 90 {
			t.Errorf("%d calls were rejected; want those beyond 16 and about 1 MiB", rejected)
		}
	})
}

func TestQueuedCallGivesUp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1, withMemory(64<<20))
		must(c.etcd(0).Put(c.ctx, "a", ""))
		client := must(c.accepted.Load().(backend.Conn).Client("", budget.Connect))
		c.fillMemory(budget.Repair)
		for timeout, want := range map[time.Duration]time.Duration{time.Second: time.Second, time.Minute: backend.RequestTimeout} {
			ctx, cancel := context.WithTimeout(c.ctx, timeout)
			began := time.Now()
			_, err := client.AwaitCall(ctx, backend.ShortCall, make(chan struct{}), func() int { return 0 })
			cancel()
			if took := time.Since(began); err == nil || took != want {
				t.Errorf("with a deadline of %v: %v after %v", timeout, err, took)
			}
		}
	})
}

func TestWatcherReconnectsToFullServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1, withMemory(64<<20))
		filler, watcher := c.etcd(0), c.etcd(0)
		lease := must(filler.Grant(c.ctx, 600)).ID
		watchAll := func(e *clientv3.Client) {
			for i := range 20 {
				if _, created := watchFrom(c.ctx, e, strings.Repeat("k", 1000+i), 1); created.Canceled {
					t.Fatal(created.CancelReason)
				}
			}
		}
		watchAll(watcher)
		socket := c.accepted.Load().(backend.Conn)
		socket.Close()
		watcher.Close()

		c.fillMemory(budget.Connect)
		watchAll(c.etcd(0))
		must(0, renew(c.ctx, filler, lease))
	})
}

func TestLeaseHolderReconnectsToFullServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1, withMemory(64<<20))
		holder := c.etcd(0)
		lease := must(holder.Grant(c.ctx, 600)).ID
		must(0, renew(c.ctx, holder, lease))
		c.accepted.Load().(backend.Conn).Close()
		holder.Close()
		synctest.Wait()

		c.fillMemory(budget.Repair)
		must(0, renew(c.ctx, c.etcd(0), lease))
	})
}

func TestFullServerAdmitsConnectionsThatDelete(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1, withMemory(64<<20))
		var err error
		for err == nil {
			_, err = c.etcd(0).Put(c.ctx, "a", "")
			if err == nil {
				c.fillShare(backend.LongCall, 0)
			}
		}
		c.wantError(err, "share of --memory-limit")
		must(c.etcd(0).Delete(c.ctx, "a"))
	})
}
