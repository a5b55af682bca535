package process_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
)

// One cluster goes through one accident after the other while clients write: each start has another host name, as in containers, a server
// moves, a disk is lost, and at last two of three servers. What was acknowledged stays.
func TestNothingIsLostInOneAccidentAfterTheOther(t *testing.T) {
	if !enterNamespace(t) {
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	port, starts := 7000, 0
	// at returns a place with a host name of its own. The addresses of a server that does not move are given.
	at := func(client, raft string) process.Place {
		port, starts = port+1, starts+1
		return process.Place{Client: client, Raft: raft, Admin: fmt.Sprintf("127.0.0.1:%d", port), Through: []string{
			"unshare", "--uts", "sh", "-c", `echo "$0" >/proc/sys/kernel/hostname && exec "$@"`, fmt.Sprintf("container-%d", starts)}}
	}
	cluster, err := process.StartAt(ctx, binaries.Path(t, "coxswain"), t.TempDir(), []process.Place{
		at("127.0.0.1:6001", "a.example:6101"), at("127.0.0.1:6002", "b.example:6102"), at("127.0.0.1:6003", "c.example:6103"),
	}, "--insecure-raft")
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	c := dial(t, cluster.Addrs()...)
	w := writers(t, ctx, c, cluster, 8)
	goesOn := func(after string) {
		t.Helper()
		acknowledged(t, ctx, w, w.Acknowledged()+500)
		pause, n := w.Gap()
		t.Logf("%s: %d writes acknowledged so far, longest pause %d ms", after, n, pause.Milliseconds())
	}
	runs := func(i int, raft string) {
		t.Helper()
		cluster.Move(i, at(cluster.Addrs()[i], raft))
		if err := errors.Join(cluster.Run(i), cluster.WaitReady(ctx, i)); err != nil {
			t.Fatal(err)
		}
	}
	do := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	join := func(id int, through string) int {
		t.Helper()
		i, err := cluster.Add()
		do(err)
		logSays(t, ctx, cluster, i, "members add")
		change(t, "add", fmt.Sprintf("%d=%s", id, cluster.RaftAddr(i)), "--data-dir", through)
		do(cluster.WaitReady(ctx, i))
		return i
	}

	for i := range 3 {
		do(cluster.Stop(i))
		runs(i, cluster.RaftAddr(i))
		do(cluster.Kill(i))
		runs(i, cluster.RaftAddr(i))
	}
	goesOn("each server was stopped and killed, and has a new host name")

	do(cluster.Stop(1))
	change(t, "update", "2", "d.example:6104", "--data-dir", cluster.DataDir(0))
	runs(1, "d.example:6104")
	goesOn("server 2 has moved")

	do(errors.Join(cluster.Kill(2), os.RemoveAll(cluster.DataDir(2)), cluster.Run(2)))
	if code, err := cluster.Ended(ctx, 2); err != nil || code != 1 {
		t.Fatalf("server 3 without its data ended with status %d: %v", code, err)
	}
	change(t, "remove", "3", "--data-dir", cluster.DataDir(0))
	fourth := join(4, cluster.DataDir(0))
	do(cluster.Stop(fourth))
	runs(fourth, cluster.RaftAddr(fourth))
	goesOn("server 4 has replaced server 3, whose disk was lost")

	// What only the lost servers had would be lost with them.
	do(w.Stop(ctx))
	before := written(t, ctx, c)
	_, err = cluster.Agreed(ctx)
	do(err)
	do(errors.Join(cluster.Kill(0), cluster.Kill(1), cluster.Kill(fourth), os.RemoveAll(cluster.DataDir(0)), os.RemoveAll(cluster.DataDir(fourth))))
	_, err = coxswain(t, "members", "recover", "--data-dir", cluster.DataDir(1), "--yes", "--sequence-gap", "0")
	do(err)
	runs(1, cluster.RaftAddr(1))
	c = dial(t, cluster.Addrs()[1])
	if after := written(t, ctx, c); !maps.Equal(before, after) {
		t.Errorf("server 2 alone has\n%v\nand the cluster had\n%v", after, before)
	}
	w, err = process.StartWriters(ctx, cluster.Addrs()[1:2], "/load", 8)
	do(err)
	join(5, cluster.DataDir(1))
	join(6, cluster.DataDir(1))
	goesOn("servers 1 and 4 were lost for good, and servers 5 and 6 have joined server 2")
	do(w.Stop(ctx))
	_, err = cluster.Agreed(ctx)
	do(err)
}

// written returns what the writers have written: the stat and the data of the parent of each.
func written(t *testing.T, ctx context.Context, c *client.Client) map[string]string {
	t.Helper()
	found := map[string]string{}
	for child, err := range c.ChildrenSeq(ctx, "/load", client.WithStats(), client.WithData()) {
		if err != nil {
			t.Fatal(err)
		}
		found[child.Name] = fmt.Sprintf("%s %+v", child.Data, child.Stat)
	}
	return found
}
