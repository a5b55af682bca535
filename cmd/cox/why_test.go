package main

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// why reports sessions that wait for each other.
func TestWhyReportsDeadlocks(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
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
		"DEADLOCK: 2 sessions wait for each other:\n",
		clients[0].Session().ID.String(), "/locks/a: a lock, held, 1 waiting\n",
	} {
		if status != command.ExitDone || !strings.Contains(stdout, want) {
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
