package export

import (
	"cmp"
	"iter"

	"github.com/coxswain-io/coxswain/znode"
)

// Pair is a node in two subtrees. One of the two is nil if only the other subtree has the path.
type Pair struct{ Old, New *Node }

// Same reports whether both subtrees have the node, and the same one.
func (p Pair) Same() bool { return p.Old != nil && p.New != nil && p.Old.Same(p.New) }

// Path returns the path of the node.
func (p Pair) Path() string {
	if p.Old != nil {
		return p.Old.Path
	}
	return p.New.Path
}

// Unreadable reports whether it is unknown if the two are the same, because a user could not read one of them.
func (p Pair) Unreadable() bool {
	return p.Old != nil && p.Old.Unreadable || p.New != nil && p.New.Unreadable
}

// Difference is a node that differs, as diff prints it. An absent side does not have the node.
type Difference struct {
	From *Line `json:"from,omitempty"`
	To   *Line `json:"to,omitempty"`
}

// Difference returns what diff prints of a pair: the lines of an export, without the transactions.
func (p Pair) Difference() Difference {
	line := func(n *Node) *Line {
		if n == nil {
			return nil
		}
		plain := *n
		plain.Mzxid, plain.Counters = 0, znode.Counters{}
		l := NewLine(&plain)
		return &l
	}
	return Difference{line(p.Old), line(p.New)}
}

// Sides returns the sides that have the node, each with its sign: - for From, + for To.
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

// Compare returns the nodes of two subtrees side by side. Both must be in the given order of their paths. An error of either is the last
// element.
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
