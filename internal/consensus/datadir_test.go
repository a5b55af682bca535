package consensus

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

func TestADataDirectoryThatCannotBeMadeIsRefused(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := newNode(t, 1, freeAddrs(t, 1))
		file := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		for _, dir := range []string{file, filepath.Join(file, "below"), "/proc/coxswain"} {
			n.cfg.DataDir = dir
			refusedFor(t, n.open(), ReasonNotWritable, dir, "writable")
		}
	})
}

// Who moves from ZooKeeper may name its dataDir. The server would start without any of the nodes.
func TestTheDataOfAZooKeeperIsRefused(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := newNode(t, 1, freeAddrs(t, 1))
		if err := os.MkdirAll(filepath.Join(n.cfg.DataDir, "version-2"), 0o750); err != nil {
			t.Fatal(err)
		}
		refusedFor(t, n.open(), ReasonInUse, n.cfg.DataDir, "coxswain import --from-zookeeper-dir")
	})
}

func TestTheDataDirectoryIsPrivate(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := newNode(t, 1, freeAddrs(t, 1))
		if err := os.MkdirAll(n.cfg.DataDir, 0o755); err != nil {
			t.Fatal(err)
		}
		n.start(t)
		info, err := os.Stat(n.cfg.DataDir)
		if err != nil || info.Mode().Perm() != 0o700 {
			t.Errorf("mode %v, %v", info.Mode(), err)
		}
	})
}

// A data directory may be the root of a volume: of a disk, with lost+found in it, or of one that Kubernetes opens to a group or to
// all. It stays as it is, and what is ours in it is private.
func TestAVolumeIsUsedAsItIs(t *testing.T) {
	virtually(t, func(t *testing.T) {
		for name, mode := range map[string]os.FileMode{"disk": 0o755, "fsGroup": 0o775 | os.ModeSetgid, "emptyDir": 0o777} {
			bubble.Step(t, name, func(t *testing.T) {
				n := newNode(t, 1, freeAddrs(t, 1))
				n.cfg.DataDir = t.TempDir()
				if err := errors.Join(os.Mkdir(filepath.Join(n.cfg.DataDir, "lost+found"), 0o700), os.Chmod(n.cfg.DataDir, mode)); err != nil {
					t.Fatal(err)
				}
				for range 2 {
					n.start(t)
					n.stop(t)
				}
				if info, err := os.Stat(n.cfg.DataDir); err != nil || info.Mode()&^os.ModeDir != mode {
					t.Errorf("mode %v, %v", info.Mode(), err)
				}
				entries, err := os.ReadDir(n.cfg.DataDir)
				if err != nil {
					t.Fatal(err)
				}
				for _, e := range entries {
					if info, err := e.Info(); err != nil || info.Mode().Perm()&0o077 != 0 {
						t.Errorf("%s is open to others: %v, %v", e.Name(), info.Mode(), err)
					}
				}
			})
		}
	})
}

func TestTwoProcessesOnOneDataDirectoryAreRefused(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := newNode(t, 1, freeAddrs(t, 1))
		n.start(t)
		other := newNode(t, 1, freeAddrs(t, 1))
		other.cfg.DataDir = n.cfg.DataDir
		refusedFor(t, other.open(), ReasonLocked, "another coxswain is running", n.cfg.DataDir)
		submit(t, n, "undisturbed")
	})
}

func TestAnotherFormatVersionIsRefused(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := single(t)
		editIdentity(t, n, func(id map[string]any) { id["format"] = 3 })
		refusedFor(t, n.open(), ReasonVersion, "format version 3", "version of coxswain")
	})
}

func editIdentity(t *testing.T, n *node, edit func(map[string]any)) {
	t.Helper()
	path := filepath.Join(n.cfg.DataDir, identityName)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	id := map[string]any{}
	if err := json.Unmarshal(text, &id); err != nil {
		t.Fatal(err)
	}
	edit(id)
	if text, err = json.Marshal(id); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestSomebodyElsesDataIsRefused(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := single(t)
		good, elsewhere := n.cfg, freeAddrs(t, 1)[1]
		for name, c := range map[string]struct {
			change func(*Config)
			reason Reason
			words  []string
		}{
			"cluster": {func(c *Config) { c.Cluster = "other" }, ReasonCluster, []string{`"coxswain"`, `"other"`}},
			"replica": {func(c *Config) { c.ReplicaID, c.Members = 2, map[uint64]string{2: c.RaftAddr} }, ReasonReplica, []string{"server 1", "server 2"}},
			"address": {func(c *Config) { c.RaftAddr, c.Members = elsewhere, nil }, ReasonRaftAddr, []string{elsewhere, good.RaftAddr}},
		} {
			bubble.Step(t, name, func(t *testing.T) {
				c.change(&n.cfg)
				refusedFor(t, n.open(), c.reason, c.words...)
				n.cfg = good
			})
		}
		n.start(t)
		if got := n.machine.list(); len(got) > 1 {
			t.Errorf("the refused starts changed the data: %q", got)
		}
		if n.log.dir.starts.Count != 2 {
			t.Errorf("refused starts were counted: %+v", n.log.dir.starts)
		}
	})
}

// A container has another host name at each start. The log is on another disk here.
func TestADataDirectoryGoesWithAHostThatHasAnotherName(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := single(t)
		elsewhere := filepath.Join(t.TempDir(), "disk2")
		if err := errors.Join(os.Rename(n.cfg.raftDir(), elsewhere), os.Symlink(elsewhere, n.cfg.raftDir())); err != nil {
			t.Fatal(err)
		}
		host, err := os.Hostname()
		if err != nil {
			t.Fatal(err)
		}
		for _, old := range []string{"3f2a9c41d7e0", "node1.example.org", strings.ToUpper(host) + "-X"} {
			rename(t, n.cfg.DataDir, host, old)
			n.start(t)
			barrierOn(t, n)
			if got := n.machine.list(); !slices.Equal(got, []string{"remember me"}) {
				t.Errorf("written on host %s: %q", old, got)
			}
			n.stop(t)
			if entries, err := os.ReadDir(n.cfg.raftDir()); err != nil || slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() == old }) {
				t.Errorf("the directory of host %s is still there: %v, %v", old, entries, err)
			}
		}
	})
}

func TestLostIdentityFilesAreRefused(t *testing.T) {
	virtually(t, func(t *testing.T) {
		for name, damage := range map[string]func(dir string) error{
			"identity missing": func(dir string) error { return os.Remove(filepath.Join(dir, identityName)) },
			"identity empty":   func(dir string) error { return os.Truncate(filepath.Join(dir, identityName), 0) },
			"identity garbled": func(dir string) error {
				return os.WriteFile(filepath.Join(dir, identityName), []byte("\x00\x17{"), 0o600)
			},
			"identity lacks all": func(dir string) error {
				return os.WriteFile(filepath.Join(dir, identityName), []byte(`{"format":1}`), 0o600)
			},
			"boot missing": func(dir string) error { return os.Remove(filepath.Join(dir, bootName)) },
			"boot garbled": func(dir string) error { return os.WriteFile(filepath.Join(dir, bootName), []byte("-3"), 0o600) },
		} {
			bubble.Step(t, name, func(t *testing.T) {
				n := single(t)
				if err := damage(n.cfg.DataDir); err != nil {
					t.Fatal(err)
				}
				refusedFor(t, n.open(), ReasonIdentity, "missing or damaged", n.cfg.DataDir, "only server", "coxswain restore")
			})
		}
	})
}

// A server whose number of starts goes back would never be ready: what it writes would be taken for that of an earlier start.
func TestANumberOfStartsThatIsTooSmallIsMended(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := single(t)
		n.start(t)
		n.stop(t)
		n.start(t)
		n.stop(t)
		if err := os.WriteFile(filepath.Join(n.cfg.DataDir, bootName), []byte("1\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		n.start(t)
		if boot := n.log.Boot(); boot < 3 {
			t.Errorf("boot %d after two starts", boot)
		}
	})
}

func TestLogStopsWhenItsDataDirectoryVanishes(t *testing.T) {
	virtually(t, func(t *testing.T) {
		for name, damage := range map[string]func(dir string) error{
			"deleted":          os.RemoveAll,
			"moved":            func(dir string) error { return os.Rename(dir, dir+".old") },
			"log deleted":      func(dir string) error { return os.RemoveAll(filepath.Join(dir, "raft")) },
			"identity deleted": func(dir string) error { return os.Remove(filepath.Join(dir, identityName)) },
			"replaced by a copy": func(dir string) error {
				return errors.Join(os.Rename(dir, dir+".old"), os.CopyFS(dir, os.DirFS(dir+".old")))
			},
		} {
			bubble.Step(t, name, func(t *testing.T) {
				n := newNode(t, 1, freeAddrs(t, 1))
				ended := recordFatal(n)
				n.start(t)
				submit(t, n, "acknowledged")
				if err := damage(n.cfg.DataDir); err != nil {
					t.Fatal(err)
				}
				select {
				case err := <-ended:
					if !strings.Contains(err.Error(), n.cfg.DataDir+" was deleted, moved or replaced") {
						t.Error(err)
					}
				case <-time.After(2 * monitorEvery):
					t.Error("the log keeps running")
				}
				n.stop(t)
			})
		}
	})
}
