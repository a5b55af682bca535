package consensus

import (
	"bytes"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
)

var writeGolden = flag.Bool("golden.write", false, "keep what this format version writes in testdata, where it has nothing there yet")

// What lies in data directories outlives releases. testdata/format-N keeps it as the first release of identityFormat N has written it: an
// entry of the log in hexadecimal digits, identity.json and boot, and a whole data directory. These files never change, and each test
// reads all of them. A new format adds its directory by -golden.write.
func goldenDirs(t *testing.T) (dirs []string, newest string) {
	t.Helper()
	newest = fmt.Sprintf("testdata/format-%d", identityFormat)
	if *writeGolden {
		if err := os.MkdirAll(newest, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	dirs, err := filepath.Glob("testdata/format-*")
	if err != nil || !slices.Contains(dirs, newest) {
		t.Fatalf("nothing of format %d is kept, run the test with -golden.write: %v", identityFormat, err)
	}
	return dirs, newest
}

// keepGolden writes a file that is not there yet, if that is asked for.
func keepGolden(t *testing.T, path string, content []byte) {
	t.Helper()
	if _, err := os.Stat(path); !*writeGolden || !os.IsNotExist(err) {
		return
	}
	if err := os.WriteFile(path, content, 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestGoldenEntry(t *testing.T) {
	dirs, newest := goldenDirs(t)
	from := origin{2, 300, 70_000}
	written := appendEntry(nil, from, []byte("command"))
	keepGolden(t, filepath.Join(newest, "entry.txt"), fmt.Appendf(nil, "%x\n", written))
	for _, dir := range dirs {
		text, err := os.ReadFile(filepath.Join(dir, "entry.txt"))
		if err != nil {
			t.Fatal(err)
		}
		if dir == newest && strings.TrimSpace(string(text)) != hex.EncodeToString(written) {
			t.Errorf("the bytes have changed: members of other releases do not understand them\ngot  %x\nwant %s", written, text)
		}
		b, err := hex.DecodeString(strings.TrimSpace(string(text)))
		if err != nil {
			t.Fatal(err)
		}
		if o, cmd, ok := splitEntry(b); !ok || o != from || string(cmd) != "command" {
			t.Errorf("%s: %+v %q %v", dir, o, cmd, ok)
		}
	}
}

// The files that say whose data it is.
func TestGoldenIdentity(t *testing.T) {
	dirs, newest := goldenDirs(t)
	want := identity{Format: identityFormat, Cluster: "blue", Replica: 2, Hostname: "host", RaftAddr: "10.0.0.2:7281",
		Members: map[uint64]string{1: "10.0.0.1:7281", 2: "10.0.0.2:7281"}}
	d := openedDir(t)
	if err := d.writeIdentity(want); err != nil {
		t.Fatal(err)
	}
	if err := d.write(bootName, []byte("299\n")); err != nil {
		t.Fatal(err)
	}
	if _, err := d.nextBoot(false); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{identityName, bootName, bootCopyName} {
		written, err := os.ReadFile(d.file(name))
		if err != nil {
			t.Fatal(err)
		}
		keepGolden(t, filepath.Join(newest, name), written)
		if kept, err := os.ReadFile(filepath.Join(newest, name)); err != nil || !bytes.Equal(written, kept) {
			t.Errorf("%s has changed: %v\ngot\n%s\nwant\n%s", name, err, written, kept)
		}
	}
	for _, dir := range dirs {
		d := openedDir(t)
		for _, name := range []string{identityName, bootName, bootCopyName} {
			text, err := os.ReadFile(filepath.Join(dir, name))
			if err == nil {
				err = os.WriteFile(d.file(name), text, 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if id, err := d.readIdentity(); err != nil || !reflect.DeepEqual(*id, want) {
			t.Errorf("%s: %+v, %v", dir, id, err)
		}
		if boot, err := d.nextBoot(false); boot != 301 || err != nil {
			t.Errorf("%s: boot %d, %v", dir, boot, err)
		}
	}
}

func openedDir(t *testing.T) *dataDir {
	t.Helper()
	d, err := openDataDir(t.TempDir(), disk.NewOSFS())
	if err != nil {
		t.Fatal(err)
	}
	d.gap = func() uint64 { return 0 }
	t.Cleanup(func() {
		if err := d.close(); err != nil {
			t.Error(err)
		}
	})
	return d
}

// goldenAddr is a loopback address that nothing else uses: it is in the log.
const goldenAddr = "127.0.97.1:7281"

// goldenHost stands for the host's name, which is part of the path of the log.
const goldenHost = "HOST"

func goldenNode(t *testing.T) *node {
	n := newNode(t, 1, map[uint64]string{1: goldenAddr})
	n.cfg.SnapshotEntries = 12
	return n
}

func goldenWrites() (all []string) {
	for i := range 40 {
		all = append(all, fmt.Sprint("write ", i))
	}
	return all
}

// A data directory of each format opens and has what was written: identity, snapshots, log, and what Dragonboat keeps beside them.
// They were written on a host of another name.
func TestGoldenDataDirectoriesOpen(t *testing.T) {
	virtually(t, func(t *testing.T) {
		dirs, newest := goldenDirs(t)
		archive := filepath.Join(newest, "datadir.tar.gz")
		host, err := os.Hostname()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(archive); *writeGolden && os.IsNotExist(err) {
			n := goldenNode(t)
			n.start(t)
			for _, cmd := range goldenWrites() {
				submit(t, n, cmd)
			}
			n.stop(t)
			rename(t, n.cfg.DataDir, host, goldenHost)
			archiveOf(t, n.cfg.DataDir, archive)
		}
		for _, dir := range dirs {
			n := goldenNode(t)
			unpack(t, filepath.Join(dir, "datadir.tar.gz"), n.cfg.DataDir)
			if found, err := disk.Survey(n.cfg.raftDir()); err != nil || found.Snapshot == "" {
				t.Errorf("%s has no snapshot: %v", dir, err)
			}
			n.start(t)
			barrierOn(t, n)
			if got := n.machine.list(); !slices.Equal(got, goldenWrites()) {
				t.Errorf("%s has %q", dir, got)
			}
			if n.machine.recoveries() != 1 || n.log.dir.starts.Count != 2 {
				t.Errorf("%s: %d recoveries, boot %d", dir, n.machine.recoveries(), n.log.Boot())
			}
			submit(t, n, "another one")
			n.stop(t)
		}
	})
}

// rename makes a data directory one of another host.
func rename(t *testing.T, dataDir, from, to string) {
	t.Helper()
	path := filepath.Join(dataDir, identityName)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	fields := map[string]any{}
	if err := json.Unmarshal(text, &fields); err != nil {
		t.Fatal(err)
	}
	fields["hostname"] = to
	if text, err = json.MarshalIndent(fields, "", "  "); err == nil {
		err = os.WriteFile(path, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	raft := filepath.Join(dataDir, "raft")
	if err := os.Rename(filepath.Join(raft, from), filepath.Join(raft, to)); err != nil {
		t.Fatal(err)
	}
	path = filepath.Join(raft, "dragonboat.ds")
	if text, err = os.ReadFile(path); err != nil {
		t.Fatal(err)
	}
	var owner raftpb.RaftDataStatus
	const sumBytes = 8 // half of an MD5 sum is before the content
	if err := owner.Unmarshal(text[sumBytes:]); err != nil {
		t.Fatal(err)
	}
	owner.Hostname = to
	content := mustMarshal(t, &owner)
	sum := md5.Sum(content)
	if err := os.WriteFile(path, append(sum[md5.Size-sumBytes:], content...), 0o600); err != nil {
		t.Fatal(err)
	}
}
