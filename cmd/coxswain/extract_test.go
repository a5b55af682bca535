package main

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/znode"
)

func TestExtractWritesASubtreeLikeCoxExport(t *testing.T) {
	tree := znode.NewTree()
	create := func(path, data string, mode znode.Mode) {
		t.Helper()
		txn := znode.Txn{Zxid: znode.Zxid(tree.Len() + 1), Owner: 7}
		if _, _, err := tree.Apply(txn, []znode.Op{{Kind: znode.OpCreate, Path: path, Data: []byte(data), Mode: mode}}, nil, nil); err != nil {
			t.Fatal(err)
		}
	}
	create("/app", "<text>", znode.ModePersistent)
	create("/app/b", "", znode.ModePersistent)
	create("/app/b-c", "\xff", znode.ModePersistent)
	create("/app/b/c", "", znode.ModePersistent)
	create("/app/live", "", znode.ModeEphemeral)
	create("/apple", "", znode.ModePersistent)

	var out strings.Builder
	const gap = 100
	tree.SkipCounters("/app", gap, func(string) bool { return true })
	if version := tree.Get("/apple").Stat().Version; version != 0 {
		t.Errorf("a node beside the subtree has version %d", version)
	}
	ephemerals, err := writeExport(&out, tree, "/app", gap)
	if err != nil || ephemerals != 1 {
		t.Errorf("%d ephemeral nodes were left out, want 1: %v", ephemerals, err)
	}
	want := `{"coxswain_export":1,"root":"/app"}
{"path":".","sequence":103,"data":"<text>"}
{"path":"b","sequence":101}
{"path":"b/c"}
{"path":"b-c","base64":"/w=="}
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}
