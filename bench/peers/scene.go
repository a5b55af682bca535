package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
	"golang.org/x/sync/errgroup"

	"github.com/coxswain-io/coxswain/bench/load"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

// bigPath is the parent of the nodes that heavy operations work on.
const bigPath = "/big"

// scene is the cluster and the clients of one heavy operation.
type scene struct {
	load.Cluster
	size             int
	leader, follower int
	client           load.Client // on the leader

	clients []load.Client // all, for close
	cleanUp []func()
}

// nativeClient is the part of our client that [load.Client] does not have.
type nativeClient interface {
	Multi(context.Context, ...client.Op) ([]client.Result, error)
	AddWatch(context.Context, string, ...client.WatchOption) (*client.PersistentWatch, error)
}

func openScene(ctx context.Context, cluster load.Cluster, size int) (*scene, error) {
	leader, err := cluster.Leader(ctx)
	if err != nil {
		return nil, err
	}
	s := &scene{Cluster: cluster, size: size, leader: leader, follower: (leader + 1) % cluster.Len()}
	clients, err := s.dial(ctx, leader, 1)
	if err != nil {
		return nil, err
	}
	s.client = clients[0]
	if err := s.client.Create(ctx, bigPath, nil); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// close does not wait long for sessions to end, because their server may be down.
func (s *scene) close() {
	ctx, cancel := context.WithTimeout(context.Background(), askMax)
	defer cancel()
	var closing sync.WaitGroup
	for _, c := range s.clients {
		if c != nil {
			closing.Go(func() { _ = c.Close(ctx) })
		}
	}
	closing.Wait()
	for _, f := range s.cleanUp {
		f()
	}
}

// dial opens n clients that know only one server.
func (s *scene) dial(ctx context.Context, server, n int) ([]load.Client, error) {
	clients := make([]load.Client, n)
	err := inParallel(n, func(i int) (err error) {
		clients[i], err = s.DialAt(ctx, server)
		return err
	})
	s.clients = append(s.clients, clients...)
	return clients, err
}

func bigChild(i int) string { return fmt.Sprintf("%s/node-%07d", bigPath, i) }

// fill creates n children of bigPath.
func (s *scene) fill(ctx context.Context, n int) error {
	const perTransaction = 125 // etcd allows 128
	paths := make([]string, n)
	for i := range paths {
		paths[i] = bigChild(i)
	}
	batches := slices.Collect(slices.Chunk(paths, perTransaction))
	return inParallel(len(batches), func(i int) error { return createAll(ctx, s.client, batches[i]) })
}

// createAll creates nodes in one transaction.
func createAll(ctx context.Context, c load.Client, paths []string) (err error) {
	data := make([]byte, valueBytes)
	switch c := c.(type) {
	case nativeClient:
		var ops []client.Op
		for _, path := range paths {
			ops = append(ops, client.CreateOp(path, data))
		}
		_, err = c.Multi(ctx, ops...)
	case *zkClient:
		var ops []any
		for _, path := range paths {
			ops = append(ops, &zk.CreateRequest{Path: path, Data: data, Acl: zk.WorldACL(zk.PermAll)})
		}
		_, err = c.conn.Multi(ops...)
	case *etcdClient:
		err = c.SetAll(ctx, paths, data)
	}
	return err
}

// inParallel calls do for each number below n, and returns the first error.
func inParallel(n int, do func(i int) error) error {
	var calls errgroup.Group
	calls.SetLimit(32)
	for i := range n {
		calls.Go(func() error { return do(i) })
	}
	return calls.Wait()
}

// retry calls f at the given interval until it succeeds or ctx is done.
func retry(ctx context.Context, every time.Duration, f func() error) error {
	for {
		err := f()
		if err == nil || sleep.For(ctx, every) != nil {
			return err
		}
	}
}
