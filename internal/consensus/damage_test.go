package consensus

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/coxswain-io/coxswain/health"
)

// rot flips a bit in each of n's files with a suffix, at the offset that locate returns unless that
// is negative.
func rot(t *testing.T, n *node, suffix string, locate func(content []byte) int) {
	t.Helper()
	err := filepath.WalkDir(n.cfg.DataDir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, suffix) {
			return err
		}
		content, err := os.ReadFile(path)
		at := locate(content)
		if err != nil || at < 0 {
			return err
		}
		file, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		defer file.Close()
		_, err = file.WriteAt([]byte{content[at] ^ 1}, int64(at))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestDamagedLeaderLetsFollowerReturn(t *testing.T) {
	for _, tc := range []struct {
		name, suffix, named string
		locate              func([]byte) int
	}{
		{"snapshot header", ".gbsnap", "snapshot", func([]byte) int { return 20 }},
		{"snapshot block", ".gbsnap", "snapshot", func(b []byte) int { return len(b) - 30 }},
		{"log", ".log", "the log", func(b []byte) int { return bytes.Index(b, []byte("late 3")) }},
	} {
		runVirtually(t, tc.name, func(t *testing.T) {
			nodes, _ := newSlowCluster(t, 3, 0, func(c *Config) { c.SnapshotEntries = 40 })
			leader, away := nodes[0], nodes[2]
			away.stop(t)
			for i := range 45 {
				submit(t, leader, fmt.Sprint("write ", i))
			}
			waitFor(t, "a snapshot", func() bool { return leader.log.stats.snapshotsCreated.Get() > 0 })
			for i := range 8 {
				submit(t, leader, fmt.Sprint("late ", i))
			}
			rot(t, leader, tc.suffix, tc.locate)

			away.start(t)
			sameLedgers(t, nodes)
			problems := leader.log.cfg.Problems.Current()
			named := func(p health.Problem) bool {
				return p.Code == health.DataDamaged && strings.HasPrefix(p.What, tc.named)
			}
			if !slices.ContainsFunc(problems, named) {
				t.Errorf("the leader reports %v", problems)
			}
			waitFor(t, "a handover", func() bool { return !leader.log.IsLeader() })
			submit(t, leader, "afterwards")
			away.stop(t)
			away.start(t) // it has stored nothing damaged
			sameLedgers(t, nodes)
		})
	}
}

func TestDamageExcludesPassingErrors(t *testing.T) {
	var d damage
	d.note(&fs.PathError{Op: "open", Err: syscall.EMFILE})
	if err := d.checkSnapshot(filepath.Join(t.TempDir(), "replaced")); err == nil || d.found.Load() {
		t.Errorf("error %v, damage found: %t", err, d.found.Load())
	}
}
