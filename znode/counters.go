package znode

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// raisedCounterMax is the highest value to which a client can raise a counter. It is low enough
// that the counter cannot overflow through later writes, or through the gap that a restore or
// promotion adds to it; see [Record.hasHeadroom].
const raisedCounterMax = 1 << 48

// Counters holds a node's sequence counter and data version. A client that copies a node with
// ordinary writes sets them so that the copy does not reuse the original's suffixes and versions.
type Counters struct {
	Sequence int64 // the suffix of the next sequential child
	Version  int64
}

// SequenceOf returns the number that a sequential create may have appended to the name at path. It
// reports false unless the last ten characters are digits that start with two zeros, because other
// numbers are more likely timestamps or telephone numbers. A queue item's delay or retry suffix is
// removed first.
func SequenceOf(path string) (sequence int64, ok bool) {
	path = layout.WithoutDelay(path)
	digits := path[max(len(path)-layout.SequenceDigits, 0):]
	n, err := strconv.ParseUint(digits, 10, 64)
	return int64(n), err == nil && strings.HasPrefix(digits, "00")
}

// raiseCounters applies op.Counters to n, which must not be in the tree yet.
func (n *Node) raiseCounters(txn *Txn, op *Op) *Error {
	c := op.Counters
	switch {
	case c == nil:
		return nil
	case min(c.Sequence, c.Version) < 0 || max(c.Sequence, c.Version) > raisedCounterMax:
		return &Error{Code: CodeBadArguments, Path: op.Path, Detail: "a counter is out of range"}
	case n.Kind() == Ephemeral && !(txn.Rules.Has(feature.Refills) && isWaiter(n) && *c == Counters{Version: 1}):
		return &Error{Code: CodeBadArguments, Path: op.Path, Detail: "the counters of an ephemeral node cannot be raised"}
	}
	n.version = max(n.version, c.Version)
	n.setChildren(n.pzxid(), max(n.Created(), c.Sequence), n.children())
	if n.Kind() == Container && n.rare().role != 0 && c.Sequence > 0 && layout.MayHoldItems(n.at.path) {
		n.setRole(n.extra.role | roleQueue) // an empty queue is imported with its counter, but no item
	}
	n.hash = n.contentHash() + n.metaHash()
	return nil
}

// raise applies an OpRaise to n. Of n's stat, only the cversion changes.
func (t *Tree) raise(txn *Txn, op *Op, n *Node) (Result, *Error) {
	next := *n
	if err := cmp.Or(permit(txn.Caller, access.Create, n), next.raiseCounters(txn, op)); err != nil {
		return Result{}, err
	}
	t.do(step{old: n, new: &next})
	return Result{Path: op.Path, Kind: op.Kind, Stat: next.Stat()}, nil
}

// mayRaise checks the permission to raise n's sequence counter, if op does so. It requires
// permission to create children of n, because a caller with that permission could advance the
// counter anyway by creating nodes.
func mayRaise(caller *access.Caller, op *Op, n *Node) *Error {
	if op.Counters == nil || op.Counters.Sequence <= n.Created() {
		return nil
	}
	return permit(caller, access.Create, n)
}
