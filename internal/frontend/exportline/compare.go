package exportline

import (
	"cmp"
	"iter"

	"github.com/coxswain-io/coxswain/znode"
)

// A Pair holds the nodes at the same path in two subtrees. Old or New is nil if that subtree lacks
// the path.
type Pair struct{ Old, New *Node }

// Same reports whether the node exists and is equal in both subtrees.
func (p Pair) Same() bool { return p.Old != nil && p.New != nil && p.Old.Same(p.New) }

// Path returns the path of the node.
func (p Pair) Path() string {
	if p.Old != nil {
		return p.Old.Path
	}
	return p.New.Path
}

// Unreadable reports whether either node was unreadable, so that the two cannot be compared.
func (p Pair) Unreadable() bool {
	return p.Old != nil && p.Old.Unreadable || p.New != nil && p.New.Unreadable
}

// A Difference describes a node that differs, as diff prints it. From or To is nil if that side
// lacks the node.
type Difference struct {
	From *Line `json:"from,omitempty"` // the node on the first side; absent if only the second has it
	To   *Line `json:"to,omitempty"`   // the node on the second side; absent if only the first has it
}

// Difference converts p to export lines, omitting zxids, due times, counters and leases.
func (p Pair) Difference() Difference {
	line := func(n *Node) *Line {
		if n == nil {
			return nil
		}
		plain := *n
		plain.Mzxid, plain.DueMS, plain.Counters, plain.Key = 0, 0, znode.Counters{}, Key{}
		l := NewLine(&plain)
		return &l
	}
	return Difference{line(p.Old), line(p.New)}
}

// Sides yields each side that has the node, with its sign: "-" for From and "+" for To.
func (d Difference) Sides() iter.Seq2[string, *Line] {
	return func(yield func(string, *Line) bool) {
		if d.From != nil && !yield("-", d.From) {
			return
		}
		if d.To != nil {
			yield("+", d.To)
		}
	}
}

// Compare pairs up the nodes of two subtrees by path. Both sequences must be sorted by compare. An
// error from either sequence is yielded last.
func Compare(before, after iter.Seq2[Node, error], compare func(a, b string) int) iter.Seq2[Pair, error] {
	return func(yield func(Pair, error) bool) {
		nextOld, stopOld := iter.Pull2(before)
		defer stopOld()
		nextNew, stopNew := iter.Pull2(after)
		defer stopNew()
		a, errA, moreA := nextOld()
		b, errB, moreB := nextNew()
		for moreA || moreB {
			if err := cmp.Or(errA, errB); err != nil {
				yield(Pair{}, err)
				return
			}
			order := 0
			switch {
			case !moreB:
				order = -1
			case !moreA:
				order = 1
			default:
				order = compare(a.Path, b.Path)
			}
			var p Pair
			if order <= 0 {
				node := a
				p.Old = &node
				a, errA, moreA = nextOld()
			}
			if order >= 0 {
				node := b
				p.New = &node
				b, errB, moreB = nextNew()
			}
			if !yield(p, nil) {
				return
			}
		}
	}
}
