package main

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/nodecmd"
	"github.com/coxswain-io/coxswain/internal/clientside/batchdelete"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// fill creates nodes, many in a transaction.
func fill(t *testing.T, c *client.Client, paths []string) {
	t.Helper()
	for some := range slices.Chunk(paths, bulk.OpsPerBatch) {
		ops := make([]client.Op, len(some))
		for i, path := range some {
			ops[i] = client.CreateOp(path, nil)
		}
		if _, err := c.Multi(t.Context(), ops...); err != nil {
			t.Fatal(err)
		}
	}
}

// Lists may have several pages, and deleteall may delete more nodes than a batch.
func TestLargeTree(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	const nodes = 2500
	if _, _, err := c.Create(t.Context(), "/big", nil); err != nil {
		t.Fatal(err)
	}
	var creates sync.WaitGroup
	want := []string{"/big"}
	for i := range nodes {
		path := fmt.Sprintf("/big/%06d", i)
		want = append(want, path)
		creates.Go(func() {
			if _, _, err := c.Create(t.Context(), path, nil); err != nil {
				t.Error(err)
			}
		})
	}
	creates.Wait()
	if _, _, err := c.Create(t.Context(), "/big/000007/below", nil); err != nil {
		t.Fatal(err)
	}
	want = slices.Insert(want, 9, "/big/000007/below")
	status, stdout, stderr := cox(cluster, "", "ls", "-R", "/big")
	if got := strings.Fields(stdout); status != command.ExitDone || !slices.Equal(got, want) {
		t.Errorf("ls -R: exit status %d, %d lines, %s", status, len(got), stderr)
	}
	status, stdout, stderr = cox(cluster, "", "deleteall", "-b", "300", "/big")
	if status != command.ExitDone || stdout != fmt.Sprintf("Deleted /big (%d nodes)\n", nodes+2) {
		t.Errorf("deleteall: exit status %d, %q, %s", status, stdout, stderr)
	}
}

// A tree with too many nodes for one transaction is deleted in parts. This test is not parallel,
// because those parts need the CPU to finish within cox's timeout.
func TestDeleteallInParts(t *testing.T) {
	testkit.SkipSlow(t)
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	paths := []string{"/big", "/big/wide", "/big/deep"}
	for i := range 51_000 {
		paths = append(paths, fmt.Sprintf("/big/wide/%05d", i))
	}
	for i := range 20 {
		paths = append(paths, fmt.Sprintf("/big/deep/%d", i), fmt.Sprintf("/big/deep/%d/below", i))
	}
	fill(t, c, paths)
	status, _, stderr := cox(cluster, "", "deleteall", "--atomic", "/big")
	if status != command.ExitFailed || !strings.HasPrefix(stderr, "cox: too many: /big (") || !strings.Contains(stderr, "--atomic") {
		t.Errorf("--atomic: exit status %d, %q", status, stderr)
	}
	if n, err := c.Descendants(t.Context(), "/big"); err != nil || int(n) != len(paths)-1 {
		t.Fatalf("there are %d nodes, %v", n, err)
	}
	status, stdout, stderr := cox(cluster, "", "--json", "deleteall", "/big")
	if want := fmt.Sprintf(`{"path":"/big","deleted":%d,"atomic":false}`+"\n", len(paths)); status != command.ExitDone || stdout != want {
		t.Errorf("exit status %d, %q, %s", status, stdout, stderr)
	}
	if _, there, err := c.Exists(t.Context(), "/big"); there || err != nil {
		t.Errorf("/big is there: %v, %v", there, err)
	}
}

// Others may delete nodes and create children during a deletion in parts.
func TestDeleteallInPartsWithOthers(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	paths := []string{"/w"}
	for i := range 3_000 {
		paths = append(paths, fmt.Sprintf("/w/%04d", i))
	}
	fill(t, c, paths)
	other := cluster.Client(t)
	var meddling sync.WaitGroup
	meddling.Go(func() {
		for i := 0; i < 3_000; i += 50 {
			// Whether they come before the deletion or after it does not matter.
			_, _, _ = other.Create(t.Context(), fmt.Sprintf("/w/%04d/below", i), nil)
			_ = other.Delete(t.Context(), fmt.Sprintf("/w/%04d", i+1))
		}
	})
	var d *batchdelete.Deletion
	withCall(t, cluster, func(call *command.Call) error {
		d = nodecmd.NewDeletion(call, c, 100)
		return d.InBatches("/w")
	})
	meddling.Wait()
	if _, there, err := c.Exists(t.Context(), "/w"); there || err != nil {
		t.Errorf("/w is there: %v, %v", there, err)
	}
	if d.Deleted < 2_900 {
		t.Errorf("%d deleted", d.Deleted)
	}
}
