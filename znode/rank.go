package znode

import (
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// These values are part of feature level 13.
const (
	// smallNodeBytes is the maximum size of a small node, counting its data, long path and ACL. It
	// is enough for an election candidate's value or a service instance.
	smallNodeBytes = 4 << 10

	// smallUpdateBytes is the most that a small update may add to a node. It is enough for a vote,
	// a decision, a counter or a token bucket.
	smallUpdateBytes = 64

	// sessionLeaseMS is the longest TTL at which an etcd lease is treated like a session. It equals
	// the maximum session timeout.
	sessionLeaseMS = 10 * 60 * 1000
)

// A rank is the number of quarters of the headroom that a transaction may fill. Clients do not
// declare a write's purpose, so the rank is inferred from the transaction's effects. The more a
// transaction looks like adding new data, the lower its rank.
type rank int64

const (
	rankData    rank = iota // everything else
	rankRecord              // a fenced write, or a small node that expires
	rankOutcome             // releasing an ephemeral node, or a small conditional update
	rankPrelude             // setup for a lock: an empty container or an etcd lease
	rankHold                // a small ephemeral node
)

func (r rank) share(headroom int64) int64 { return headroom / int64(rankHold) * int64(r) }

// traits holds the properties of a transaction that determine the rank of its steps.
type traits struct {
	acquires    bool     // creates an ephemeral node
	releases    bool     // deletes an ephemeral node from an earlier transaction
	fenced      bool     // checks an ephemeral node, or the czxid of any node
	lines       []string // parent paths of the checked ephemeral nodes
	conditional bool     // increments a node, takes tokens, or sets a node with a guard
}

func (t *Tree) traits(txn *Txn, ops []Op) traits {
	tr := traits{conditional: txn.Conditional, fenced: txn.Fenced}
	for _, s := range t.undo {
		switch {
		case s.old == nil && s.new.Kind() == Ephemeral:
			tr.acquires = true
		case s.releases() && s.old.czxid != txn.Zxid:
			tr.releases = true
		}
	}
	for i := range ops {
		switch op := &ops[i]; {
		case op.Kind == OpIncr, op.Kind == OpDraw, op.Kind == OpReserve, op.Kind == OpSet && op.Guard != (Guard{}):
			tr.conditional = true
		case op.Kind == OpCheck:
			if n := t.Get(op.Path); n != nil && n.Kind() == Ephemeral {
				tr.fenced, tr.lines = true, append(tr.lines, nodepath.Parent(op.Path))
			} else if _, ok := op.Guard.Czxid(); ok {
				tr.fenced = true
			}
		}
	}
	slices.Sort(tr.lines)
	return tr
}

// rank returns the rank of the current transaction, which consists of ops. This is the lowest rank
// among the steps that add memory. However, a fenced transaction has at least rankRecord, and one
// that deletes an earlier transaction's ephemeral node has at least rankOutcome. A transaction that
// [Tree.startsOnce] detects always has rankData.
func (t *Tree) rank(txn *Txn, ops []Op) rank {
	if t.startsOnce() != "" {
		return rankData
	}
	tr, lowest := t.traits(txn, ops), rankHold
	for _, s := range t.undo {
		if s.growth() > 0 {
			lowest = min(lowest, tr.rank(s, txn.Zxid))
		}
	}
	switch {
	case tr.releases:
		return max(lowest, rankOutcome)
	case tr.fenced:
		return max(lowest, rankRecord)
	}
	return lowest
}

// rank ranks a step of transaction zxid that creates or enlarges a node.
func (tr *traits) rank(s step, zxid Zxid) rank {
	n := s.new
	if n.data.len()+n.metadata() > smallNodeBytes {
		return rankData
	}
	created, empty := s.old == nil, n.data.len() == 0
	isParent := created && n.Newest().children() > 0
	// A bucket is created and then updated in one transaction, so this covers both steps.
	newProvisional := n.czxid == zxid && n.isProvisional() && n.data.len() <= provisionalBytes
	switch kind := n.Kind(); {
	case n.isHold(), kind == Container && empty && isParent, created && tr.marksHold(n):
		return rankHold
	case newProvisional && tr.acquires && n.Newest().children() > 0:
		return rankHold // a semaphore
	case newProvisional && tr.conditional:
		return rankOutcome // a token bucket
	case kind == Container && empty, n.isSessionLease():
		return rankPrelude
	case !created && tr.conditional && s.growth() <= smallUpdateBytes:
		return rankOutcome
	case kind == TTL, n.Lease() != 0, isParent && (empty || tr.acquires):
		return rankRecord
	}
	return rankData
}

// isHold reports whether n is a session's ephemeral node, or is the key of an etcd lock or
// election.
func (n *Node) isHold() bool {
	return n.Kind() == Ephemeral && (n.Lease() == 0 || n.isNamedAfterLease())
}

// isNamedAfterLease reports whether a leased key ends with its lease ID, as those of etcd's locks
// and elections do. Apply depends on it, so it may change only with a feature level.
func (n *Node) isNamedAfterLease() bool {
	var digits [17]byte
	return strings.HasSuffix(n.at.path, string(strconv.AppendInt(digits[:0], n.Lease(), 16)))
}

func (n *Node) isSessionLease() bool {
	return n.Kind() == TTL && n.data.len() == 0 && n.rare().ttlMS <= sessionLeaseMS &&
		nodepath.Name(nodepath.Parent(n.at.path)) == LeasesName
}

// marksHold reports whether n is the marker node that a client creates after acquiring a lock with
// a lock-delay. The marker must be a sibling of an ephemeral node that the transaction checks.
func (tr *traits) marksHold(n *Node) bool {
	_, inLine := slices.BinarySearch(tr.lines, nodepath.Parent(n.at.path))
	return inLine && n.Name() == layout.MarkName
}

// startsOnce detects a transaction that takes the lock of the Once recipe, which a client does just
// before it runs the action that the recipe guards. It returns the lock's path if the transaction
// creates the lock's container and the Once retains an earlier result, and otherwise "". Taking
// this lock is ranked as new data, below the fenced write that stores the action's result, so that
// the action does not start unless its result can be stored. If the result were rejected, released
// clients would run the action again.
func (t *Tree) startsOnce() (lock string) {
	for _, s := range t.undo {
		if s.old != nil || s.new.Kind() != Container || !strings.HasPrefix(s.new.Name(), layout.OnceKeyPrefix) {
			continue
		}
		if root, ok := strings.CutSuffix(s.in.path, "/"+layout.OnceLocksName); ok {
			t.Children(root+"/"+layout.OnceResultsName, "", func(name string, result *Node) bool {
				if result.Kind() == TTL && strings.HasPrefix(name, layout.OnceKeyPrefix) {
					lock = s.new.at.path
				}
				return false
			})
		}
	}
	return lock
}

// checkOnce rejects a transaction that takes the lock of the Once recipe (see [Tree.startsOnce]) if
// a byte quota is full. The lock has no data, so the ordinary quota check would allow it.
func (t *Tree) checkOnce() *Error {
	for _, q := range t.quotas.charged {
		if q.Bytes.Hard == 0 || q.UsedBytes < q.Bytes.Hard {
			continue
		}
		if lock := t.startsOnce(); lock != "" {
			return q.refusal(lock, "bytes of data", q.Bytes.Hard, q.UsedBytes, q.UsedBytes+1)
		}
		break
	}
	return nil
}
