package simulation

import (
	"fmt"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// etcdKeys are few, so that requests collide. Some are prefixes of others, and some need escapes.
// They are sorted.
var etcdKeys = []string{"/a", "/a/b", "/a/c", "/a0", "b", "b\x00", "c"}

// etcdLeaseIDs are few, so that they are reused.
const etcdLeaseIDs = 5

// draw returns a random request. It looks at the model, so that conditions are close calls.
func (e *etcdChecker) draw() proto.Message {
	switch n := e.rng.IntN(40); {
	case n < 8:
		return e.drawPut(oneOf(e.rng, etcdKeys...))
	case n < 20:
		return e.drawTxn(e.rng.Perm(len(etcdKeys)), 2)
	case n < 22:
		key, end := e.drawSpan()
		return &pb.DeleteRangeRequest{Key: key, RangeEnd: end, PrevKv: e.oneIn(2)}
	case n < 30:
		r := e.drawRange()
		r.Serializable = e.oneIn(5)
		if e.oneIn(2) {
			r.Revision = e.drawPast()
		}
		return r
	case n < 33:
		return &pb.LeaseGrantRequest{ID: 1 + e.rng.Int64N(etcdLeaseIDs), TTL: 1 + e.rng.Int64N(3)}
	case n < 35:
		return &pb.LeaseKeepAliveRequest{ID: e.drawLease()}
	case n < 37:
		return &pb.LeaseTimeToLiveRequest{ID: e.drawLease(), Keys: true}
	}
	return oneOf[proto.Message](e.rng,
		&pb.LeaseRevokeRequest{ID: e.drawLease()}, &pb.LeaseLeasesRequest{}, &pb.CompactionRequest{Revision: e.drawRevision()})
}

// drawRead returns a request that needs a read barrier.
func (e *etcdChecker) drawRead() proto.Message {
	return oneOf[proto.Message](e.rng,
		e.drawRange(), e.drawRange(), e.drawTxn(nil, 0), &pb.LeaseTimeToLiveRequest{ID: e.drawLease(), Keys: true}, &pb.LeaseLeasesRequest{})
}

// drawLease prefers a lease that exists.
func (e *etcdChecker) drawLease() int64 {
	return oneOf(e.rng, append(slices.Sorted(maps.Keys(e.latest().Leases)), 1+e.rng.Int64N(etcdLeaseIDs))...)
}

// drawRevision returns a revision next to that of a change, usually a recent one.
func (e *etcdChecker) drawRevision() int64 {
	back := e.rng.IntN(min(len(e.states), oneOf(e.rng, 2, 10, 200)))
	return max(e.states[len(e.states)-1-back].Revision+e.rng.Int64N(3)-1, e.began+1)
}

// drawPast is like drawRevision, but may return one that a client has brought from another cluster.
func (e *etcdChecker) drawPast() int64 {
	if e.foreign > 0 && e.oneIn(3) {
		return max(e.foreign-e.rng.Int64N(oneOf[int64](e.rng, 10, 1000)), 1)
	}
	return e.drawRevision()
}

func (e *etcdChecker) drawSpan() (key, end []byte) {
	from := oneOf(e.rng, etcdKeys...)
	if e.oneIn(2) {
		return []byte(from), nil
	}
	ends := slices.DeleteFunc(slices.Clone(etcdKeys), func(end string) bool { return end <= from })
	return []byte(from), []byte(oneOf(e.rng, append(ends, "\x00", "d")...))
}

func (e *etcdChecker) drawRange() *pb.RangeRequest {
	r := &pb.RangeRequest{Limit: oneOf[int64](e.rng, 0, 0, 1, 2), KeysOnly: e.oneIn(6), CountOnly: e.oneIn(8)}
	r.Key, r.RangeEnd = e.drawSpan()
	if e.oneIn(3) {
		r.SortTarget, r.SortOrder = pb.RangeRequest_SortTarget(e.rng.IntN(5)), pb.RangeRequest_SortOrder(e.rng.IntN(3))
	}
	if e.oneIn(3) {
		*oneOf(e.rng, &r.MinCreateRevision, &r.MaxCreateRevision, &r.MinModRevision, &r.MaxModRevision) = e.drawRevision()
	}
	return r
}

func (e *etcdChecker) drawPut(key string) *pb.PutRequest {
	r := &pb.PutRequest{Key: []byte(key), PrevKv: e.oneIn(2), IgnoreValue: e.oneIn(12), IgnoreLease: e.oneIn(8)}
	if !r.IgnoreValue {
		r.Value = fmt.Appendf(nil, "%04x", e.rng.IntN(1<<16))
	}
	if !r.IgnoreLease && e.oneIn(3) {
		r.Lease = e.drawLease()
	}
	return r
}

func (e *etcdChecker) drawCompare() *pb.Compare {
	c := &pb.Compare{Target: pb.Compare_CompareTarget(e.rng.IntN(5)), Result: pb.Compare_CompareResult(e.rng.IntN(4))}
	c.Key, c.RangeEnd = e.drawSpan()
	kv, off := e.latest().Keys[string(c.Key)], oneOf[int64](e.rng, 0, 0, 1, -1)
	switch c.Target {
	case pb.Compare_VERSION:
		c.TargetUnion = &pb.Compare_Version{Version: kv.GetVersion() + off}
	case pb.Compare_CREATE:
		c.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: kv.GetCreateRevision() + off}
	case pb.Compare_MOD:
		c.TargetUnion = &pb.Compare_ModRevision{ModRevision: kv.GetModRevision() + off}
	case pb.Compare_LEASE:
		c.TargetUnion = &pb.Compare_Lease{Lease: kv.GetLease() + off}
	case pb.Compare_VALUE:
		c.TargetUnion = &pb.Compare_Value{Value: oneOf(e.rng, kv.GetValue(), []byte("8"))}
	}
	return c
}

// drawTxn returns a transaction that writes only some of etcdKeys, each at most once.
func (e *etcdChecker) drawTxn(writable []int, depth int) *pb.TxnRequest {
	r := &pb.TxnRequest{Success: e.drawBranch(writable, depth), Failure: e.drawBranch(writable, depth)}
	for range oneOf(e.rng, 0, 1, 1, 1, 2) {
		r.Compare = append(r.Compare, e.drawCompare())
	}
	return r
}

func (e *etcdChecker) drawBranch(writable []int, depth int) (ops []*pb.RequestOp) {
	for range e.rng.IntN(4) {
		op := new(pb.RequestOp)
		switch n := e.rng.IntN(6); {
		case n < 2 || len(writable) == 0:
			op.Request = &pb.RequestOp_RequestRange{RequestRange: e.drawRange()}
		case n == 2 && depth > 0:
			half := len(writable) / 2
			op.Request = &pb.RequestOp_RequestTxn{RequestTxn: e.drawTxn(writable[:half], depth-1)}
			writable = writable[half:]
		case n == 3:
			r := new(pb.RequestOp_RequestDeleteRange)
			r.RequestDeleteRange, writable = e.drawDelete(writable)
			op.Request = r
		default:
			op.Request = &pb.RequestOp_RequestPut{RequestPut: e.drawPut(etcdKeys[writable[0]])}
			writable = writable[1:]
		}
		ops = append(ops, op)
	}
	return ops
}

// drawDelete returns the deletion of one writable key or of a range of them, and the other keys.
func (e *etcdChecker) drawDelete(writable []int) (_ *pb.DeleteRangeRequest, rest []int) {
	from, to := writable[0], writable[0]+1
	r := &pb.DeleteRangeRequest{Key: []byte(etcdKeys[from]), PrevKv: !e.oneIn(4)}
	if e.oneIn(2) {
		for slices.Contains(writable, to) && !e.oneIn(4) {
			to++
		}
		r.RangeEnd = []byte("d")
		if to < len(etcdKeys) {
			r.RangeEnd = []byte(etcdKeys[to])
		}
	}
	return r, slices.DeleteFunc(slices.Clone(writable), func(i int) bool { return from <= i && i < to })
}
