package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/workload"
	"github.com/coxswain-io/coxswain/recipes"
)

const nodePrefix = "/upgrade/node-"

// user is a client that must not notice an upgrade. It writes to a node and checks each answer. Its session, lock, ephemeral node
// and watch live as long as the test.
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

// connect returns n users. They are closed when the test ends.
func connect(ctx context.Context, t *testing.T, servers []string, n int) []*user {
	t.Helper()
	users := make([]*user, n)
	for i := range users {
		c, err := client.Dial(ctx, client.Config{Servers: servers, Name: fmt.Sprintf("user %d", i)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := c.Close(context.WithoutCancel(ctx)); err != nil {
				t.Error(err)
			}
		})
		u := &user{c: c, session: c.Session().ID, node: fmt.Sprint(nodePrefix, i), ephemeral: fmt.Sprintf("/upgrade/session-%d", i)}
		if err := u.begin(ctx, i); err != nil {
			t.Fatal(err)
		}
		users[i] = u
	}
	return users
}

func (u *user) begin(ctx context.Context, i int) error {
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
	u.lock, err = recipes.NewLock(u.c, fmt.Sprintf("/upgrade/lock-%d", i)).Acquire(ctx)
	return err
}

// receive fails unless the next event is that of the write that returned stat.
func (u *user) receive(ctx context.Context, stat client.Stat) error {
	if u.version++; stat.Version != u.version { // also across calls of during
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

// during lets all users work while change runs, and checks afterwards what they have. It logs their longest pause.
func during(ctx context.Context, t *testing.T, name string, users []*user, change func()) {
	t.Helper()
	var clients []*client.Client
	for _, u := range users {
		clients = append(clients, u.c)
	}
	w := &workload.Writers{
		Every:   5 * time.Millisecond, // an unpaced load would starve the servers that restart
		Written: func(ctx context.Context, i int, stat client.Stat) error { return users[i].receive(ctx, stat) },
	}
	if err := w.Start(ctx, nodePrefix, clients); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	defer w.Stop() // if change ends the test
	change()
	err := w.Stop()
	for _, u := range users {
		err = errors.Join(err, u.keeps(ctx))
	}
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	sample := w.Take()
	t.Logf("%s: %d writes, no error; a client waited at most %d ms for a write, its event and a read",
		name, sample.Written, slices.Max(append(sample.Latencies, 0)).Milliseconds())
}
