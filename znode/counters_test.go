package znode

import (
	"testing"

	"github.com/coxswain-io/coxswain/access"
)

func TestSequenceOf(t *testing.T) {
	for path, want := range map[string]int64{
		"/q/j-0000000007": 7, "/q/0000000000": 0, "/q/job10000000012": 12, "/q/items/500-0000000007-retry-0000000003": 7,
		"/q/at-1798539838": -1, "/q/007": -1, "/q/0612345678": -1, "/q/u-0612345678": -1, "/0/00000007": -1, "/": -1, "/q/+000000007": -1,
	} {
		if got, ok := SequenceOf(path); ok != (want >= 0) || ok && got != want {
			t.Errorf("SequenceOf(%q) = %d, %v; want %d", path, got, ok, want)
		}
	}
}

func TestCountersOnlyRise(t *testing.T) {
	tree := NewTree()
	apply := func(op Op) *Error {
		_, _, err := tree.Apply(Txn{Zxid: 1, Owner: 1}, []Op{op}, nil, nil)
		return err
	}
	for _, step := range []struct {
		op   Op
		want Counters
	}{
		{Op{Kind: OpCreate, Path: "/a", Counters: &Counters{5, 7}}, Counters{5, 7}},
		{Op{Kind: OpSet, Path: "/a", Counters: &Counters{1, 1}}, Counters{5, 8}},
		{Op{Kind: OpSet, Path: "/a", Counters: &Counters{9, 20}}, Counters{9, 20}},
		{Op{Kind: OpRaise, Path: "/a", Counters: &Counters{Sequence: 12}}, Counters{12, 20}},
		{Op{Kind: OpRaise, Path: "/a", Counters: &Counters{Sequence: 3}}, Counters{12, 20}},
	} {
		if err := apply(step.op); err != nil {
			t.Fatal(err)
		}
		if n := tree.Get("/a"); n.Created() != step.want.Sequence || n.Stat().Version != step.want.Version {
			t.Errorf("counter %d and version %d, want %+v", n.Created(), n.Stat().Version, step.want)
		}
	}
	for _, op := range []Op{
		{Kind: OpSet, Path: "/a", Counters: &Counters{Sequence: maxCounter / 2}},
		{Kind: OpSet, Path: "/a", Counters: &Counters{Version: -1}},
		{Kind: OpRaise, Path: "/a", Counters: &Counters{Sequence: maxCounter / 2}},
		{Kind: OpCreate, Path: "/e", Mode: ModeEphemeral, Counters: &Counters{Sequence: 1}},
	} {
		if err := apply(op); err == nil || err.Code != CodeBadArguments {
			t.Errorf("%+v: %v", *op.Counters, err)
		}
	}
	if loaded, err := load(records(tree)); err != nil || loaded.Digest() != tree.Digest() {
		t.Errorf("the tree does not load as it was: %v", err)
	}
}

func TestRaiseNeedsCreatePermissionEvenWithoutEffect(t *testing.T) {
	tree, readOnly := NewTree(), access.List{{Perms: access.Read, ID: access.ID{Scheme: access.World, Name: "anyone"}}}
	if _, _, err := tree.Apply(Txn{Zxid: 1}, []Op{{Kind: OpCreate, Path: "/a", ACL: readOnly}}, nil, nil); err != nil {
		t.Fatal(err)
	}
	reader := Txn{Zxid: 2, Caller: new(access.Table).StrictCaller(access.Identity{})}
	if _, _, err := tree.Apply(reader, []Op{{Kind: OpRaise, Path: "/a", Counters: new(Counters)}}, nil, nil); err == nil || err.Code != CodeNoAuth {
		t.Errorf("got %v, want NoAuth", err)
	}
}
