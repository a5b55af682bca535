package znode

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

// bushyTree returns the same tree for the same seed. It has quotas, ACLs, sessions, leases, containers
// and directories on both sides of fewMax.
func bushyTree(t *testing.T, seed uint64) *Tree {
	g, tree := newGenerator(seed), NewTree()
	tree.SetQuotas([]access.Quota{
		{Path: "/", Nodes: access.Limit{Soft: 100}},
		{Path: "/e/keys", Nodes: access.Limit{Soft: 20}, Bytes: access.Limit{Hard: 1 << 20}},
	})
	dirs := []string{"/e/keys", "/e/keys", "/e/keys", "/e/other", "/e/other/050", "/e/keys/100"}
	for _, id := range []int64{1, 2} {
		mustApply(t, tree, g.next(), Op{Kind: OpCreate, Path: LeasePath("/e/keys", id), Mode: ModePersistentTTL, TTLMS: 1000, Flags: CreateParents})
	}
	for range g.IntN(600) {
		op := Op{
			Kind: OpCreate, Path: fmt.Sprintf("%s/%03d", dirs[g.IntN(len(dirs))], g.IntN(300)), Data: make([]byte, g.IntN(1000)),
			Flags: []CreateFlags{CreateParents, CreateContainers}[g.IntN(2)],
		}
		switch g.IntN(10) {
		case 0, 1, 2:
			op.Mode = ModeEphemeral
		case 3, 4, 5:
			op.Lease = new(1 + g.Int64N(2))
		case 6:
			op.Mode, op.TTLMS = ModePersistentTTL, 1+g.Int64N(1000)
		case 7:
			op.ACL = access.List{{Perms: []access.Perms{access.Read, access.All}[g.IntN(2)], ID: access.Anyone}}
		case 8:
			if g.IntN(20) == 0 {
				op.Path += strings.Repeat("x", MaxPathBytes) // which a transaction without LongPaths cannot delete
			}
		}
		txn := g.next()
		txn.Owner, txn.Rules = 1+txn.Owner/3, feature.Newest.Rules()
		tree.Apply(txn, []Op{op}, nil, nil)
	}
	return tree
}

// deleteSingly is the reference for a bulk delete: one operation per path, in one transaction.
func deleteSingly(tree *Tree, txn Txn, paths []string, last *Error) (changes []Change, attempted int, err *Error) {
	changes, err = tree.Transact(txn, nil, func(do func(*Op) *Error) *Error {
		for _, path := range paths {
			attempted++
			if err := do(&Op{Kind: OpDelete, Path: path}); err != nil {
				return err
			}
		}
		return last
	})
	return changes, attempted, err
}

func pathsOf(nodes []*Node) (paths []string) {
	for _, n := range nodes {
		paths = append(paths, n.Path())
	}
	return paths
}

// versionsOf describes all that watches and the history can read from changes.
func versionsOf(changes []Change, sharesParents bool) (all []any) {
	for _, c := range changes {
		all = append(all, c.Type, c.Path, c.New == nil)
		for _, n := range []*Node{c.Old, c.OldParent, c.NewParent} {
			if sharesParents && n != c.Old {
				all = append(all, n.Path(), n.pzxid(), n.ACL(), n.Newest().hash)
			} else {
				all = append(all, n.Record(), n.Stat(), n.hash, n.Newest().hash)
			}
		}
	}
	return all
}

// derivedOf returns what compareTrees leaves out.
func derivedOf(tree *Tree) []any {
	all := []any{tree.Footprint(), tree.ACLFootprint(), tree.AllQuotas(), len(tree.leased)}
	for _, id := range []int64{1, 2} {
		all = append(all, pathsOf(tree.Leased(LeasePath("/e/keys", id))))
	}
	tree.QuotasCrossed(func(u QuotaUse) { all = append(all, u) })
	return all
}

func TestBulkDeletesEqualSingleOnes(t *testing.T) {
	seeds := uint64(100)
	if testing.Short() {
		seeds = 10
	}
	codes := map[Code]int{}
	for seed := range seeds {
		g, bulk, single := newGenerator(^seed), bushyTree(t, seed), bushyTree(t, seed)
		snapshot := &openSnapshot{Snapshot: bulk.Snapshot(), want: records(bulk), digest: bulk.Digest(), unread: g.Perm(shardCount)}
		for step := range 4 {
			at := fmt.Sprintf("seed %d step %d", seed, step)
			txn, before := g.next(), nodes(bulk)
			txn.Zxid, txn.Full = txn.Zxid+10_000, g.IntN(2) == 0
			txn.Rules = feature.Newest.Rules()
			dir := []string{"/e/keys", "/e/keys", "/e/other", "/e/other/050"}[g.IntN(4)]
			var got, want []Change
			var gotErr, wantErr, last *Error
			if g.IntN(3) == 0 {
				last = &Error{Code: CodeMismatch} // forces a rollback
			}
			switch g.IntN(5) {
			case 0:
				want, _, _ = deleteSingly(single, txn, ephemerals(single, 1), nil)
				got = bulk.CloseOwner(txn, 1, nil)
			case 1:
				lease := LeasePath("/e/keys", 1)
				want, _, _ = deleteSingly(single, txn, append([]string{lease}, pathsOf(single.Leased(lease))...), nil)
				got, _, _ = deleteSingly(bulk, txn, []string{lease}, nil)
				got = bulk.EndLeases(txn.Zxid, got)
			case 2:
				var paths []string
				single.Walk(dir, "", func(n *Node) bool {
					paths = append(paths, n.Path())
					return true
				})
				if len(paths) == 0 {
					continue
				}
				slices.Reverse(paths)
				want, _, wantErr = deleteSingly(single, txn, paths, last)
				got, gotErr = bulk.Edit(txn, nil, func(e *Editor) *Error {
					if err := e.Do(&Op{Kind: OpDeleteTree, Path: dir}); err != nil {
						t.Fatalf("%s: %v", at, err)
					}
					return last
				})
			default:
				var doomed []*Node
				leaves := g.IntN(3) > 0
				for _, parent := range []string{dir, "/e/keys/100"} {
					bulk.Children(parent, fmt.Sprintf("%03d", g.IntN(150)), func(_ string, n *Node) bool {
						if n.children() == 0 || !leaves {
							doomed = append(doomed, n)
						}
						return g.IntN(200) > 0
					})
				}
				txn.Caller = new(access.Table).StrictCaller(access.Identity{})
				txn.Rules = (feature.BulkDeletes - feature.Level(g.IntN(2))).Rules() // also with short paths
				var gotN, wantN int
				want, wantN, wantErr = deleteSingly(single, txn, pathsOf(doomed), last)
				got, gotErr = bulk.Edit(txn, nil, func(e *Editor) (err *Error) {
					if gotN, err = e.Delete(doomed); err != nil {
						return err
					}
					return last
				})
				if gotN != wantN {
					t.Fatalf("%s: attempted %d deletes, want %d", at, gotN, wantN)
				}
			}
			codes[codeOf(gotErr)]++
			shared := txn.Rules.Has(feature.BulkDeletes)
			if !reflect.DeepEqual(gotErr, wantErr) || !reflect.DeepEqual(versionsOf(got, shared), versionsOf(want, shared)) {
				t.Fatalf("%s: got %v, %v; want %v, %v", at, got, gotErr, want, wantErr)
			}
			if a, b := derivedOf(bulk), derivedOf(single); !reflect.DeepEqual(a, b) {
				t.Fatalf("%s: got %v, want %v", at, a, b)
			}
			checkUndo(t, at, before, got, nodes(bulk))
			compareTrees(t, bulk, single)
			for range shardCount / 8 {
				snapshot.read()
			}
		}
		for len(snapshot.unread) > 0 {
			snapshot.read()
		}
		snapshot.verify(t, fmt.Sprint("seed ", seed))
		checkTree(t, bulk)
	}
	for _, code := range []Code{codeOf(nil), CodeMismatch, CodeNoAuth, CodeNotEmpty, CodeTooLarge} {
		if codes[code] == 0 && !testing.Short() {
			t.Errorf("no transaction ended with %v: %v", code, codes)
		}
	}
}

// Transact is like [Tree.Edit], but passes only [Editor.Do] to run.
func (t *Tree) Transact(txn Txn, changes []Change, run func(do func(*Op) *Error) *Error) ([]Change, *Error) {
	return t.Edit(txn, changes, func(e *Editor) *Error { return run(e.Do) })
}
