package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lni/dragonboat/v4/raftpb"
)

// makeSnapshot makes the files of a complete snapshot of a log index and returns the path of the main one.
func makeSnapshot(t *testing.T, raftDir string, index uint64) string {
	t.Helper()
	name := fmt.Sprintf("snapshot-%016X", index)
	dir := filepath.Join(raftDir, "host", "deployment", "snapshot-part-1", "snapshot-1-1", name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{snapshotMetadata, name + snapshotSuffix} {
		if err := os.WriteFile(filepath.Join(dir, file), make([]byte, index), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, name+snapshotSuffix)
}

func TestTheNewestRecordedSnapshotIsFound(t *testing.T) {
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "raft")
	if err := os.Symlink(dir, link); err != nil {
		t.Fatal(err)
	}
	if found, err := Survey(filepath.Join(dir, "missing")); err != nil || found != (Contents{}) {
		t.Errorf("without a directory: %+v, %v", found, err)
	}
	makeSnapshot(t, dir, 9)
	want := makeSnapshot(t, dir, 10)
	unrecorded := makeSnapshot(t, dir, 11)
	if err := os.WriteFile(filepath.Join(filepath.Dir(unrecorded), snapshotFlag), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, size := range map[string]int{"000007.log": 100, "000008.log": 1000} {
		if err := os.WriteFile(filepath.Join(dir, "host", name), make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, raftDir := range []string{dir, link} {
		found, err := Survey(raftDir)
		if err != nil || found.Snapshot != raftDir+strings.TrimPrefix(want, dir) || found.SnapshotBytes != 10 || !found.Complete ||
			found.ReplaceableBytes != 9+10+11+100 {
			t.Errorf("%+v, %v", found, err)
		}
	}
	received := makeSnapshot(t, dir, 12)
	if err := os.Remove(filepath.Join(filepath.Dir(received), snapshotMetadata)); err != nil {
		t.Fatal(err)
	}
	if found, err := Survey(dir); err != nil || found.Snapshot != received || found.SnapshotBytes != 12 || found.Complete {
		t.Errorf("one from another replica: %+v, %v", found, err)
	}
}

// Without the record of its snapshot in the log, Dragonboat would remove the snapshot and begin with nothing.
func TestALogThatHasForgottenItsSnapshotIsRefused(t *testing.T) {
	s := newStore(t, newRaftFS(NewOSFS()))
	defer s.close()
	if err := s.db.SaveBootstrapInfo(shardID, 1, raftpb.Bootstrap{Addresses: map[uint64]string{1: "a:1"}}); err != nil {
		t.Fatal(err)
	}
	if err := checkKnowsSnapshot(s.db, makeSnapshot(t, t.TempDir(), 9), s.dir); err == nil || !strings.Contains(err.Error(), "snapshot-0000000000000009") {
		t.Errorf("a log that knows of no snapshot beside one: %v", err)
	}
	if err := checkKnowsSnapshot(s.db, "", s.dir); err != nil {
		t.Errorf("without a snapshot: %v", err)
	}
}

// dyingDisk removes one file of a directory and no more, as when the process is killed there.
type dyingDisk struct{ OSFS }

func (dyingDisk) RemoveAll(dir string) error {
	files, err := os.ReadDir(dir)
	if err != nil || len(files) == 0 {
		return nil
	}
	return errors.Join(errors.New("killed"), os.Remove(filepath.Join(dir, files[0].Name())))
}

func TestASnapshotThatIsBeingRemovedIsNotTakenForOne(t *testing.T) {
	raftDir := t.TempDir()
	dir := filepath.Dir(makeSnapshot(t, raftDir, 9))
	if err := newRaftFS(dyingDisk{NewOSFS()}).RemoveAll(dir); err == nil {
		t.Fatal("all was removed")
	}
	if found, err := Survey(raftDir); err != nil || found.Snapshot != "" {
		t.Errorf("found %q, %v", found.Snapshot, err)
	}
	left, err := os.ReadDir(filepath.Dir(dir))
	if err != nil || len(left) != 1 || !isUnfinishedSnapshot(left[0].Name()) || !strings.HasPrefix(left[0].Name(), filepath.Base(dir)) {
		t.Errorf("left are %v, %v", left, err)
	}
}

func TestASnapshotLeavesTheLogItsRoom(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		size, next, free uint64
		want             bool
	}{
		{10 * mib, 10 * mib, 20 * mib, true}, {10 * mib, 10 * mib, 19 * mib, false}, {10 * mib, 10 * mib, 5 * mib, false},
		{1000 * mib, 1000 * mib, 1200 * mib, true}, {1000 * mib, 1000 * mib, 1100 * mib, false}, {1000 * mib, 2 * mib, 100 * mib, false},
	} {
		if got := LeavesSpace(c.size, c.next, c.free); got != c.want {
			t.Errorf("%d of %d MiB into %d MiB: %v", c.next/mib, c.size/mib, c.free/mib, got)
		}
	}
}
