package etcd

import (
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/coxswain-io/coxswain/internal/core/kv"
)

var (
	sortFields = map[pb.RangeRequest_SortTarget]kv.Field{
		pb.RangeRequest_KEY: kv.FieldKey, pb.RangeRequest_VERSION: kv.FieldVersion, pb.RangeRequest_CREATE: kv.FieldCreate,
		pb.RangeRequest_MOD: kv.FieldMod, pb.RangeRequest_VALUE: kv.FieldValue,
	}

	// errUnknownCompare rejects a comparison with an unknown target or result. etcd treats such a
	// comparison as true, which would leave a write unguarded.
	errUnknownCompare = status.Error(codes.InvalidArgument, "coxswain: unknown target or result in a comparison")
)

func rangeOp(r *pb.RangeRequest) (kv.Op, error) {
	sort, known := sortFields[r.GetSortTarget()]
	switch {
	case len(r.GetKey()) == 0:
		return kv.Op{}, rpctypes.ErrGRPCEmptyKey
	case !known, r.SortOrder < pb.RangeRequest_NONE, r.SortOrder > pb.RangeRequest_DESCEND:
		return kv.Op{}, rpctypes.ErrGRPCInvalidSortOption
	}
	return kv.Op{Kind: kv.Range, Span: kv.Span{Key: string(r.Key), End: string(r.RangeEnd)}, Revision: r.Revision, Brief: r.KeysOnly, Query: kv.Query{
		Limit: r.Limit, CountOnly: r.CountOnly, Sort: sort, Descend: r.SortOrder == pb.RangeRequest_DESCEND,
		MinCreate: r.MinCreateRevision, MaxCreate: r.MaxCreateRevision, MinMod: r.MinModRevision, MaxMod: r.MaxModRevision,
	}}, nil
}

func putOp(r *pb.PutRequest) (kv.Op, error) {
	switch {
	case len(r.GetKey()) == 0:
		return kv.Op{}, rpctypes.ErrGRPCEmptyKey
	case r.IgnoreValue && len(r.Value) > 0:
		return kv.Op{}, rpctypes.ErrGRPCValueProvided
	case r.IgnoreLease && r.Lease != 0:
		return kv.Op{}, rpctypes.ErrGRPCLeaseProvided
	}
	return kv.Op{
		Kind: kv.Put, Span: kv.Span{Key: string(r.Key)}, Value: r.Value, Lease: r.Lease,
		KeepValue: r.IgnoreValue, KeepLease: r.IgnoreLease, Brief: !r.PrevKv,
	}, nil
}

func deleteOp(r *pb.DeleteRangeRequest) (kv.Op, error) {
	if len(r.GetKey()) == 0 {
		return kv.Op{}, rpctypes.ErrGRPCEmptyKey
	}
	return kv.Op{Kind: kv.Delete, Span: kv.Span{Key: string(r.Key), End: string(r.RangeEnd)}, Brief: !r.PrevKv}, nil
}

func compareOf(r *pb.Compare) (kv.Compare, error) {
	c := kv.Compare{
		Span:    kv.Span{Key: string(r.GetKey()), End: string(r.GetRangeEnd())},
		Equal:   r.GetResult() == pb.Compare_EQUAL,
		Less:    r.GetResult() == pb.Compare_LESS || r.GetResult() == pb.Compare_NOT_EQUAL,
		Greater: r.GetResult() == pb.Compare_GREATER || r.GetResult() == pb.Compare_NOT_EQUAL,
	}
	switch r.GetTarget() {
	case pb.Compare_VERSION:
		c.Field, c.Number = kv.FieldVersion, r.GetVersion()
	case pb.Compare_CREATE:
		c.Field, c.Number = kv.FieldCreate, r.GetCreateRevision()
	case pb.Compare_MOD:
		c.Field, c.Number = kv.FieldMod, r.GetModRevision()
	case pb.Compare_LEASE:
		c.Field, c.Number = kv.FieldLease, r.GetLease()
	case pb.Compare_VALUE:
		c.Field, c.Value = kv.FieldValue, r.GetValue()
	}
	switch {
	case c.Key == "":
		return c, rpctypes.ErrGRPCEmptyKey
	case c.Field == kv.FieldKey, !c.Equal && !c.Less && !c.Greater:
		return c, errUnknownCompare
	}
	return c, nil
}

// txnOp converts a transaction that may have opsMax conditions, and as many operations per branch.
func txnOp(r *pb.TxnRequest, opsMax, depth int) (op kv.Op, err error) {
	opsMax -= max(len(r.GetCompare()), len(r.GetSuccess()), len(r.GetFailure()))
	if opsMax < 0 {
		return op, rpctypes.ErrGRPCTooManyOps
	}
	op = kv.Op{Kind: kv.Txn, If: make([]kv.Compare, len(r.GetCompare()))}
	for i, c := range r.GetCompare() {
		if op.If[i], err = compareOf(c); err != nil {
			return op, err
		}
	}
	if op.Then, err = branchOps(r.GetSuccess(), opsMax, depth); err == nil {
		op.Else, err = branchOps(r.GetFailure(), opsMax, depth)
	}
	return op, err
}

func branchOps(requests []*pb.RequestOp, opsMax, depth int) (ops []kv.Op, err error) {
	if depth == 0 && len(requests) > 0 {
		return nil, rpctypes.ErrGRPCTooManyOps
	}
	ops = make([]kv.Op, len(requests))
	for i := 0; i < len(ops) && err == nil; i++ {
		switch r := requests[i].GetRequest().(type) {
		case *pb.RequestOp_RequestRange:
			ops[i], err = rangeOp(r.RequestRange)
		case *pb.RequestOp_RequestPut:
			ops[i], err = putOp(r.RequestPut)
		case *pb.RequestOp_RequestDeleteRange:
			ops[i], err = deleteOp(r.RequestDeleteRange)
		case *pb.RequestOp_RequestTxn:
			ops[i], err = txnOp(r.RequestTxn, opsMax, depth-1)
		default:
			err = rpctypes.ErrGRPCKeyNotFound // etcd returns the same error
		}
	}
	return ops, err
}

// A footprint lists the keys that a set of operations may put, and the spans that it may delete.
type footprint struct {
	puts    map[string]bool
	deletes []kv.Span
}

// footprintOf returns the keys that a transaction may put and the spans that it may delete. It
// returns false if some execution may put a key that it also puts or deletes elsewhere. It checks
// deletes, nested transactions and puts in that order, so that it accepts exactly the transactions
// that etcd accepts.
func footprintOf(txn *kv.Op) (either footprint, ok bool) {
	either.puts = map[string]bool{}
	for _, branch := range [...][]kv.Op{txn.Then, txn.Else} {
		all := footprint{puts: map[string]bool{}}
		for _, kind := range [...]kv.Kind{kv.Delete, kv.Txn, kv.Put} {
			for i := range branch {
				one, ok := footprint{}, true
				switch op := &branch[i]; {
				case op.Kind != kind:
				case kind == kv.Delete:
					one.deletes = []kv.Span{op.Span}
				case kind == kv.Txn:
					one, ok = footprintOf(op)
				default:
					one.puts = map[string]bool{op.Key: true}
				}
				if !ok || all.overwrites(one.puts) {
					return either, false
				}
				all.add(one)
			}
		}
		either.add(all)
	}
	return either, true
}

func (f *footprint) add(other footprint) {
	maps.Copy(f.puts, other.puts)
	f.deletes = append(f.deletes, other.deletes...)
}

// overwrites reports whether f puts or deletes any of keys. Like etcd, it ignores deletes whose
// range has no upper bound.
func (f *footprint) overwrites(keys map[string]bool) bool {
	for key := range keys {
		if f.puts[key] || slices.ContainsFunc(f.deletes, func(s kv.Span) bool { return s.Key == key && s.End == "" || s.Key <= key && key < s.End }) {
			return true
		}
	}
	return false
}
