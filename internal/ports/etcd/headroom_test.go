package etcd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
)

func TestHeadroomServesLocksAndElectionsAfterLeasedKeys(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1, func(c *server.Config) { c.DiskWatermark = 1 << 60 })
		e, ctx := c.etcd(0), c.ctx
		testkit.Eventually(t, "the disk is low", func() bool { return errorOf(e.Put(ctx, "data", "x")) != nil })
		lease := clientv3.WithLease(must(e.Grant(ctx, 600)).ID)
		var err error
		for i := 0; i < 200 && err == nil; i++ {
			_, err = e.Put(ctx, fmt.Sprint("events/", i), strings.Repeat("x", 4000), lease)
		}
		c.wantError(err, rpctypes.ErrNoSpace)
		for range 2 { // the second session succeeds the first
			s := must(concurrency.NewSession(e, concurrency.WithTTL(2)))
			must(0, concurrency.NewMutex(s, "lock").TryLock(ctx))
			must(0, concurrency.NewElection(s, "leader").Campaign(ctx, strings.Repeat("x", 4000)))
			s.Orphan()
			time.Sleep(6 * time.Second) // virtual; a clientv3 watch would stop that clock
		}
	})
}

func TestHeadroomServesGuardedPuts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1, func(c *server.Config) { c.DiskWatermark = 1 << 60 })
		e, ctx := c.etcd(0), c.ctx
		testkit.Eventually(t, "the disk is low", func() bool { return errorOf(e.Put(ctx, "data", "x")) != nil })
		s := must(concurrency.NewSession(e))
		defer s.Orphan()
		m := concurrency.NewMutex(s, "lock")
		must(0, m.TryLock(ctx))
		putIf := func(guard clientv3.Cmp, key, value string) error {
			return errorOf(e.Txn(ctx).If(guard).Then(clientv3.OpPut(key, value)).Commit())
		}
		must(0, putIf(m.IsOwner(), "count", "9"))
		must(0, putIf(clientv3.Compare(clientv3.Value("count"), "=", "9"), "count", "10"))
		c.wantError(putIf(clientv3.Compare(clientv3.CreateRevision("new"), "=", 0), "new", "x"), rpctypes.ErrNoSpace)
	})
}
