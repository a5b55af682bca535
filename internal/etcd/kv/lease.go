package kv

import (
	"cmp"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/etcd/keyspace"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// lease returns the node of a lease, or nil. A node of another kind would never expire, so it is not
// a lease.
func (e *evaluation) lease(id int64) (*znode.Node, *znode.Error) {
	path := e.Lease(id)
	if err := e.permit(access.Read, path); err != nil {
		return nil, err
	}
	if n := e.Tree.Get(path); n != nil && n.Kind() == znode.TTL {
		return n, nil
	}
	return nil, nil
}

func (e *evaluation) grant(op *Op, r *Result) *znode.Error {
	r.TTL = min(max(op.TTL, TTLMin), TTLMax)
	return e.do(znode.Op{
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
		return e.do(znode.Op{Kind: znode.OpDelete, Path: n.Path()})
	}
	record := n.Record()
	r.TTL = max(record.TTLMS/1000, 1)
	if op.Kind == Renew {
		return e.do(znode.Op{Kind: znode.OpSet, Path: n.Path(), Data: n.Data()})
	}
	// The touch time is padded by one clock step.
	r.Remaining = min(max(record.TouchMS-session.MaxStepMS-e.ClockMS+record.TTLMS-1, 0)/1000, r.TTL)
	if !op.Query.CountOnly {
		r.Nodes = e.Tree.Leased(n.Path())
	}
	for _, key := range r.Nodes {
		err = cmp.Or(err, e.permitNode(key))
	}
	return err
}

func (e *evaluation) leases(r *Result) *znode.Error {
	e.Tree.Children(e.Leases(), "", func(name string, n *znode.Node) bool {
		if n.Kind() == znode.TTL && keyspace.LeaseID(name) != 0 {
			r.Nodes = append(r.Nodes, n)
		}
		return true
	})
	return e.permit(access.Read, e.Leases())
}
