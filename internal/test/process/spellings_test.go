package process_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
)

// given is the place with a server that gets another list of members than the rest.
func given(members string, p process.Place) process.Place {
	p.Through = []string{"sh", "-c", `exec "$@" --members "$0"`, members}
	return p
}

// TestDifferentListsAreRefused: of five servers two still have the list of three. Each list has a majority without the other's, so
// nobody may begin.
func TestDifferentListsAreRefused(t *testing.T) {
	places, err := process.Loopback(5)
	if err != nil {
		t.Fatal(err)
	}
	old := "1=" + places[0].Raft + ",2=" + places[1].Raft + ",3=" + places[2].Raft
	places[0], places[1] = given(old, places[0]), given(old, places[1])
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cluster, err := process.StartAt(ctx, binaries.Path(t, "coxswain"), t.TempDir(), places)
	if err == nil {
		t.Fatal(errors.Join(errors.New("servers with different lists of members have begun"), cluster.Close()))
	}
	if text := err.Error(); !strings.Contains(text, "ended") || !strings.Contains(text, "different lists of members") {
		t.Errorf("not refused for its list: %v", err)
	}
}

// TestSpellingsOfOneAddress: an address may be written in several ways, at the first start and when a server is added.
func TestSpellingsOfOneAddress(t *testing.T) {
	places, err := process.Loopback(3)
	if err != nil {
		t.Fatal(err)
	}
	spelled := func(addr string) string { return strings.Replace(addr, "127.0.0.1", "localhost", 1) }
	places[1] = given("1="+spelled(places[0].Raft)+",2="+spelled(places[1].Raft)+",3="+spelled(places[2].Raft), places[1])
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cluster, err := process.StartAt(ctx, binaries.Path(t, "coxswain"), t.TempDir(), places)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := cluster.Close(); err != nil {
			t.Error(err)
		}
	}()
	c := dial(t, cluster.Addrs()...)
	if _, _, err := c.Create(ctx, "/node", nil); err != nil {
		t.Fatal(err)
	}
	fresh, err := cluster.Add()
	if err != nil {
		t.Fatal(err)
	}
	logSays(t, ctx, cluster, fresh, "members add 4=")
	change(t, "add", "4="+spelled(cluster.RaftAddr(fresh)), "--data-dir", cluster.DataDir(0))
	for i := range cluster.Len() {
		if err := cluster.WaitReady(ctx, i); err != nil {
			t.Fatal(err)
		}
	}
	// Each starts again with what it has recorded, and is sent what it has missed.
	for i := range cluster.Len() {
		if err := cluster.Kill(i); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Set(ctx, "/node", nil); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(cluster.Run(i), cluster.WaitReady(ctx, i)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := cluster.Agreed(ctx); err != nil {
		t.Fatal(err)
	}
	if err := c.Close(ctx); err != nil {
		t.Error(err)
	}
}
