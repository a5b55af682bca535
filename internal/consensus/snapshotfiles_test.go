package consensus

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

// A process that was killed while it removed a snapshot has left some of its files. They are in nobody's way.
func TestWhatIsLeftOfARemovedSnapshotIsNotDamage(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n, path := snapshotted(t)
		file, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		const name = "snapshot-000000000000FFFF"
		dir := filepath.Join(filepath.Dir(filepath.Dir(path)), name)
		leave := func(files ...string) {
			t.Helper()
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			for _, f := range files {
				if err := os.WriteFile(filepath.Join(dir, f), file, 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}
		for _, files := range [][]string{nil, {"snapshot.metadata"}, {name + ".gbsnap"}} {
			leave(files...)
			n.start(t)
			barrierOn(t, n)
			if got := len(n.machine.list()); got != 40 {
				t.Errorf("beside %q: %d commands, want 40", files, got)
			}
			n.stop(t)
			if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("%q are still there: %v", files, err)
			}
		}
		leave("snapshot.metadata", name+".gbsnap")
		refusedFor(t, n.open(), ReasonLog, "has no record of snapshot", name)
	})
}

func TestASnapshotThatTheLogNeedsMustBeThere(t *testing.T) {
	n, path := snapshotted(t)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	refusedFor(t, n.open(), ReasonSnapshot, path, "damaged")
	if err := os.RemoveAll(filepath.Dir(path)); err != nil {
		t.Fatal(err)
	}
	refusedFor(t, n.open(), ReasonSnapshot, path, "damaged")
}

// Dragonboat ends the process when it cannot store a snapshot that it receives, so the transport asks before the first chunk.
func TestASnapshotOfAnotherReplicaMustFit(t *testing.T) {
	l := newLog(Config{DataDir: t.TempDir()}, nil)
	if err := l.cfg.spaceForSnapshot(2000); err != nil {
		t.Error(err)
	}
	if err := l.cfg.spaceForSnapshot(1 << 60); err == nil || !strings.Contains(err.Error(), "no disk space") {
		t.Errorf("a snapshot of %d bytes: %v", uint64(1<<60), err)
	}
}

// snapshotted returns a stopped node with a snapshot, and the snapshot's file.
func snapshotted(t *testing.T) (*node, string) {
	t.Helper()
	n := newNode(t, 1, freeAddrs(t, 1))
	n.cfg.SnapshotEntries = 10
	n.start(t)
	for i := range 40 {
		submit(t, n, strings.Repeat("write ", i+1))
	}
	waitFor(t, "a snapshot", func() bool { return n.log.stats.snapshotsCreated.Get() > 0 })
	n.stop(t)
	found, err := disk.Survey(n.cfg.raftDir())
	if err != nil || found.Snapshot == "" {
		t.Fatalf("no snapshot: %v", err)
	}
	return n, found.Snapshot
}

func TestADamagedSnapshotIsRefused(t *testing.T) {
	virtually(t, func(t *testing.T) {
		const headerBytes, tailBytes = 1024, 16
		n, path := snapshotted(t)
		good, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		flip := func(at int) func() []byte {
			return func() []byte {
				b := append([]byte(nil), good...)
				b[at] ^= 0x10
				return b
			}
		}
		for name, damaged := range map[string]func() []byte{
			"length of the header": flip(0),
			"header":               flip(9),
			"padding":              flip(headerBytes - 1),
			"first block":          flip(headerBytes),
			"middle":               flip((len(good) + headerBytes) / 2),
			"block's checksum":     flip(len(good) - tailBytes - 1),
			"length at the end":    flip(len(good) - tailBytes),
			"last byte":            flip(len(good) - 1),
			"cut short":            func() []byte { return good[:len(good)-40] },
			"empty":                func() []byte { return nil },
		} {
			bubble.Step(t, name, func(t *testing.T) {
				if err := os.WriteFile(path, damaged(), 0o600); err != nil {
					t.Fatal(err)
				}
				refusedFor(t, n.open(), ReasonSnapshot, path, "damaged", "coxswain restore FILE --replace")
			})
		}
		// As after a crash right after the snapshot was recorded: the log knows of it, and it has its flag still.
		flag := filepath.Join(filepath.Dir(path), "dragonboat.snapshot.message")
		if err := os.WriteFile(flag, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, flip(headerBytes)(), 0o600); err != nil {
			t.Fatal(err)
		}
		refusedFor(t, n.open(), ReasonLog, path, "damaged", "coxswain restore FILE --replace")
		if err := os.Remove(flag); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, good, 0o600); err != nil {
			t.Fatal(err)
		}
		n.start(t)
		barrierOn(t, n)
		if got := len(n.machine.list()); got != 40 {
			t.Errorf("the undamaged snapshot and the log give %d commands, want 40", got)
		}
	})
}

// brokenMachine cannot recover.
type brokenMachine struct{ *ledger }

func (brokenMachine) Recover(io.Reader) error {
	return errors.New("the state makes no sense")
}

// A snapshot that only the machine finds wrong is noticed when the replica is already being started, in a goroutine of
// Dragonboat. The process must end with a message, so it is one of its own.
func TestASnapshotThatTheMachineRejectsEndsTheProcess(t *testing.T) {
	if dir := os.Getenv("CONSENSUS_TEST_DIR"); dir != "" {
		addr := os.Getenv("CONSENSUS_TEST_ADDR")
		_, err := Open(Config{DataDir: dir, ReplicaID: 1, RaftAddr: addr, Tick: tickDefault, Log: consoleLog()}, brokenMachine{newLedger()})
		t.Fatalf("Open returned: %v", err)
	}
	n, path := snapshotted(t)
	cmd := exec.Command(os.Args[0], "-test.run=^TestASnapshotThatTheMachineRejectsEndsTheProcess$")
	cmd.Env = append(os.Environ(), "CONSENSUS_TEST_DIR="+n.cfg.DataDir, "CONSENSUS_TEST_ADDR="+n.cfg.RaftAddr)
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != 1 {
		t.Fatalf("process ended with %v:\n%s", err, out)
	}
	for _, w := range []string{path, "the state makes no sense", "coxswain restore FILE --replace", "fatal error; exiting"} {
		if !strings.Contains(string(out), w) {
			t.Errorf("output does not say %q:\n%s", w, out)
		}
	}
}
