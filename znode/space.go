package znode

import (
	"cmp"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

// These values are part of feature level 7: changing them changes which writes are applied.
const (
	// nodeOverheadBytes estimates the memory of a node besides its path and data.
	nodeOverheadBytes = 250

	// fullRewriteBytesMax is how much non-ephemeral data a transaction may overwrite in a full
	// cluster, unless the transaction frees space overall. Overwriting needs memory even without
	// growth, because a snapshot in progress retains the old values.
	fullRewriteBytesMax = 64 << 10
)

// These values are part of feature level 9.
const (
	// metadataFreeBytes is how much of a node's path and ACL is exempt from a quota's metadata
	// allowance. The node limit already bounds that memory.
	metadataFreeBytes = 256

	// aclEntryBytes and aclOverheadBytes estimate the memory of an ACL besides its text.
	aclEntryBytes    = 32
	aclOverheadBytes = 128

	// pathStepBytes is the granularity at which a full cluster counts path length, so that most
	// renames do not count as growth.
	pathStepBytes = 64

	// resultOverheadBytes bounds a typical encoded result without its path and data.
	resultOverheadBytes = 96
)

// NodeFootprint is one node's share of [Tree.Footprint].
func NodeFootprint(path string, dataBytes int64) int64 {
	return dataBytes + int64(len(path)) + nodeOverheadBytes
}

// Footprint estimates the memory that the tree needs when it is loaded from a snapshot, in bytes,
// without [Tree.ACLFootprint]. It is the same on every replica.
func (t *Tree) Footprint() int64 { return t.dataBytes + t.pathBytes + t.count*nodeOverheadBytes }

// ACLFootprint estimates the memory of the tree's ACLs. Nodes with equal ACLs share one.
func (t *Tree) ACLFootprint() int64 { return t.aclBytes }

// ACLFootprint estimates the memory of n's ACL. Each name is stored twice, in the list and in its
// text form. n may be nil.
func (n *Node) ACLFootprint() int64 {
	if n.acl() == nil {
		return 0
	}
	return aclOverheadBytes + 2*n.aclSize()
}

// aclSize returns the size of n's ACL in bytes. Nodes with equal ACLs share them in memory, but
// each node is charged the full size, because a snapshot stores the ACL once per node.
func (n *Node) aclSize() int64 {
	a := n.acl()
	if a == nil {
		return 0
	}
	return int64(len(a.text) + len(a.list)*aclEntryBytes)
}

// metadata returns the path and ACL bytes that n counts against a quota's allowance. n may be nil.
func (n *Node) metadata() int64 {
	if n == nil {
		return 0
	}
	return max(int64(len(n.at.path))+n.aclSize()-metadataFreeBytes, 0)
}

// checkSpace applies txn.Full and txn.Capacity to the transaction in progress, which has added
// aclBytes to [Tree.ACLFootprint]. Users, roles and quotas are exempt, so that administrators can
// always change them.
func (t *Tree) checkSpace(txn *Txn, aclBytes int64) *Error {
	if !txn.Full && !t.exceedsCapacity(txn, 0) {
		return nil
	}
	grown, rewritten := t.growth(txn)
	if txn.Rules.Has(feature.Accounts) {
		grown += aclBytes
	}
	if grown > 0 || grown == 0 && rewritten > fullRewriteBytesMax {
		return txn.noSpace()
	}
	return nil
}

// growth returns the bytes that the current transaction adds, as measured by [Txn.weight], and the
// bytes of non-ephemeral data that it replaces.
func (t *Tree) growth(txn *Txn) (grown, rewritten int64) {
	for _, s := range t.undo {
		if access.Reserved(cmp.Or(s.new, s.old).at.path) && !txn.LimitReserved {
			continue
		}
		grown += txn.weight(s.new) - txn.weight(s.old)
		if s.old != nil && s.new != nil && !sameData(s.old, s.new) && s.new.Kind() != Ephemeral {
			rewritten += s.new.data.len()
		}
	}
	return grown, rewritten
}

// exceedsCapacity reports whether the tree's footprint plus extra bytes exceeds txn.Capacity.
func (t *Tree) exceedsCapacity(txn *Txn, extra int64) bool {
	if txn.Rules.Has(feature.Accounts) {
		extra += t.aclBytes
	}
	return txn.Capacity > 0 && t.Footprint()+extra > txn.Capacity
}

// sameData reports whether two successive versions of a node differ only in metadata.
func sameData(old, next *Node) bool { return old.version == next.version }

// weight returns the size in bytes that is charged for n in a full cluster. n may be nil.
func (txn *Txn) weight(n *Node) int64 {
	if n == nil {
		return 0
	}
	weight := nodeOverheadBytes + n.data.len()
	if txn.Rules.Has(feature.Accounts) {
		weight += int64(len(n.at.path)/pathStepBytes*pathStepBytes) + n.aclSize()
	}
	return weight
}

// checkResults applies txn.ResultBytesMax.
func (txn *Txn) checkResults(results []Result) *Error {
	if txn.ResultBytesMax == 0 {
		return nil
	}
	var bytes int64
	for i := range results {
		bytes += int64(resultOverheadBytes + len(results[i].Path) + len(results[i].Data))
	}
	if bytes > txn.ResultBytesMax {
		return &Error{Code: CodeThrottled}
	}
	return nil
}

func (txn *Txn) noSpace() *Error {
	if txn.Full {
		return &Error{Code: CodeNoSpace}
	}
	return &Error{Code: CodeNoSpace, Detail: "the connected server lacks the memory or disk space for this write"}
}
