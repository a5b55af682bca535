package upgrade_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// restartADayLater restarts server i as if it had been upgraded 25 hours ago.
func restartADayLater(ctx context.Context, t *testing.T, cluster *process.Cluster, i int) {
	t.Helper()
	check(t, cluster.Stop(i))
	file := filepath.Join(cluster.DataDir(i), "raise.json")
	text, err := os.ReadFile(file)
	check(t, err)
	var record map[string]any
	check(t, json.Unmarshal(text, &record))
	record["upgraded"] = time.Now().Add(-25 * time.Hour)
	text, err = json.Marshal(record)
	check(t, errors.Join(err, os.WriteFile(file, text, 0o600), cluster.Run(i), cluster.WaitReady(ctx, i)))
}

// awaitStatus waits until the output of cox status contains words.
func awaitStatus(ctx context.Context, t *testing.T, cox string, cluster *process.Cluster, words string) {
	t.Helper()
	testkit.Until(ctx, t, "cox status to say "+words, func() bool {
		// It exits with status 1 while a restarted server is catching up.
		out, _ := coxCommand(ctx, cox, cluster, "status").Output()
		return strings.Contains(string(out), words)
	})
}

func TestLevelRisesByItselfUnlessHeld(t *testing.T) {
	old, programs := releasedServer(t, releases.Latest), today(t)
	current, cox := filepath.Join(programs, "coxswain"), filepath.Join(programs, "cox")
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()

	held := startAtLevel(ctx, t, releases.Latest, 1, floorLevel)
	check(t, replace(ctx, held, 0, current))
	run(t, "", current, "members", "level", "hold", "--data-dir", held.DataDir(0))
	check(t, errors.Join(replace(ctx, held, 0, old), replace(ctx, held, 0, current)))
	restartADayLater(ctx, t, held, 0)

	cluster := startAtLevel(ctx, t, releases.Latest, 3, floorLevel)
	for i := range cluster.Len() - 1 {
		check(t, replace(ctx, cluster, i, current))
		restartADayLater(ctx, t, cluster, i)
	}
	awaitStatus(ctx, t, cox, cluster, "server 3 has not been upgraded")
	check(t, replace(ctx, cluster, 2, current))
	awaitStatus(ctx, t, cox, cluster, fmt.Sprintf("the feature level rises to %d in 2", newestLevel))
	restartADayLater(ctx, t, cluster, 2)
	users := connectUsers(ctx, t, cluster, 8, buildProgram(t, releases.Latest, "load"))
	users.during("automatic raise", func() {
		testkit.Until(ctx, t, "the raise", func() bool {
			status, err := cluster.Status(ctx, 0)
			return err == nil && status.Level == newestLevel
		})
	})
	users.close()

	awaitStatus(ctx, t, cox, held, "is on hold") // it has been due for longer than the other cluster
	checkLevel(ctx, t, held, floorLevel)
}
