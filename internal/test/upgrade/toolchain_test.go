package upgrade_test

import (
	"context"
	"debug/buildinfo"
	"errors"
	"flag"
	"fmt"
	goversion "go/version"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/contract"
	"github.com/coxswain-io/coxswain/internal/test/process"
)

var toolchain = flag.String("upgrade.toolchain", "", "GOTOOLCHAIN of the servers to mix with those built by this Go")

// TestToolchainsAgree runs the mixed-protocol workload on servers built by two Go versions. In each
// round one server restarts with the other build, and so reads what the first has stored.
func TestToolchainsAgree(t *testing.T) {
	if *toolchain == "" {
		t.Skip("needs -upgrade.toolchain; run make suite NAME=toolchains")
	}
	own := today(t)
	t.Setenv("GOTOOLCHAIN", *toolchain)
	builds := []string{filepath.Join(own, "coxswain"), filepath.Join(today(t), "coxswain")}
	versions := []string{builtBy(t, builds[0]), builtBy(t, builds[1])}
	if goversion.Lang(versions[0]) == goversion.Lang(versions[1]) {
		t.Fatalf("%v are the same Go release; set TOOLCHAIN to another", versions)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	dir := t.TempDir()
	places, err := process.Loopback(3)
	check(t, err)
	deployment, err := contract.NewDeployment(filepath.Join(own, "cox"), dir, places)
	check(t, err)
	cluster, err := process.StartAt(ctx, builds[0], dir, places)
	check(t, err)
	defer func() { check(t, cluster.Close()) }()
	check(t, deployment.Secure(ctx, cluster))
	operator, err := deployment.DialAdministrator(ctx, client.Config{Renew: true})
	check(t, err)
	defer func() { check(t, operator.Close(ctx)) }()

	// After each step the cluster contains both builds.
	for round, step := range []struct{ server, build int }{{0, 1}, {1, 1}, {0, 0}, {2, 1}, {1, 0}} {
		healed := make(chan struct{})
		var running sync.WaitGroup
		var result *contract.Result
		var workloadErr error
		running.Go(func() {
			result, workloadErr = contract.Workload{Deployment: deployment, Operator: operator, Seed: uint64(round + 1), Healed: healed}.Run(ctx)
		})
		cluster.Use(step.server, builds[step.build])
		err := errors.Join(cluster.Stop(step.server), cluster.Run(step.server), cluster.WaitReady(ctx, step.server))
		close(healed)
		running.Wait()
		check(t, errors.Join(err, workloadErr))
		for _, violation := range result.Violations {
			t.Error(violation)
		}
		storeQuotedErrors(ctx, t, operator, round)

		status, err := cluster.Agreed(ctx)
		check(t, err)
		for i := range cluster.Len() {
			if !cluster.Running(i) { // a replica stops when it diverges, and Agreed then ignores it
				t.Fatalf("server %d has stopped: %s", i+1, cluster.LogTail(i))
			}
		}
		t.Logf("server %d now built by %s: all have digest %s at zxid %v", step.server+1, versions[step.build], status.Digest, status.Zxid)
	}
}

// storeQuotedErrors makes Apply quote a character that only newer Unicode tables contain. The
// idempotency keys keep the replies in the replicated state.
func storeQuotedErrors(ctx context.Context, t *testing.T, c *client.Client, round int) {
	t.Helper()
	const recent, escaped = "\u2ffc", `\u2ffc`
	root := fmt.Sprint("/", recent, round)
	_, _, err := c.Create(ctx, root, nil)
	check(t, err)
	check(t, admin.ChangeQuota(ctx, c, root, func(q *access.Quota) { q.Bytes.Hard = 1 }))
	for name, op := range map[string]client.Op{
		"acl":   client.CreateOp(root+"/a", nil, client.WithACL(access.List{{Perms: access.All, ID: access.ID{Scheme: access.User, Name: recent}}})),
		"quota": client.CreateOp(root+"/b", make([]byte, 100_000)),
	} {
		_, err := c.Multi(client.WithIdempotencyKey(ctx, fmt.Sprint(name, round)), op)
		if failure, ok := errors.AsType[*client.Error](err); !ok || !strings.Contains(failure.Detail, escaped) {
			t.Errorf("%s: got %v, want a detail with %s", name, err, escaped)
		}
	}
}

func builtBy(t *testing.T, program string) string {
	t.Helper()
	info, err := buildinfo.ReadFile(program)
	check(t, err)
	return info.GoVersion
}
