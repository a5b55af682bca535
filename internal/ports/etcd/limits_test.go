package etcd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
)

func TestLargestValueWorksOverNativeProtocol(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		e, native, ctx := c.etcd(0), c.Client(t), c.ctx
		const path = "/etcd/keys/k"
		value := strings.Repeat("x", requestBytesMax-16)
		must(e.Put(ctx, "k", value))
		data := must(native.Get(ctx, path)).Data
		must(native.Multi(ctx, client.SetOp(path, data), client.CopyTreeOp(path, path+"2")))
		if got := must(native.Multi(ctx, client.GetOp(path+"2")))[0].Data; string(got) != value {
			t.Errorf("the copy has %d bytes, want %d", len(got), len(value))
		}
		for _, op := range []client.Op{client.SetOp("/etcd", data), client.CopyTreeOp("/etcd", "/old"), client.MoveTreeOp(path, "/old")} {
			c.wantError(errorOf(native.Multi(ctx, op)), client.ErrTooLarge)
		}
	})
}

func TestTransactionLimitIsASetting(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const limit = 1000
		c := start(t, 1, func(c *server.Config) { c.EtcdTxnOpsMax = limit })
		var puts []clientv3.Op
		for i := range limit + 1 {
			puts = append(puts, clientv3.OpPut(fmt.Sprint(i), ""))
		}
		e := c.etcd(0)
		c.wantError(errorOf(e.Txn(c.ctx).Then(puts...).Commit()), rpctypes.ErrTooManyOps)
		must(e.Txn(c.ctx).Then(puts[:limit]...).Commit())

		nested := puts[0]
		for range kv.DepthMax {
			nested = clientv3.OpTxn(nil, []clientv3.Op{nested}, nil)
		}
		must(e.Do(c.ctx, nested))
		c.wantError(errorOf(e.Txn(c.ctx).Then(nested).Commit()), rpctypes.ErrTooManyOps)
	})
}

func TestHistoryLimitsAreSettings(t *testing.T) {
	for name, limit := range map[string]func(*server.Config){
		"size": func(c *server.Config) { c.HistorySize = 4 << 10 },
		"age":  func(c *server.Config) { c.HistoryAge = time.Second },
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := start(t, 1, limit)
				e, value := c.etcd(0), strings.Repeat("x", 3<<10)
				first := clientv3.WithRev(must(e.Put(c.ctx, "k", value)).Header.Revision)
				must(e.Put(c.ctx, "k", value))
				must(e.Get(c.ctx, "k", first))
				time.Sleep(2 * time.Second) // virtual time
				must(e.Put(c.ctx, "k", value))
				c.wantError(errorOf(e.Get(c.ctx, "k", first)), rpctypes.ErrCompacted)
			})
		})
	}
}
