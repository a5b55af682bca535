package consensus

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// A server that is killed at any moment, also while it starts or removes log files that it does not need any more, has a log that
// is accepted, and all that it has acknowledged.
func TestAKilledServerIsNotRefused(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	const roundsMin, roundsMax = 4, 40
	o := newOutage(t, 1)
	random := rand.New(rand.NewPCG(*powerSeed, 11))
	killed := 0
	// A round continues from a random kill, which may precede nearly all of its writes.
	hasFirstFile := func() bool {
		found, err := filepath.Glob(filepath.Join(o.before[0], "data/raft/*/*/tandb/node-1-1/000002.log"))
		return err != nil || len(found) > 0
	}
	for round := 0; round < roundsMin || hasFirstFile(); round++ {
		if round == roundsMax {
			t.Fatal("no log file was removed")
		}
		o.run(t, fmt.Sprint("round ", round), func(_ []*Log, write func(int, string) bool) {
			for i := 0; i < 30 && write(0, fmt.Sprintf("writer 0 write %d", i)); i++ {
			}
		})
		var left, kept []string
		last := random.IntN(len(o.trace.steps))
		err := o.eachKill(max(1, *powerPoints/12), random, func(step int, roots []string, r *replayer) error {
			killed++
			if left == nil || step <= last { // the next round goes on with what one of them leaves
				root := t.TempDir()
				if err := os.CopyFS(root, os.DirFS(roots[0])); err != nil {
					return err
				}
				left, kept = []string{root}, slices.Clone(r.acks)
			}
			return o.checkElection(roots, r.acks)
		})
		if err != nil {
			t.Fatal(err)
		}
		o.before, o.kept = left, kept
	}
	t.Logf("%d kills", killed)
}
