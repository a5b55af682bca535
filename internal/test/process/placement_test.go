package process_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

func TestPreferredLeaderReturnsAfterRestart(t *testing.T) {
	if testing.Short() {
		t.Skip("each transfer waits until its target has been stable for 5 s")
	}
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	cluster, err := process.Start(ctx, binaries.Path(t, "coxswain"), t.TempDir(), 3, "--preferred-leaders", "3,2")
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	awaitLeader := func(want int, err error) {
		t.Helper()
		require(t, err)
		testkit.Until(ctx, t, fmt.Sprintf("server %d to lead", want+1), func() bool {
			got, err := cluster.Leader(ctx)
			return err == nil && got == want
		})
	}
	awaitLeader(1, cluster.Kill(2))
	awaitLeader(2, cluster.Run(2))
}
