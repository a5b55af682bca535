package etcdmodel

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"
)

// State is etcd at one revision. Its responses have no headers.
type State struct {
	Revision  int64 // of the change that produced it
	Compacted int64
	Keys      map[string]*mvccpb.KeyValue // the values are immutable
	Leases    map[int64]Lease
}

// A Lease has a TTL in seconds, and the revision of its last renewal.
type Lease struct{ TTL, Renewed int64 }

// Next returns a copy of s for the changes of a revision.
func (s *State) Next(revision int64) *State {
	return &State{revision, s.Compacted, maps.Clone(s.Keys), maps.Clone(s.Leases)}
}

// Equal compares everything but the revisions of the states.
func (s *State) Equal(other *State) bool {
	return s.Compacted == other.Compacted && maps.Equal(s.Leases, other.Leases) && maps.EqualFunc(s.Keys, other.Keys, SameKey)
}

func (s *State) String() string {
	return fmt.Sprintf("keys %v, leases %v, compacted at %d", s.span(nil, []byte{0}), s.Leases, s.Compacted)
}

// SameKey compares two keys with their values and revisions. Either may be nil.
func SameKey(a, b *mvccpb.KeyValue) bool { return a == b || proto.Equal(a, b) }

// Do returns the response to a request that is served at a revision, and the state after it. The
// state is nil if nothing has changed.
func (s *State) Do(request proto.Message, revision int64) (proto.Message, *State, error) {
	after := s.Next(revision + 1)
	response, err := after.apply(request, s)
	if err != nil || after.Equal(s) {
		return response, nil, err
	}
	return response, after, nil
}

// apply changes s. Conditions are evaluated on before.
func (s *State) apply(request proto.Message, before *State) (proto.Message, error) {
	switch r := request.(type) {
	case *pb.RangeRequest:
		return s.rangeOver(r), nil
	case *pb.PutRequest:
		return s.put(r)
	case *pb.DeleteRangeRequest:
		return s.deleteRange(r), nil
	case *pb.TxnRequest:
		return s.txn(r, before)
	case *pb.CompactionRequest:
		return &pb.CompactionResponse{}, s.compact(r.Revision)
	case *pb.LeaseGrantRequest:
		return s.grant(r)
	case *pb.LeaseRevokeRequest:
		return &pb.LeaseRevokeResponse{}, s.revoke(r.ID)
	case *pb.LeaseKeepAliveRequest:
		return s.keepAlive(r.ID), nil
	case *pb.LeaseTimeToLiveRequest:
		return s.timeToLive(r.ID), nil
	case *pb.LeaseLeasesRequest:
		response := new(pb.LeaseLeasesResponse)
		for _, id := range slices.Sorted(maps.Keys(s.Leases)) {
			response.Leases = append(response.Leases, &pb.LeaseStatus{ID: id})
		}
		return response, nil
	}
	panic("the model does not know " + proto.MessageName(request))
}

// InSpan reports whether key is within a request's key and range end.
func InSpan(key string, from, to []byte) bool {
	if len(to) == 0 {
		return key == string(from)
	}
	return key >= string(from) && (string(to) == "\x00" || key < string(to))
}

// span returns the keys of a range in order.
func (s *State) span(from, to []byte) (found []*mvccpb.KeyValue) {
	for _, key := range slices.Sorted(maps.Keys(s.Keys)) {
		if InSpan(key, from, to) {
			found = append(found, s.Keys[key])
		}
	}
	return found
}

func (s *State) rangeOver(r *pb.RangeRequest) *pb.RangeResponse {
	found := s.span(r.Key, r.RangeEnd)
	response := &pb.RangeResponse{Count: int64(len(found))}
	if r.CountOnly {
		return response
	}
	found = slices.DeleteFunc(found, func(kv *mvccpb.KeyValue) bool {
		return kv.ModRevision < r.MinModRevision || r.MaxModRevision > 0 && kv.ModRevision > r.MaxModRevision ||
			kv.CreateRevision < r.MinCreateRevision || r.MaxCreateRevision > 0 && kv.CreateRevision > r.MaxCreateRevision
	})
	slices.SortStableFunc(found, func(a, b *mvccpb.KeyValue) int {
		if r.SortOrder == pb.RangeRequest_DESCEND {
			a, b = b, a
		}
		return [...]int{
			pb.RangeRequest_KEY:     bytes.Compare(a.Key, b.Key),
			pb.RangeRequest_VERSION: cmp.Compare(a.Version, b.Version),
			pb.RangeRequest_CREATE:  cmp.Compare(a.CreateRevision, b.CreateRevision),
			pb.RangeRequest_MOD:     cmp.Compare(a.ModRevision, b.ModRevision),
			pb.RangeRequest_VALUE:   bytes.Compare(a.Value, b.Value),
		}[r.SortTarget]
	})
	if r.Limit > 0 && int64(len(found)) > r.Limit {
		found, response.More = found[:r.Limit], true
	}
	for _, kv := range found {
		if r.KeysOnly {
			kv = proto.CloneOf(kv)
			kv.Value = nil
		}
		response.Kvs = append(response.Kvs, kv)
	}
	return response
}

func (s *State) put(r *pb.PutRequest) (*pb.PutResponse, error) {
	old := s.Keys[string(r.Key)]
	if _, granted := s.Leases[r.Lease]; r.Lease != 0 && !granted {
		return nil, rpctypes.ErrGRPCLeaseNotFound
	}
	if old == nil && (r.IgnoreValue || r.IgnoreLease) {
		return nil, rpctypes.ErrGRPCKeyNotFound
	}
	kv := &mvccpb.KeyValue{
		Key: r.Key, Value: r.Value, Lease: r.Lease, Version: old.GetVersion() + 1,
		CreateRevision: cmp.Or(old.GetCreateRevision(), s.Revision), ModRevision: s.Revision,
	}
	if r.IgnoreValue {
		kv.Value = old.Value
	}
	if r.IgnoreLease {
		kv.Lease = old.Lease
	}
	s.Keys[string(r.Key)] = kv
	if r.PrevKv {
		return &pb.PutResponse{PrevKv: old}, nil
	}
	return &pb.PutResponse{}, nil
}

func (s *State) deleteRange(r *pb.DeleteRangeRequest) *pb.DeleteRangeResponse {
	found := s.span(r.Key, r.RangeEnd)
	for _, kv := range found {
		delete(s.Keys, string(kv.Key))
	}
	response := &pb.DeleteRangeResponse{Deleted: int64(len(found))}
	if r.PrevKv {
		response.PrevKvs = found
	}
	return response
}

func (s *State) holds(c *pb.Compare) bool {
	found := s.span(c.Key, c.RangeEnd)
	if len(found) == 0 {
		if c.Target == pb.Compare_VALUE {
			return false
		}
		found = []*mvccpb.KeyValue{{}}
	}
	return !slices.ContainsFunc(found, func(kv *mvccpb.KeyValue) bool {
		order := [...]int{
			pb.Compare_VERSION: cmp.Compare(kv.Version, c.GetVersion()),
			pb.Compare_CREATE:  cmp.Compare(kv.CreateRevision, c.GetCreateRevision()),
			pb.Compare_MOD:     cmp.Compare(kv.ModRevision, c.GetModRevision()),
			pb.Compare_VALUE:   bytes.Compare(kv.Value, c.GetValue()),
			pb.Compare_LEASE:   cmp.Compare(kv.Lease, c.GetLease()),
		}[c.Target]
		return ![...]bool{
			pb.Compare_EQUAL: order == 0, pb.Compare_NOT_EQUAL: order != 0, pb.Compare_LESS: order < 0, pb.Compare_GREATER: order > 0,
		}[c.Result]
	})
}

func (s *State) txn(r *pb.TxnRequest, before *State) (*pb.TxnResponse, error) {
	response, branch := &pb.TxnResponse{Succeeded: true}, r.Success
	if slices.ContainsFunc(r.Compare, func(c *pb.Compare) bool { return !before.holds(c) }) {
		response.Succeeded, branch = false, r.Failure
	}
	for _, op := range branch {
		var err error
		result := new(pb.ResponseOp)
		switch op := op.Request.(type) {
		case *pb.RequestOp_RequestRange:
			result.Response = &pb.ResponseOp_ResponseRange{ResponseRange: s.rangeOver(op.RequestRange)}
		case *pb.RequestOp_RequestDeleteRange:
			result.Response = &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: s.deleteRange(op.RequestDeleteRange)}
		case *pb.RequestOp_RequestPut:
			put := new(pb.ResponseOp_ResponsePut)
			put.ResponsePut, err = s.put(op.RequestPut)
			result.Response = put
		case *pb.RequestOp_RequestTxn:
			nested := new(pb.ResponseOp_ResponseTxn)
			nested.ResponseTxn, err = s.txn(op.RequestTxn, before)
			result.Response = nested
		}
		if err != nil {
			return nil, err
		}
		response.Responses = append(response.Responses, result)
	}
	return response, nil
}

func (s *State) compact(revision int64) error {
	switch {
	case revision >= s.Revision:
		return rpctypes.ErrGRPCFutureRev
	case revision <= s.Compacted:
		return rpctypes.ErrGRPCCompacted
	}
	s.Compacted = revision
	return nil
}

func (s *State) grant(r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	const ttlMin = 2
	if _, exists := s.Leases[r.ID]; exists {
		return nil, rpctypes.ErrGRPCLeaseExist
	}
	s.Leases[r.ID] = Lease{max(r.TTL, ttlMin), s.Revision}
	return &pb.LeaseGrantResponse{ID: r.ID, TTL: s.Leases[r.ID].TTL}, nil
}

func (s *State) revoke(id int64) error {
	if _, exists := s.Leases[id]; !exists {
		return rpctypes.ErrGRPCLeaseNotFound
	}
	delete(s.Leases, id)
	maps.DeleteFunc(s.Keys, func(_ string, kv *mvccpb.KeyValue) bool { return kv.Lease == id })
	return nil
}

func (s *State) keepAlive(id int64) *pb.LeaseKeepAliveResponse {
	lease, exists := s.Leases[id]
	if exists {
		s.Leases[id] = Lease{lease.TTL, s.Revision}
	}
	return &pb.LeaseKeepAliveResponse{ID: id, TTL: lease.TTL}
}

// timeToLive leaves out the remaining time, which the model does not know.
func (s *State) timeToLive(id int64) *pb.LeaseTimeToLiveResponse {
	response := &pb.LeaseTimeToLiveResponse{ID: id, GrantedTTL: s.Leases[id].TTL}
	for _, key := range slices.Sorted(maps.Keys(s.Keys)) {
		if s.Keys[key].Lease == id {
			response.Keys = append(response.Keys, []byte(key))
		}
	}
	return response
}

// Leader returns the oldest contender for a lock or an election, or nil.
func (s *State) Leader(name string) *mvccpb.KeyValue {
	contenders := s.span([]byte(name+"/"), []byte(name+"0"))
	if len(contenders) == 0 {
		return nil
	}
	return slices.MinFunc(contenders, func(a, b *mvccpb.KeyValue) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) })
}
