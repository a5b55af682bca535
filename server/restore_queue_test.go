package server

import (
	"testing"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/znode"
)

func TestRestoreSkipsOnlyQueueIDs(t *testing.T) {
	st := state.New()
	want := map[string]int64{"/queue/items": 1 + 1_000_000, "/queue": 1, "/data/items": 1, "/unused/items": 0}
	_, _, err := st.Tree().Apply(znode.Txn{Zxid: 1}, []znode.Op{
		{Kind: znode.OpCreate, Path: "/queue/items/500-0000000000", Flags: znode.CreateContainers},
		{Kind: znode.OpCreate, Path: "/data/items/a", Flags: znode.CreateParents},
		{Kind: znode.OpCreate, Path: "/unused/items", Mode: znode.ModeContainer, Flags: znode.CreateParents},
	}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := refound(st); err != nil {
		t.Fatal(err)
	}
	for path, next := range want {
		if got := st.Tree().Get(path).Created(); got != next {
			t.Errorf("%s continues at %d, want %d", path, got, next)
		}
	}
}
