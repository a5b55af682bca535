package simulation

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

// etcdState is a model of etcd at one revision. It shares no code with the service, and its
// responses have no headers.
type etcdState struct {
	revision  int64 // of the change that produced it
	compacted int64
	keys      map[string]*mvccpb.KeyValue // the values are immutable
	leases    map[int64]etcdLease
}

type etcdLease struct{ ttl, renewed int64 } // seconds, and a revision

// next returns a copy of s for the changes of a revision.
func (s *etcdState) next(revision int64) *etcdState {
	return &etcdState{revision, s.compacted, maps.Clone(s.keys), maps.Clone(s.leases)}
}

func (s *etcdState) equal(other *etcdState) bool {
	return s.compacted == other.compacted && maps.Equal(s.leases, other.leases) && maps.EqualFunc(s.keys, other.keys, sameKey)
}

func (s *etcdState) String() string {
	return fmt.Sprintf("keys %v, leases %v, compacted at %d", s.span(nil, []byte{0}), s.leases, s.compacted)
}

func sameKey(a, b *mvccpb.KeyValue) bool { return a == b || proto.Equal(a, b) }

// do returns the response to a request that is served at a revision, and the state after it. The
// state is nil if nothing has changed.
func (s *etcdState) do(request proto.Message, revision int64) (proto.Message, *etcdState, error) {
	after := s.next(revision + 1)
	response, err := after.apply(request, s)
	if err != nil || after.equal(s) {
		return response, nil, err
	}
	return response, after, nil
}

// apply changes s. Conditions are evaluated on before.
func (s *etcdState) apply(request proto.Message, before *etcdState) (proto.Message, error) {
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
		for _, id := range slices.Sorted(maps.Keys(s.leases)) {
			response.Leases = append(response.Leases, &pb.LeaseStatus{ID: id})
		}
		return response, nil
	}
	panic("the model does not know " + proto.MessageName(request))
}

func inSpan(key string, from, to []byte) bool {
	if len(to) == 0 {
		return key == string(from)
	}
	return key >= string(from) && (string(to) == "\x00" || key < string(to))
}

// span returns the keys of a range in order.
func (s *etcdState) span(from, to []byte) (found []*mvccpb.KeyValue) {
	for _, key := range slices.Sorted(maps.Keys(s.keys)) {
		if inSpan(key, from, to) {
			found = append(found, s.keys[key])
		}
	}
	return found
}

func (s *etcdState) rangeOver(r *pb.RangeRequest) *pb.RangeResponse {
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

func (s *etcdState) put(r *pb.PutRequest) (*pb.PutResponse, error) {
	old := s.keys[string(r.Key)]
	if _, granted := s.leases[r.Lease]; r.Lease != 0 && !granted {
		return nil, rpctypes.ErrGRPCLeaseNotFound
	}
	if old == nil && (r.IgnoreValue || r.IgnoreLease) {
		return nil, rpctypes.ErrGRPCKeyNotFound
	}
	kv := &mvccpb.KeyValue{
		Key: r.Key, Value: r.Value, Lease: r.Lease, Version: old.GetVersion() + 1,
		CreateRevision: cmp.Or(old.GetCreateRevision(), s.revision), ModRevision: s.revision,
	}
	if r.IgnoreValue {
		kv.Value = old.Value
	}
	if r.IgnoreLease {
		kv.Lease = old.Lease
	}
	s.keys[string(r.Key)] = kv
	if r.PrevKv {
		return &pb.PutResponse{PrevKv: old}, nil
	}
	return &pb.PutResponse{}, nil
}

func (s *etcdState) deleteRange(r *pb.DeleteRangeRequest) *pb.DeleteRangeResponse {
	found := s.span(r.Key, r.RangeEnd)
	for _, kv := range found {
		delete(s.keys, string(kv.Key))
	}
	response := &pb.DeleteRangeResponse{Deleted: int64(len(found))}
	if r.PrevKv {
		response.PrevKvs = found
	}
	return response
}

func (s *etcdState) holds(c *pb.Compare) bool {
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

func (s *etcdState) txn(r *pb.TxnRequest, before *etcdState) (*pb.TxnResponse, error) {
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

func (s *etcdState) compact(revision int64) error {
	switch {
	case revision >= s.revision:
		return rpctypes.ErrGRPCFutureRev
	case revision <= s.compacted:
		return rpctypes.ErrGRPCCompacted
	}
	s.compacted = revision
	return nil
}

func (s *etcdState) grant(r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	const ttlMin = 2
	if _, exists := s.leases[r.ID]; exists {
		return nil, rpctypes.ErrGRPCLeaseExist
	}
	s.leases[r.ID] = etcdLease{max(r.TTL, ttlMin), s.revision}
	return &pb.LeaseGrantResponse{ID: r.ID, TTL: s.leases[r.ID].ttl}, nil
}

func (s *etcdState) revoke(id int64) error {
	if _, exists := s.leases[id]; !exists {
		return rpctypes.ErrGRPCLeaseNotFound
	}
	delete(s.leases, id)
	maps.DeleteFunc(s.keys, func(_ string, kv *mvccpb.KeyValue) bool { return kv.Lease == id })
	return nil
}

func (s *etcdState) keepAlive(id int64) *pb.LeaseKeepAliveResponse {
	lease, exists := s.leases[id]
	if exists {
		s.leases[id] = etcdLease{lease.ttl, s.revision}
	}
	return &pb.LeaseKeepAliveResponse{ID: id, TTL: lease.ttl}
}

// timeToLive leaves out the remaining time, which the model does not know.
func (s *etcdState) timeToLive(id int64) *pb.LeaseTimeToLiveResponse {
	response := &pb.LeaseTimeToLiveResponse{ID: id, GrantedTTL: s.leases[id].ttl}
	for _, key := range slices.Sorted(maps.Keys(s.keys)) {
		if s.keys[key].Lease == id {
			response.Keys = append(response.Keys, []byte(key))
		}
	}
	return response
}

// leader returns the oldest contender for a lock or an election, or nil.
func (s *etcdState) leader(name string) *mvccpb.KeyValue {
	contenders := s.span([]byte(name+"/"), []byte(name+"0"))
	if len(contenders) == 0 {
		return nil
	}
	return slices.MinFunc(contenders, func(a, b *mvccpb.KeyValue) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) })
}
