package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/checker/workload"
	"github.com/coxswain-io/coxswain/recipes"
)

// root differs between programs that share a cluster.
var root = fmt.Sprint("/upgrade-", os.Getpid())

// user is a client that must not notice an upgrade. It writes to a node and checks each
// response. Its session, lock, ephemeral node and watch live as long as the program.
type user struct {
	c         *client.Client
	session   client.SessionID
	node      string // that it writes to
	changes   *client.PersistentWatch
	ephemeral string
	version   int64       // of node, after the last acknowledged write
	created   client.Zxid // of ephemeral
	lock      *recipes.Hold
}

func (u *user) begin(ctx context.Context, lock string) error {
	_, _, err := u.c.Create(ctx, u.node, nil, client.Parents())
	if err != nil {
		return err
	}
	if u.changes, err = u.c.AddWatch(ctx, u.node); err != nil {
		return err
	}
	_, stat, err := u.c.Create(ctx, u.ephemeral, nil, client.Ephemeral())
	if err != nil {
		return err
	}
	u.created = stat.Czxid
	u.lock, err = recipes.NewLock(u.c, lock).Acquire(ctx)
	return err
}

// receive fails unless the next event is that of the write that returned stat.
func (u *user) receive(ctx context.Context, stat client.Stat) error {
	u.version++ // also across calls of startUsers
	if stat.Version != u.version {
		return fmt.Errorf("write %d made version %d", u.version, stat.Version)
	}
	select {
	case e, open := <-u.changes.C():
		if !open {
			return fmt.Errorf("the watch of %s has ended: %w", u.node, u.changes.Err())
		}
		if e.Type != client.EventDataChanged || e.Zxid != stat.Mzxid {
			return fmt.Errorf("event %v at %v after the write at %v of %s", e.Type, e.Zxid, stat.Mzxid, u.node)
		}
	case <-ctx.Done():
		return fmt.Errorf("no event for version %d of %s: %w", stat.Version, u.node, ctx.Err())
	}
	return nil
}

// keeps fails if the session, its ephemeral node or its lock are not the same as at the beginning.
func (u *user) keeps(ctx context.Context) error {
	if id := u.c.Session().ID; id != u.session {
		return fmt.Errorf("session %v was followed by %v", u.session, id)
	}
	if err := u.lock.Err(); err != nil {
		return fmt.Errorf("the lock %s was lost: %w", u.lock.Path(), err)
	}
	stat, exists, err := u.c.Exists(ctx, u.ephemeral)
	if err == nil && (!exists || stat.Czxid != u.created) {
		err = fmt.Errorf("the ephemeral node %s was deleted", u.ephemeral)
	}
	return err
}

func (l *load) connectUsers(ctx context.Context, n int) (string, error) {
	for i := range n {
		c, err := client.Dial(ctx, client.Config{Servers: l.servers, Name: fmt.Sprint("user ", i)})
		if err != nil {
			return "", err
		}
		u := &user{c: c, session: c.Session().ID, node: fmt.Sprint(root, "/node-", i), ephemeral: fmt.Sprint(root, "/session-", i)}
		if err := u.begin(ctx, fmt.Sprint(root, "/lock-", i)); err != nil {
			return "", err
		}
		l.users = append(l.users, u)
	}
	return "", nil
}

func (l *load) startUsers(ctx context.Context) (string, error) {
	var clients []*client.Client
	for _, u := range l.users {
		clients = append(clients, u.c)
	}
	l.userWrites = &workload.Writers{
		Every:   time.Duration(l.pace.Load()),
		Written: func(ctx context.Context, i int, stat client.Stat) error { return l.users[i].receive(ctx, stat) },
	}
	return "", l.userWrites.Start(ctx, root+"/node-", clients)
}

func (l *load) stopUsers(ctx context.Context) (string, error) {
	err := l.userWrites.Stop()
	for _, u := range l.users {
		// The servers may have changed too quickly for a paced write, so make at least one.
		stat, writeErr := u.c.Set(ctx, u.node, nil)
		if writeErr == nil {
			writeErr = u.receive(ctx, stat)
		}
		err = errors.Join(err, writeErr, u.keeps(ctx))
	}
	sample := l.userWrites.Take()
	return fmt.Sprintf("%d writes, no error, %d locks kept; a client waited at most %d ms for a write, its event and a read",
		sample.Written, len(l.users), slices.Max(append(sample.Latencies, 0)).Milliseconds()), err
}

func (l *load) closeUsers(ctx context.Context) (_ string, err error) {
	for _, u := range l.users {
		err = errors.Join(err, u.c.Close(ctx))
	}
	return "", err
}
