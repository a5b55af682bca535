package datadir

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/znode"
)

func realFiles(t *testing.T) files {
	all := files{}
	for _, name := range []string{"snapshot.0", "snapshot.21", "log.1", "log.23"} {
		content, err := os.ReadFile("testdata/3.8/version-2/" + name)
		if err != nil {
			t.Fatal(err)
		}
		all[name] = content
	}
	return all
}

func TestVerifyChecksZooKeepersDigest(t *testing.T) {
	tree, err := realFiles(t).load()
	if err != nil {
		t.Fatal(err)
	}
	if matches, err := tree.Verify(); !matches || err != nil {
		t.Fatalf("intact files: %v, %v", matches, err)
	}
	tree.nodes = tree.nodes[:tree.Len()-1]
	if _, err := tree.Verify(); err == nil {
		t.Error("a missing node was not detected")
	}
}

func TestDamagedDirectoryLoadsCompletelyOrFails(t *testing.T) {
	testkit.SkipSlow(t)
	intact := realFiles(t)
	want := intact.tree(t)
	check := func(damage string, f files) {
		tree, err := f.load()
		if err == nil {
			_, err = tree.Verify()
		}
		if err == nil && !maps.EqualFunc(f.tree(t), want, func(a, b *Node) bool { return seen(a) == seen(b) }) {
			t.Errorf("%s: lost data without an error", damage)
		}
	}
	for name, content := range intact {
		damaged := maps.Clone(intact)
		delete(damaged, name)
		check(name+" missing", damaged)
		damaged[name] = bytes.Repeat(content, 2)
		check(name+" doubled", damaged)
		for n := range len(bytes.TrimRight(content, "\x00")) {
			damaged[name] = content[:n]
			check(fmt.Sprintf("%s cut at %d", name, n), damaged)
		}
	}
}

func TestVerifyNamesMissingTransactions(t *testing.T) {
	first := logFile(1, create("/a", 1))
	for want, f := range map[string]files{
		"no transaction log":          {"snapshot.0": snapshot()},
		"contains transaction 0x5":    {"snapshot.5": snapshot(), "log.1": first},
		"between 0x1 and 0x100000007": {"log.1": first, "log.100000007": logFile(1<<32|7, remove("/a"))},
	} {
		tree, err := f.load()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := tree.Verify(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestVerifyAttributesLastLogToNearestSnapshot(t *testing.T) {
	for _, test := range []struct {
		previous, log, snapshot znode.Zxid
		missing                 bool
	}{
		{100, 141, 140, false}, {100, 138, 140, false}, {100, 102, 140, true}, {100, 98, 140, true},
		{0, 99_500, 100_000, false}, {0, 930_000, 1_000_000, true}, {5, 7, 1<<32 | 9, true},
	} {
		e := evidence{previous: test.previous, snapshot: test.snapshot, lastLog: file{zxid: test.log}}
		if got := e.lacksRoll(test.snapshot + 2); got != test.missing {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

func TestLoadOldDirectory(t *testing.T) {
	withoutParentVersion := change{jute.OpCreate, jute.AppendBool(createHead("/a"), false)}
	nodes := files{"log.1": logFile(1, withoutParentVersion)}.tree(t)
	expectNodes(t, nodes, "/a")
	if created := nodes["/"].Created; created != 1 {
		t.Errorf("the root counts %d created children, want 1", created)
	}
}
