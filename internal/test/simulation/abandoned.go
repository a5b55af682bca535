package simulation

import (
	"context"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
)

const abandonedPath, abandonedKey = foreignPrefix + "abandoned", "abandoned"

// abandonWrites checks A1. It cuts off a server, lets writes of each protocol fail there, and writes
// newer values through the majority. Sessions outlast the partition, so their expiry hides nothing.
func (r *catchUpRun) abandonWrites() {
	if !r.setUp(func(ctx context.Context, c *client.Client) error {
		_, _, err := c.Create(ctx, abandonedPath, nil)
		return err
	}) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 4*healthyWithin)
	defer cancel()
	n, etcd := r.anyNode(), r.newEtcdClient()
	defer etcd.close()
	others := slices.DeleteFunc(r.members(), func(other *node) bool { return other == n })
	put := func(at *node, value string) bool {
		return etcd.call(ctx, at, &pb.PutRequest{Key: []byte(abandonedKey), Value: []byte(value)})
	}
	native, err := r.dialAt(ctx, n, 2*healthyWithin)
	if err != nil {
		r.fail("P12: a healthy server accepts no session: %v", err)
		return
	}
	zooKeeper, err := r.dialZooKeeper(r.newClientHost(), []string{r.zooKeeperAddr(n.slot)}, 2*healthyWithin, func() {})
	if err != nil {
		r.fail("ZooKeeper client: %v", err)
		return
	}
	r.eventually("a server accepts no writes", func(context.Context) bool {
		_, err := zooKeeper.Set(abandonedPath, nil, -1)
		return err == nil && put(n, "first")
	})

	heal := r.partition(bothWays(hosts(n), hosts(others...))...)
	time.Sleep(oneOf(r.rng, 0, 0, time.Second)) // the server may know its leader, or not
	var failing sync.WaitGroup
	failing.Go(func() { put(n, "old") })
	failing.Go(func() {
		brief, cancel := context.WithTimeout(ctx, callWithin/8)
		defer cancel()
		_, _ = native.Set(brief, abandonedPath, []byte("old")) // it cannot succeed
		native.Detach()
	})
	failing.Go(func() {
		_, _ = zooKeeper.Set(abandonedPath, []byte("old"), -1) // it cannot succeed
		zooKeeper.Close()
	})
	failing.Wait()
	r.eventually("the majority accepts no writes", func(context.Context) bool { return put(others[0], "new") })
	r.inSession(client.Config{Servers: []string{r.clientAddr(others[0].slot)}}, func(ctx context.Context, c *client.Client) error {
		_, err := c.Set(ctx, abandonedPath, []byte("new"))
		return err
	})
	time.Sleep(oneOf(r.rng, 0, time.Second, healthyWithin/2))
	heal()

	// A server's writes take effect in order, so this one follows whatever it has resent.
	r.eventually("a server accepts no writes after a partition", func(context.Context) bool {
		return etcd.call(ctx, n, &pb.PutRequest{Key: []byte(etcdKeys[0])})
	})
	for _, path := range []string{abandonedPath, nodepath.Join(etcdSpace.Keys, keyspace.Name(abandonedKey))} {
		if got := r.truth.st.Tree().Get(path); got != nil && string(got.Data()) == "old" {
			r.fail("A1: server %d has sent an abandoned write to %s again, over a newer one", n.id, path)
		}
	}
	r.count("writes abandoned in a partition")
}

// renewLate checks S9. The leader dies shortly before a lease's renewal, and the next one is late.
func (r *catchUpRun) renewLate() {
	const id, ttl = etcdLeaseIDs + 1<<31, 12 * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), 2*healthyWithin)
	defer cancel()
	etcd := r.newEtcdClient()
	defer etcd.close()
	if !r.settle() || !etcd.call(ctx, r.leader, &pb.LeaseGrantRequest{ID: id, TTL: int64(ttl.Seconds())}) {
		return
	}
	time.Sleep(ttl * 2 / 3)
	r.leader.kill()
	time.Sleep(ttl * 3 / 4)
	if r.truth.st.Tree().Get(etcdSpace.Lease(id)) == nil {
		r.fail("S9: a lease has expired within its TTL after an election")
	}
	r.settle()
	r.eventually("a lease outlives its restarted TTL", func(context.Context) bool {
		return r.truth.st.Tree().Get(etcdSpace.Lease(id)) == nil
	})
	r.count("lease outlasts an election")
}
