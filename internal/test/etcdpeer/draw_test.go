//go:build interop

package etcdpeer

import (
	"math/rand/v2"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// There are twelve keys, because etcd sorts only that many stably.
var keys = []string{"\x00", ".", "..", "/", "/a", "/a-b", "/a.b", "/a/", "/a/b", "a b", "é", "\xff\xff"}

// generator draws requests whose revisions are etcd's. It leaves out the differences that
// docs/etcd.md lists.
type generator struct {
	*rand.Rand
	revision int64 // the current one

	// survivors lists, in order, the revisions up to the latest move that have a counterpart.
	survivors []int64

	// leasesReplaced is set once the sides have different lease IDs, whose order differs too.
	leasesReplaced bool
}

func (g *generator) one(in int) bool { return g.IntN(in) == 0 }

func (g *generator) key() []byte {
	if g.one(300) {
		return nil
	}
	return []byte(keys[g.IntN(len(keys))])
}

func (g *generator) end() []byte {
	return [][]byte{nil, nil, {0}, []byte("/a0"), g.key(), g.key()}[g.IntN(6)]
}

func (g *generator) value() []byte { return [][]byte{nil, {0}, []byte("a"), []byte("b")}[g.IntN(4)] }
func (g *generator) lease() int64  { return []int64{1, 2, 3, -5}[g.IntN(4)] }

// recent returns a revision that is usually recent, and sometimes old or in the future.
func (g *generator) recent() int64 {
	revision := g.anyRecent()
	if i, _ := slices.BinarySearch(g.survivors, revision); i < len(g.survivors) {
		return g.survivors[i]
	}
	return revision
}

func (g *generator) anyRecent() int64 {
	if g.one(10) {
		return 1 + g.Int64N(g.revision)
	}
	if g.one(30) {
		return g.revision + 2 // the next one has no counterpart yet
	}
	return max(g.revision-g.Int64N(30), 1)
}

func (g *generator) sometimes(in int, draw func() int64) int64 {
	if g.one(in) {
		return draw()
	}
	return 0
}

func (g *generator) rangeRequest(historic bool) *pb.RangeRequest {
	r := &pb.RangeRequest{
		Key: g.key(), RangeEnd: g.end(), Limit: g.Int64N(6) - 1, CountOnly: g.one(8), KeysOnly: g.one(8),
		MinModRevision: g.sometimes(8, g.recent), MaxModRevision: g.sometimes(8, g.recent),
		MinCreateRevision: g.sometimes(8, g.recent), MaxCreateRevision: g.sometimes(8, g.recent),
	}
	if g.one(2) {
		r.SortOrder, r.SortTarget = pb.RangeRequest_SortOrder(g.IntN(3)), pb.RangeRequest_SortTarget(g.IntN(5))
	}
	if r.SortOrder == pb.RangeRequest_NONE && r.SortTarget != pb.RangeRequest_KEY {
		r.Limit = 0 // etcd would cut before it sorts
	}
	if g.one(300) {
		r.SortTarget = 9
	}
	if historic {
		r.Revision = g.sometimes(2, g.recent)
	}
	return r
}

// put draws the flags that keep a key's value or lease only if mayKeep is set: etcd crashes on
// them after a transaction has deleted the key.
func (g *generator) put(mayKeep bool) *pb.PutRequest {
	return &pb.PutRequest{
		Key: g.key(), Value: g.value(), Lease: g.sometimes(4, g.lease), PrevKv: g.one(2),
		IgnoreValue: mayKeep && g.one(8), IgnoreLease: mayKeep && g.one(8),
	}
}

func (g *generator) delete() *pb.DeleteRangeRequest {
	r := &pb.DeleteRangeRequest{Key: g.key(), PrevKv: g.one(2)}
	if g.one(4) {
		r.RangeEnd = g.end()
	}
	return r
}

func (g *generator) compare() *pb.Compare {
	c := &pb.Compare{Key: g.key(), Target: pb.Compare_CompareTarget(g.IntN(5)), Result: pb.Compare_CompareResult(g.IntN(4))}
	if g.one(4) {
		c.RangeEnd = g.end()
	}
	switch c.Target {
	case pb.Compare_VERSION:
		c.TargetUnion = &pb.Compare_Version{Version: g.Int64N(4)}
	case pb.Compare_CREATE:
		c.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: g.sometimes(2, g.recent)}
	case pb.Compare_MOD:
		c.TargetUnion = &pb.Compare_ModRevision{ModRevision: g.recent()}
	case pb.Compare_VALUE:
		c.TargetUnion = &pb.Compare_Value{Value: g.value()}
	default:
		c.TargetUnion = &pb.Compare_Lease{Lease: g.sometimes(2, g.lease)}
		if g.leasesReplaced && c.Result != pb.Compare_EQUAL {
			c.Result = pb.Compare_NOT_EQUAL
		}
	}
	return c
}

func (g *generator) txn(depth int, writes, deletes bool) *pb.TxnRequest {
	r := new(pb.TxnRequest)
	compares := g.IntN(3)
	if g.one(200) {
		compares = 126 + g.IntN(4)
	}
	for range compares {
		r.Compare = append(r.Compare, g.compare())
	}
	for _, branch := range []*[]*pb.RequestOp{&r.Success, &r.Failure} {
		for range g.IntN(4) {
			op := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: g.rangeRequest(!writes)}}
			switch roll := g.IntN(10); {
			case roll < 4 && writes:
				op.Request = &pb.RequestOp_RequestPut{RequestPut: g.put(!deletes)}
			case roll < 5 && deletes:
				op.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: g.delete()}
			case roll > 7 && depth > 0:
				op.Request = &pb.RequestOp_RequestTxn{RequestTxn: g.txn(depth-1, writes, deletes)}
			case g.one(300):
				op.Request = nil
			}
			*branch = append(*branch, op)
		}
	}
	return r
}

// request returns a unary request, its method and an empty response.
func (g *generator) request() (method string, request, response proto.Message) {
	switch roll := g.IntN(100); {
	case roll < 25:
		return pb.KV_Range_FullMethodName, g.rangeRequest(true), new(pb.RangeResponse)
	case roll < 50:
		return pb.KV_Put_FullMethodName, g.put(true), new(pb.PutResponse)
	case roll < 55:
		return pb.KV_DeleteRange_FullMethodName, g.delete(), new(pb.DeleteRangeResponse)
	case roll < 88:
		writes := !g.one(4)
		return pb.KV_Txn_FullMethodName, g.txn(2, writes, writes && g.one(2)), new(pb.TxnResponse)
	case roll < 93:
		return pb.Lease_LeaseGrant_FullMethodName, &pb.LeaseGrantRequest{ID: g.lease(), TTL: []int64{3600, 7200, 1 << 40}[g.IntN(3)]}, new(pb.LeaseGrantResponse)
	case roll < 95:
		return pb.Lease_LeaseRevoke_FullMethodName, &pb.LeaseRevokeRequest{ID: g.lease()}, new(pb.LeaseRevokeResponse)
	case roll < 97:
		return pb.Lease_LeaseTimeToLive_FullMethodName, &pb.LeaseTimeToLiveRequest{ID: g.lease(), Keys: g.one(2)}, new(pb.LeaseTimeToLiveResponse)
	case roll < 99:
		return pb.Lease_LeaseKeepAlive_FullMethodName, &pb.LeaseKeepAliveRequest{ID: g.lease()}, new(pb.LeaseKeepAliveResponse)
	}
	return pb.Lease_LeaseLeases_FullMethodName, new(pb.LeaseLeasesRequest), new(pb.LeaseLeasesResponse)
}

func (g *generator) watch() *pb.WatchCreateRequest {
	r := &pb.WatchCreateRequest{Key: g.key(), RangeEnd: g.end(), PrevKv: g.one(2), StartRevision: min(g.sometimes(2, g.recent), g.revision)}
	if g.one(4) {
		r.Filters = []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_FilterType(g.IntN(2))}
	}
	return r
}
