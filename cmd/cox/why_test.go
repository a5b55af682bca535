package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/etcd/keyspace"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// why reports sessions that wait for each other.
func TestWhyReportsDeadlocks(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1, servertest.WithNewestLevel())
	ctx, cancel := context.WithCancel(t.Context())
	waited := make(chan error, 2)
	clients := []*client.Client{cluster.Client(t), cluster.Client(t)}
	paths := []string{"/locks/a", "/locks/b"}
	for i, c := range clients {
		if _, err := recipes.NewLock(c, paths[i]).Acquire(ctx); err != nil {
			t.Fatal(err)
		}
	}
	for i, c := range clients {
		go func() {
			_, err := recipes.NewLock(c, paths[1-i]).Acquire(ctx)
			waited <- err
		}()
		inLine(t, c, paths[1-i], 2)
	}
	status, stdout, stderr := cox(cluster, "", "why", "-r", "/")
	for _, want := range []string{
		"DEADLOCK, unless a session does several things at a time: 2 sessions wait for each other:\n",
		clients[0].Session().ID.String(), "/locks/a: a lock, held, 1 waiting\n",
	} {
		if status != exitDone || !strings.Contains(stdout, want) {
			t.Errorf("exit status %d, %s, %s: no %s", status, stdout, stderr, want)
		}
	}
	_, stdout, _ = cox(cluster, "", "--json", "why", "/locks/a", "/locks/b")
	if !strings.Contains(stdout, `{"circle":[{"path":"/locks/b/lock-0000000001"`) {
		t.Errorf("no circle in %s", stdout)
	}
	cancel()
	for range clients {
		if err := <-waited; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	}
}

func TestWhyFindsEtcdLockByName(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1, servertest.WithNewestLevel())
	c := cluster.Client(t)
	for _, name := range []string{"m", "/app/m"} {
		key := fmt.Sprintf("%s/%x", name, uint64(c.Session().ID)) // the session stands in for a lease
		if _, _, err := c.Create(t.Context(), "/etcd/keys/"+keyspace.Name(key), nil, client.Parents(), client.Ephemeral()); err != nil {
			t.Fatal(err)
		}
		if _, stdout, stderr := cox(cluster, "", "why", name); !strings.Contains(stdout, "a lock, held") {
			t.Errorf("why %s: %s%s", name, stdout, stderr)
		}
	}
}
