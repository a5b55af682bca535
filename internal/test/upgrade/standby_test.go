package upgrade_test

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

// TestRaiseBesideStandby raises a source to the newest level while its standby stays at the floor.
// The mirror must copy everything, and a switch-over and a promotion must work.
func TestRaiseBesideStandby(t *testing.T) {
	programs := map[string]string{"release": releases.Binaries(t, releases.Latest), "today": today(t)}
	for _, standby := range []string{"release", "today"} {
		for _, mirror := range []string{"release", "today"} {
			t.Run(fmt.Sprintf("standby=%s,mirror=%s", standby, mirror), func(t *testing.T) {
				raiseBesideStandby(t, filepath.Join(programs["today"], "coxswain"),
					filepath.Join(programs[standby], "coxswain"), filepath.Join(programs[mirror], "cox"))
			})
		}
	}
}

// awaitMirrored waits until the standby is current and has the same nodes below root as its source,
// and returns their number.
func awaitMirrored(ctx context.Context, t *testing.T, cox string, source, standby *process.Cluster, root string) int {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	export := func(cluster *process.Cluster) (nodes []byte, complete bool) {
		nodes, err := coxCommand(ctx, cox, cluster, "export", root).Output()
		// The last line has the cluster's own zxid.
		nodes, _, _ = bytes.Cut(nodes, []byte(`{"end":`))
		return nodes, err == nil
	}
	var want, got []byte
	err := testkit.Wait(ctx, func() bool {
		sourceNodes, sourceComplete := export(source)
		standbyNodes, standbyComplete := export(standby)
		if !sourceComplete || !standbyComplete {
			return false
		}
		want, got = sourceNodes, standbyNodes
		return slices.Equal(got, want) && coxCommand(ctx, cox, standby, "mirror", "status", "--max-lag", "1m").Run() == nil
	})
	if err != nil {
		t.Fatalf("the standby has, below %s,\n%s\nwant\n%s", root, got, want)
	}
	return bytes.Count(got, []byte("\n")) - 1
}

func raiseBesideStandby(t *testing.T, sourceServer, standbyServer, coxProgram string) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	source, standby := startAtLevel(ctx, t, releases.Latest, 1, floorLevel), startAtLevel(ctx, t, releases.Latest, 1, floorLevel)
	check(t, replace(ctx, source, 0, sourceServer))
	check(t, replace(ctx, standby, 0, standbyServer))
	command := func(cluster *process.Cluster, args ...string) *exec.Cmd {
		return coxCommand(ctx, coxProgram, cluster, args...)
	}
	cox := func(cluster *process.Cluster, args ...string) string {
		t.Helper()
		return run(t, "", coxProgram, command(cluster, args...).Args[1:]...)
	}
	dial := func(cluster *process.Cluster) *client.Client {
		c, err := client.Dial(ctx, client.Config{Servers: cluster.Addrs(), SessionTimeout: time.Minute})
		check(t, err)
		t.Cleanup(c.Detach)
		return c
	}
	// mirrored writes to from, and waits until to has the same nodes.
	mirrored := func(from, to *process.Cluster, step string) {
		t.Helper()
		writeEveryKind(ctx, t, dial(from), "/app/"+step)
		t.Logf("%s: the standby has all %d nodes", step, awaitMirrored(ctx, t, coxProgram, from, to, "/app"))
	}
	from := []string{"/app", "--from", source.Addrs()[0]}

	cox(source, "create", "/app")
	mirror := command(standby, append([]string{"mirror", "run", "--both-ways"}, from...)...)
	mirror.Stderr = t.Output()
	check(t, mirror.Start())
	t.Cleanup(func() { _ = mirror.Wait() }) // it was killed
	mirrored(source, standby, "before-raise")
	check(t, raise(ctx, source, sourceServer))
	checkLevel(ctx, t, source, newestLevel)
	mirrored(source, standby, "after-raise")

	cox(standby, append([]string{"mirror", "switch"}, from...)...)
	checkWritten(ctx, t, dial(standby), "/app/before-raise")
	mirrored(standby, source, "after-switch")
	cox(standby, append([]string{"mirror", "switch", "--undo"}, from...)...)
	mirrored(source, standby, "after-undo")

	check(t, source.Kill(0))
	// The status is 1, because the source cannot be made read-only.
	out, _ := command(standby, append([]string{"mirror", "promote"}, from...)...).CombinedOutput()
	if !strings.Contains(string(out), "this cluster is promoted") {
		t.Fatalf("mirror promote: %s", out)
	}
	for _, step := range []string{"after-raise", "after-switch", "after-undo"} {
		checkWritten(ctx, t, dial(standby), "/app/"+step)
	}
	checkLevel(ctx, t, standby, floorLevel)
}

// increment adds 1 to a counter below root, with an idempotency key.
func increment(ctx context.Context, c *client.Client, root string) error {
	_, err := c.Multi(client.WithIdempotencyKey(ctx, root), client.IncrOp(root+"/counter", 1, client.OrCreate()))
	return err
}

// writeEveryKind writes nodes of each kind, jobs, a used-up rate limiter and idempotency keys.
func writeEveryKind(ctx context.Context, t *testing.T, c *client.Client, root string) {
	t.Helper()
	_, err := c.Multi(ctx,
		client.CreateOp(root, []byte{0xff, 0}),
		client.CreateOp(root+"/number-", nil, client.Sequential()),
		client.CreateOp(root+"/ttl", nil, client.TTL(time.Hour)),
		client.CreateOp(root+"/container/child", nil, client.ContainerParents()))
	check(t, err)
	queue := recipes.NewQueue(c, root+"/queue")
	_, err = queue.Put(ctx, []byte("ready"))
	check(t, err)
	_, err = queue.PutAfter(ctx, time.Hour, []byte("delayed"))
	check(t, err)
	check(t, recipes.NewRateLimiter(c, root+"/limiter", 0.001, 1).Wait(ctx, 1))
	if _, err := c.Multi(client.WithIdempotencyKey(ctx, root+"/failed"), client.CreateOp(root, nil)); err == nil {
		t.Fatalf("%s was created twice", root)
	}
	check(t, increment(ctx, c, root))
}

// checkWritten checks the effects of writeEveryKind that an export does not show.
func checkWritten(ctx context.Context, t *testing.T, c *client.Client, root string) {
	t.Helper()
	_ = increment(ctx, c, root) // a standby has the key, but may lack its result
	node, err := c.Get(ctx, root+"/counter")
	if check(t, err); string(node.Data) != "1" {
		t.Errorf("%s/counter is %s after a retry, want 1", root, node.Data)
	}
	checkReadyJob(ctx, t, c, root)
}

func checkReadyJob(ctx context.Context, t *testing.T, c *client.Client, root string) {
	t.Helper()
	job, err := recipes.NewQueue(c, root+"/queue").TryTake(ctx)
	if check(t, err); string(job.Data()) != "ready" {
		t.Errorf("%s/queue delivered %q", root, job.Data())
	}
	_, err = job.Ack(ctx)
	check(t, err)
}
