package znode

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// slowUse counts what the nodes at and below a path use, one by one.
func slowUse(tree *Tree, path string) (nodes, bytes int64) {
	for _, n := range tree.byPath() {
		if nodepath.Within(n.Path(), path) {
			nodes, bytes = nodes+1, bytes+int64(len(n.Data()))
		}
	}
	return nodes, bytes
}

// slowExceeds reports whether an operation that has led from one tree to another crosses a hard limit.
func slowExceeds(quotas map[string]access.Quota, before, after *Tree) bool {
	for path, q := range quotas {
		nodes, bytes := slowUse(before, path)
		moreNodes, moreBytes := slowUse(after, path)
		if q.Nodes.Hard > 0 && moreNodes > q.Nodes.Hard && moreNodes > nodes || q.Bytes.Hard > 0 && moreBytes > q.Bytes.Hard && moreBytes > bytes {
			return true
		}
	}
	return false
}

// reload returns a tree with the same nodes and without quotas.
func reload(t *testing.T, tree *Tree) *Tree {
	t.Helper()
	l := NewLoader()
	for _, r := range records(tree) {
		if err := l.Add(r); err != nil {
			t.Fatal(err)
		}
	}
	again, err := l.Finish()
	if err != nil {
		t.Fatal(err)
	}
	return again
}

// TestQuotasAreTheSlowCount: after random transactions, of which many fail, expiries, ends of sessions and restored snapshots, the use of
// each quota is what a count of the nodes finds; and an operation fails if and only if it crosses a hard limit.
func TestQuotasAreTheSlowCount(t *testing.T) {
	testkit.SkipSlow(t)
	exceeded := 0
	for seed := range uint64(30) {
		g, tree, quotas := newGenerator(seed), NewTree(), map[string]access.Quota{}
		for step := range 150 {
			at := fmt.Sprintf("seed %d, step %d", seed, step)
			switch g.IntN(12) {
			case 0, 1:
				tree.SetQuotas(randomQuotas(g, quotas))
			case 2:
				tree.CloseOwner(g.next(), g.Uint64N(4), nil)
			case 3:
				txn := g.next()
				for _, e := range tree.Expired(txn.ClockMS, 3) {
					tree.Reap(txn, e, nil)
				}
			case 4:
				tree = reload(t, tree)
				tree.SetQuotas(slices.Collect(maps.Values(quotas)))
			default:
				free, txn, ops := reload(t, tree), g.next(), g.ops()
				_, _, err := tree.Apply(txn, ops, nil, nil)
				var want error
				for i := range ops {
					before := reload(t, free)
					if _, _, failed := free.Apply(txn, ops[i:i+1], nil, nil); failed != nil {
						want = failed.Code
						break
					}
					if slowExceeds(quotas, before, free) {
						want = CodeQuotaExceeded
						exceeded++
						break
					}
				}
				if (err == nil) != (want == nil) || err != nil && !errors.Is(err, want) {
					t.Fatalf("%s: %v: %v, want %v", at, ops, err, want)
				}
			}
			if len(tree.quotas.byPath) != len(quotas) {
				t.Fatalf("%s: quotas %v, want %v", at, tree.AllQuotas(), quotas)
			}
			for _, u := range tree.AllQuotas() {
				if nodes, bytes := slowUse(tree, u.Path); u.UsedNodes != nodes || u.UsedBytes != bytes || u.Quota != quotas[u.Path] {
					t.Fatalf("%s: %+v; the slow count has %d nodes and %d bytes", at, u, nodes, bytes)
				}
			}
		}
	}
	if exceeded < 100 {
		t.Errorf("only %d operations have crossed a limit", exceeded)
	}
}

// randomQuotas changes some quotas, also of nodes that do not exist.
func randomQuotas(g *generator, quotas map[string]access.Quota) (changed []access.Quota) {
	for range 1 + g.IntN(3) {
		q := access.Quota{Path: []string{"/", "/a", "/a/b", "/b", "/a-", "/b/a/a"}[g.IntN(6)]}
		if g.IntN(3) > 0 {
			q.Nodes.Hard, q.Bytes.Hard, q.Nodes.Soft = g.Int64N(12), g.Int64N(60), g.Int64N(5)
		}
		quotas[q.Path] = q
		if q.None() {
			delete(quotas, q.Path)
		}
		changed = append(changed, q)
	}
	return changed
}

// TestQuotas: what a hard limit refuses, and what the error says.
func TestQuotas(t *testing.T) {
	tree := NewTree()
	tree.SetQuotas([]access.Quota{
		{Path: "/app", Nodes: access.Limit{Hard: 4}},
		{Path: "/app/web", Bytes: access.Limit{Hard: 10}},
	})
	must := func(ops ...Op) {
		t.Helper()
		mustApply(t, tree, Txn{Zxid: 1}, ops...)
	}
	refused := func(want string, ops ...Op) {
		t.Helper()
		digest := tree.Digest()
		if _, _, err := tree.Apply(Txn{Zxid: 1}, ops, nil, nil); err == nil || err.Code != CodeQuotaExceeded || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", ops, err, want)
		}
		if tree.Digest() != digest {
			t.Error("a refused transaction has changed the tree")
		}
	}
	create := func(path string, bytes int) Op {
		return Op{Kind: OpCreate, Path: path, Data: make([]byte, bytes), Flags: CreateParents}
	}
	must(create("/app/web/a", 4), create("/app/web/b", 6))
	refused("quota exceeded: /app/c (the quota of /app is 4 nodes; it has 4 and would have 5: delete some, or raise the quota)", create("/app/c", 0))
	refused("the quota of /app/web is 10 bytes of data; it has 10 and would have 11", Op{Kind: OpSet, Path: "/app/web/a", Data: make([]byte, 5)})
	refused("/app is 4 nodes", Op{Kind: OpCopyTree, Path: "/app/web", To: "/app/copy"})

	// What moves within a quota, or frees as much before, fits.
	must(Op{Kind: OpMoveTree, Path: "/app/web/a", To: "/app/web/c"})
	must(Op{Kind: OpDelete, Path: "/app/web/c"}, create("/app/web/d", 4))

	// A lowered limit takes nothing away. Deleting and shrinking never fail, even if the rest is still too much.
	tree.SetQuotas([]access.Quota{{Path: "/app", Nodes: access.Limit{Hard: 1}, Bytes: access.Limit{Hard: 1}}})
	must(Op{Kind: OpSet, Path: "/app/web/d", Data: make([]byte, 3)}, Op{Kind: OpSet, Path: "/app/web/d", Data: make([]byte, 3)})
	must(Op{Kind: OpDelete, Path: "/app/web/d"})
	must(create("/free", 1000))
}

// TestSoftLimits are reported once when they are crossed, by transactions that have taken place.
func TestSoftLimits(t *testing.T) {
	tree := NewTree()
	tree.SetQuotas([]access.Quota{{Path: "/", Nodes: access.Limit{Soft: 2}}})
	crossed := func(want string) {
		t.Helper()
		var got []string
		tree.QuotasCrossed(func(u QuotaUse) { got = append(got, fmt.Sprint(u.Path, " ", u.UsedNodes)) })
		if strings.Join(got, ", ") != want {
			t.Errorf("reported %q, want %q", got, want)
		}
	}
	a, b := Op{Kind: OpCreate, Path: "/a"}, Op{Kind: OpCreate, Path: "/b"}
	mustApply(t, tree, Txn{Zxid: 1}, a)
	crossed("")
	if _, _, err := tree.Apply(Txn{Zxid: 2}, []Op{b, b}, nil, nil); err == nil {
		t.Fatal("the node was created twice")
	}
	crossed("")
	mustApply(t, tree, Txn{Zxid: 2}, b)
	mustApply(t, tree, Txn{Zxid: 3}, Op{Kind: OpCreate, Path: "/c"})
	crossed("/ 4")
	mustApply(t, tree, Txn{Zxid: 4}, Op{Kind: OpCreate, Path: "/d"})
	crossed("")
	mustApply(t, tree, Txn{Zxid: 5}, Op{Kind: OpDelete, Path: "/b"}, Op{Kind: OpDelete, Path: "/c"}, Op{Kind: OpDelete, Path: "/d"})
	crossed("")
	mustApply(t, tree, Txn{Zxid: 6}, b)
	crossed("/ 3")
	tree.SetQuotas([]access.Quota{{Path: "/b", Nodes: access.Limit{Soft: 1}}, {Path: "/a", Nodes: access.Limit{Soft: 1}}, {Path: "/"}})
	crossed("")
}
