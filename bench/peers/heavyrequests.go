package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/coxswain-io/coxswain/bench/load"
	"github.com/coxswain-io/coxswain/client"
)

// The heavy operations that clients cause. See [stall].

func prepareFanOut(ctx context.Context, s *scene) (func() error, error) {
	const nodes = 2000
	return s.deleteWatched(ctx, nodes, func(c load.Client) (func() error, error) {
		if c, ok := c.(*etcdClient); ok {
			return watchPrefix(ctx, c, nodes)
		}
		return watchSubtree(ctx, c.(nativeClient), nodes)
	})
}

func prepareOneShotFanOut(ctx context.Context, s *scene) (func() error, error) {
	const nodes = 200
	return s.deleteWatched(ctx, nodes, func(c load.Client) (func() error, error) {
		waits := make([]func() error, nodes)
		err := inParallel(nodes, func(i int) (err error) {
			waits[i], err = c.(load.OneShotWatcher).WatchOnce(ctx, bigChild(i))
			return err
		})
		return func() (err error) {
			for _, wait := range waits {
				err = errors.Join(err, wait())
			}
			return err
		}, err
	})
}

// deleteWatched creates nodes and watchers. The operation deletes the nodes and waits for all events.
func (s *scene) deleteWatched(ctx context.Context, nodes int, watch func(load.Client) (wait func() error, err error)) (func() error, error) {
	if err := s.fill(ctx, nodes); err != nil {
		return nil, err
	}
	watchers, err := s.dial(ctx, s.leader, s.size)
	if err != nil {
		return nil, err
	}
	var events errgroup.Group
	err = inParallel(s.size, func(i int) error {
		wait, err := watch(watchers[i])
		if err == nil {
			events.Go(wait)
		}
		return err
	})
	return func() error {
		if err := s.client.DeleteTree(ctx, bigPath); err != nil {
			return err
		}
		return events.Wait()
	}, err
}

func watchSubtree(ctx context.Context, c nativeClient, events int) (wait func() error, err error) {
	w, err := c.AddWatch(ctx, bigPath, client.Recursive())
	return func() error {
		for range events {
			if e, open := <-w.C(); !open || e.Type == client.EventGap {
				return errors.Join(errors.New("a watcher has missed events"), w.Err())
			}
		}
		return nil
	}, err
}

func watchPrefix(ctx context.Context, c *etcdClient, events int) (wait func() error, err error) {
	responses := c.Client.Watch(ctx, bigPath+"/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	if first := <-responses; !first.Created {
		return nil, errors.Join(errors.New("the watch was not created"), first.Err())
	}
	return func() error {
		for r := range responses {
			events -= len(r.Events)
			if events == 0 || r.Err() != nil {
				return r.Err()
			}
		}
		return errors.New("a watch has ended")
	}, nil
}

func prepareDelete(ctx context.Context, s *scene) (func() error, error) {
	return func() error { return s.client.DeleteTree(ctx, bigPath) }, s.fill(ctx, s.size)
}

func prepareCopy(ctx context.Context, s *scene) (func() error, error) {
	return func() error {
		_, err := s.client.(nativeClient).Multi(ctx, client.CopyTreeOp(bigPath, "/copy"))
		return err
	}, s.fill(ctx, s.size)
}

func prepareList(ctx context.Context, s *scene) (func() error, error) {
	return func() error { return s.wantChildren(ctx, s.size) }, s.fill(ctx, s.size)
}

func prepareRange(ctx context.Context, s *scene) (func() error, error) {
	return func() error {
		r, err := s.client.(*etcdClient).Client.Get(ctx, bigPath+"/", clientv3.WithPrefix())
		if err == nil && len(r.Kvs) != s.size {
			err = fmt.Errorf("the range has %d keys, want %d", len(r.Kvs), s.size)
		}
		return err
	}, s.fill(ctx, s.size)
}

func (s *scene) wantChildren(ctx context.Context, want int) error {
	n, err := s.client.List(ctx, bigPath)
	if err == nil && n != want {
		err = fmt.Errorf("%s has %d children, want %d", bigPath, n, want)
	}
	return err
}

func (s *scene) wantUnreadable(ctx context.Context, path string) error {
	if _, err := s.client.Get(ctx, path, load.Local); err == nil {
		return fmt.Errorf("%s still exists", path)
	}
	return nil
}

// prepareExpiry kills the only server that the sessions know.
func prepareExpiry(nodesEach int) func(context.Context, *scene) (func() error, error) {
	return func(ctx context.Context, s *scene) (func() error, error) {
		_, paths, err := s.register(ctx, nodesEach)
		return func() error {
			if err := s.Kill(s.follower); err != nil {
				return err
			}
			// Listing all nodes while they expire would be a second heavy operation.
			for _, path := range paths {
				if err := retry(ctx, pollEvery, func() error { return s.wantUnreadable(ctx, path) }); err != nil {
					return err
				}
			}
			return retry(ctx, time.Second, func() error { return s.wantChildren(ctx, 0) })
		}, err
	}
}

// prepareReconnect restarts that server, and waits until each session has used it again.
func prepareReconnect(ctx context.Context, s *scene) (func() error, error) {
	clients, _, err := s.register(ctx, 1)
	return func() error {
		if err := errors.Join(s.Kill(s.follower), s.Run(s.follower)); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, readyMax)
		defer cancel()
		err := inParallel(s.size, func(i int) error {
			return retry(ctx, pollEvery, func() error {
				_, err := clients[i].Get(ctx, bigPath, load.Local)
				return err
			})
		})
		return errors.Join(err, s.wantChildren(ctx, s.size))
	}, err
}

// register opens sessions on the follower, each with some ephemeral nodes. It also returns one node
// of each.
func (s *scene) register(ctx context.Context, nodesEach int) ([]load.Client, []string, error) {
	clients, err := s.dial(ctx, s.follower, s.size)
	if err != nil {
		return nil, nil, err
	}
	paths := make([]string, s.size)
	return clients, paths, inParallel(s.size*nodesEach, func(i int) error {
		path, err := clients[i%s.size].CreateEphemeral(ctx, bigPath+"/session-", nil)
		if i < s.size {
			paths[i] = path
		}
		return err
	})
}
