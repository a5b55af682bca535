package datadir

import (
	"bytes"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
)

func following(t *testing.T, log []byte) (*Follower, fstest.MapFS) {
	t.Helper()
	dir := fstest.MapFS{"snapshot.0": {Data: snapshot()}, "log.1": {Data: log}}
	f, err := Follow(dir, dir)
	if err != nil {
		t.Fatal(err)
	}
	return f, dir
}

// FuzzFollower reads a log in two steps, and checks that the reported changes add up to what Load
// returns for the whole log.
func FuzzFollower(f *testing.F) {
	const headerBytes = 16
	seed := logFile(1, create("/a", 1), createEphemeral("/a/e", 1), set("/a", "x", 1), multi(create("/b", 2), remove("/b")), closeSession("/a/e"))
	for written := 0; written < len(seed); written += 7 {
		f.Add(seed, uint(written))
	}
	f.Fuzz(func(t *testing.T, log []byte, written uint) {
		follower, dir := following(t, nil)
		partial := slices.Clone(log[:min(written, uint(len(log)))])
		if len(partial) >= headerBytes && written%2 == 0 { // preallocated
			partial = append(partial, make([]byte, len(log)-len(partial))...)
		}
		got := map[string][]byte{"/": follower.Node("/").appendTo(nil, 0)}
		for i, content := range [][]byte{partial, log} {
			dir["log.1"].Data = content
			paths, _, err := follower.Poll(i == 1)
			if err != nil && bytes.Equal(log, seed) {
				t.Fatal(err)
			} else if err != nil {
				return
			}
			for _, path := range paths {
				if delete(got, path); follower.Node(path) != nil {
					got[path] = follower.Node(path).appendTo(nil, 0)
				}
			}
		}
		tree, err := Load(dir, dir)
		if err != nil {
			t.Fatal(err)
		}
		want := map[string][]byte{}
		for n := range tree.Nodes() {
			want[n.Path] = n.appendTo(nil, 0)
		}
		if !maps.EqualFunc(got, want, bytes.Equal) {
			t.Errorf("got %x, want %x", got, want)
		}
	})
}

func TestFollowerRejectsIncompleteFiles(t *testing.T) {
	first := create("/a", 1)
	corrupt := bytes.Replace(logFile(1, first, create("/b", 2)), []byte("/b"), []byte("/c"), 1)
	for want, damage := range map[string]func(fstest.MapFS){
		"are missing":    func(dir fstest.MapFS) { dir["log.3"] = &fstest.MapFile{Data: logFile(3, remove("/a"))} },
		"was removed":    func(dir fstest.MapFS) { delete(dir, "log.1") },
		"was truncated":  func(dir fstest.MapFS) { dir["log.1"].Data = dir["log.1"].Data[:16] },
		"wrong checksum": func(dir fstest.MapFS) { dir["log.1"].Data = corrupt },
		"reconfigured":   func(dir fstest.MapFS) { dir["log.1"].Data = logFile(1, first, change{op: jute.OpReconfig}) },
	} {
		f, dir := following(t, logFile(1, first))
		damage(dir)
		if _, _, err := f.Poll(true); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestWriteSnapshotRoundTrips(t *testing.T) {
	original, sessions := os.DirFS("testdata/3.8"), map[uint64]int32{someSession: 4000, 1<<63 + 1: 9000}
	tree, err := Load(original, original)
	if err != nil {
		t.Fatal(err)
	}
	var written bytes.Buffer
	if err := WriteSnapshot(&written, sessions, tree.Nodes()); err != nil {
		t.Fatal(err)
	}
	dir := fstest.MapFS{"snapshot.100000000": {Data: written.Bytes()}}
	f, err := Follow(dir, dir)
	if err != nil {
		t.Fatal(err)
	}
	for n := range tree.Nodes() {
		if got := f.Node(n.Path); !reflect.DeepEqual(got, n) {
			t.Errorf("got %+v, want %+v", got, n)
		}
	}
	if !maps.Equal(f.Sessions(), sessions) {
		t.Errorf("sessions %v, want %v", f.Sessions(), sessions)
	}
}
