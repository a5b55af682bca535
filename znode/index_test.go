package znode

import (
	"slices"
	"testing"
)

// These paths have the same shard and key.
const collidingA, collidingB = "/10199340", "/12342393"

func TestIndexSeparatesCollidingPaths(t *testing.T) {
	node := func(path string) *Node { return &Node{at: &place{path: path}} }
	for _, paths := range [][2]string{{collidingA, collidingB}, {collidingB, collidingA}} {
		x := newIndex()
		a, b := node(paths[0]), node(paths[1])
		sa, ka := x.locate(paths[0])
		if sb, kb := x.locate(paths[1]); sa != sb || ka != kb {
			t.Fatalf("%v do not collide", paths)
		}
		check := func(step string, wantA, wantB *Node) {
			t.Helper()
			want := slices.DeleteFunc([]*Node{wantA, wantB}, func(n *Node) bool { return n == nil })
			if x.get(paths[0]) != wantA || x.get(paths[1]) != wantB || len(slices.Collect(x.shard(shardOf(paths[0])))) != len(want) {
				t.Fatalf("wrong nodes after %s", step)
			}
			for _, n := range want {
				if x.add(node(n.Path())) {
					t.Fatalf("%s was added twice after %s", n.Path(), step)
				}
			}
		}
		x.add(a)
		check("one add", a, nil)
		x.add(b)
		check("two adds", a, b)
		a, b = node(paths[0]), node(paths[1])
		x.replace(a)
		x.replace(b)
		check("replacing both", a, b)
		x.remove(paths[0])
		check("removing the first", nil, b)
		x.add(a)
		check("adding it again", a, b)
		x.remove(paths[1])
		check("removing the second", a, nil)
	}
}
