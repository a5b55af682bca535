package kv

import (
	"cmp"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/znode"
)

// lease returns the node of lease id, or nil if there is none. Only a TTL node counts as a lease,
// because another kind of node at that path would never expire.
func (e *evaluation) lease(id int64) (*znode.Node, *znode.Error) {
	path := e.Lease(id)
	if err := e.permit(access.Read, path); err != nil && !e.hasKeyGrant(access.Read) {
		return nil, err
	}
	if n := e.Tree.Get(path); n != nil && n.Kind() == znode.TTL {
		return n, nil
	}
	return nil, nil
}

// An Election is the latest leader election.
type Election struct {
	ClockMS int64 // its cluster time

	// ImportedAt is the zxid of the first import from etcd since the election, or 0. An imported
	// lease has a touch time in the past, but is newer than the election.
	ImportedAt znode.Zxid
}

// LeaseDeadline returns the cluster time at which the TTL node n expires. If n is a lease, a
// later election restarts its TTL. Repeated elections must not keep a dead client's locks
// alive, so together they add at most one TTL. A lease in a standby has its source's deadline. n may
// be nil.
func LeaseDeadline(n *znode.Node, e Election) (deadlineMS int64, restarted bool) {
	if n == nil || n.Kind() != znode.TTL {
		return 0, false
	}
	r := n.Record()
	if r.Origin.DeadlineMS != 0 {
		return r.Origin.DeadlineMS, false
	}
	if e.ClockMS <= r.TouchMS || e.ImportedAt != 0 && r.Mzxid >= e.ImportedAt || !keyspace.IsLease(r.Path) {
		return r.TouchMS + r.TTLMS, false
	}
	return min(e.ClockMS, r.TouchMS+r.TTLMS) + r.TTLMS, true
}

func (e *evaluation) grant(op *Op, r *Result) *znode.Error {
	r.TTL = min(max(op.TTL, TTLMin), TTLMax)
	return e.changeLease(access.Create, znode.Op{
		Kind: znode.OpCreate, Path: e.Lease(op.Lease), Mode: znode.ModePersistentTTL, TTLMS: r.TTL * 1000, Flags: znode.CreateParents,
	})
}

// useLease runs a Revoke, Renew or Inspect.
func (e *evaluation) useLease(op *Op, r *Result) *znode.Error {
	n, err := e.lease(op.Lease)
	switch {
	case n == nil && op.Kind == Revoke:
		return cmp.Or(err, &znode.Error{Code: CodeLeaseNotFound})
	case n == nil:
		return err
	case op.Kind == Revoke:
		e.advances = e.advances || e.Tree.HasLeased(n.Path())
		return e.changeLease(access.Delete, znode.Op{Kind: znode.OpDelete, Path: n.Path()})
	}
	record := n.Record()
	r.TTL = max(record.TTLMS/1000, 1)
	if op.Kind == Renew {
		return e.changeLease(access.Write, znode.Op{Kind: znode.OpSet, Path: n.Path(), Data: n.Data()})
	}
	deadline, _ := LeaseDeadline(n, e.Election)
	r.Remaining = min(max(deadline-e.ClockMS-1, 0)/1000, r.TTL)
	if !op.Query.CountOnly {
		r.Nodes = e.Tree.Leased(n.Path())
	}
	for _, key := range r.Nodes {
		err = cmp.Or(err, e.permitNode(key))
	}
	return err
}

func (e *evaluation) leases(r *Result) *znode.Error {
	denied := e.permit(access.Read, e.Leases())
	if denied != nil && !e.hasKeyGrant(access.Read) {
		return denied
	}
	e.Tree.Children(e.Leases(), "", func(name string, n *znode.Node) bool {
		if n.Kind() == znode.TTL && keyspace.LeaseID(name) != 0 && (denied == nil || e.grantsLeased(access.Read, n.Path())) {
			r.Nodes = append(r.Nodes, n)
		}
		return true
	})
	if e.budget < 0 {
		return interval{dir: e.Keys}.tooWide()
	}
	return nil
}
