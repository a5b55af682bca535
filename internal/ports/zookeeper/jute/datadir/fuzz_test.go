package datadir

import (
	"bytes"
	"io"
	"os"
	"testing"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// withinBound fails the test if f allocates more than its files of n bytes can explain: a node of 30 bytes in a multi needs 400 in memory.
func withinBound(t *testing.T, n int, f func()) {
	t.Helper()
	testkit.AllocatesAtMost(t, 16*n+512<<10, f)
}

func seed(f *testing.F, name string) {
	content, err := os.ReadFile("testdata/3.8/version-2/" + name)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(content)
}

func FuzzSnapshot(f *testing.F) {
	seed(f, "snapshot.21")
	f.Add(snapshot(stored{path: "/a", list: 1, owner: 1 << 63}))
	f.Fuzz(func(t *testing.T, content []byte) {
		withinBound(t, len(content), func() {
			if b, err := readSnapshot(bytes.NewReader(content)); err == nil {
				check(t, b.tree())
			}
		})
	})
}

func FuzzLog(f *testing.F) {
	seed(f, "log.1")
	f.Add([]byte{})
	base := snapshot(stored{path: "/a", list: 9, zxid: 3}, stored{path: "/a/b", owner: someSession, list: 1})
	f.Fuzz(func(t *testing.T, content []byte) {
		withinBound(t, len(content), func() {
			b, err := readSnapshot(bytes.NewReader(base))
			if err != nil {
				t.Fatal(err)
			}
			_ = b.applyLog(bytes.NewReader(content)) // the nodes before an error make a tree too
			check(t, b.tree())
		})
	})
}

// FuzzTransaction tries the body of a transaction, with the right checksum around it.
func FuzzTransaction(f *testing.F) {
	for _, c := range []change{create("/a/c", 1), createEphemeral("/e", 1), createContainer("/c", 1), createTTL("/t", 1, 5), remove("/a"), set("/a", "x", 1),
		closeSession("/a/b"), failure(), multi(create("/c", 1), remove("/a/b"), set("/c", "x", 2))} {
		f.Add(int32(c.op), c.body)
	}
	base := snapshot(stored{path: "/a", list: 1, created: 1}, stored{path: "/a/b", owner: someSession, list: 1})
	f.Fuzz(func(t *testing.T, op int32, body []byte) {
		log := logFile(1, change{jute.Op(op), body}, create("/a/d", 9), change{jute.Op(op), body})
		withinBound(t, len(log), func() {
			if tree, err := (files{"snapshot.0": base, "log.1": log}).load(); err == nil {
				check(t, tree)
			}
		})
	})
}

// check fails the test unless each node has its parent before it, which counts it.
func check(t *testing.T, tree *Tree) {
	children := map[string]int{}
	for n := range tree.Nodes() {
		children[n.Path] = 0
		if n.Path == "/" {
			continue
		}
		if _, ok := children[parentOf(n.Path)]; !ok {
			t.Errorf("%q comes before its parent", n.Path)
		}
		children[parentOf(n.Path)]++
	}
	for n := range tree.Nodes() {
		if n.NumChildren != children[n.Path] {
			t.Errorf("%q says that it has %d children, and has %d", n.Path, n.NumChildren, children[n.Path])
		}
	}
}

func FuzzSnappy(f *testing.F) {
	f.Add(snappyFile([]byte("some content")))
	f.Fuzz(func(t *testing.T, content []byte) {
		if r, err := newSnappyReader(bytes.NewReader(content)); err == nil {
			io.Copy(io.Discard, io.LimitReader(r, 64<<20))
		}
	})
}
