package simulation

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/coxswain-io/coxswain/internal/test/checker/etcdmodel"
)

// etcdLock names a lock that is also an election. Some ranges over etcdKeys include its contenders.
const etcdLock = "lock"

// contend waits for the lock with a short lease, sometimes in two calls that share the lease. A
// winner may proclaim, and then releases the lock or lets the lease expire.
func (e *etcdClient) contend(ctx context.Context) {
	lease := etcdLeaseIDs + 1 + e.rng.Int64N(1<<30)
	if !e.call(ctx, e.anyNode(), &pb.LeaseGrantRequest{ID: lease, TTL: 2}) {
		return
	}
	var twin sync.WaitGroup
	defer twin.Wait()
	if e.oneIn(3) {
		twin.Go(func() { e.acquire(ctx, lease) })
	}
	won := e.acquire(ctx, lease)
	for won != nil && wait(ctx, e.about(thinkMean)) && e.oneIn(2) {
		e.asLeader(ctx, "Proclaim", won, fmt.Appendf(nil, "%04x", e.rng.IntN(1<<16)))
	}
	switch n := e.rng.IntN(8); {
	case n < 2 || won == nil:
		e.call(ctx, e.anyNode(), &pb.LeaseRevokeRequest{ID: lease})
	case n < 4:
		e.unlock(ctx, won)
	case n < 7:
		e.asLeader(ctx, "Resign", won, nil)
		if e.oneIn(2) && e.acquire(ctx, lease) != nil { // the former leader must not affect its successor
			e.asLeader(ctx, oneOf(e.rng, "Proclaim", "Resign"), won, []byte("stale"))
		}
	}
}

func (e *etcdClient) unlock(ctx context.Context, won *leaderKey) {
	e.mayApply(&pb.DeleteRangeRequest{Key: won.Key}, nil)
	var response lockResponse
	err := e.invoke(ctx, "/v3lockpb.Lock/Unlock", &contendRequest{Name: won.Key}, &response)
	if err == nil && e.at(response.Header.GetRevision()).Keys[string(won.Key)] != nil {
		e.fail("E4: Unlock succeeded, and left %s", won.Key)
	}
}

// mayApply permits the service to make a request on a client's behalf.
func (e *etcdClient) mayApply(request proto.Message, permits func(*etcdmodel.State) bool) {
	e.unknown = append(e.unknown, etcdRequest{request, e.revision(), permits})
}

func (e *etcdClient) invoke(ctx context.Context, method string, request, response any) error {
	ctx, cancel := context.WithTimeout(ctx, e.about(callWithin))
	defer cancel()
	err := e.conn(e.anyNode()).Invoke(ctx, method, request, response)
	if err == nil {
		e.count("etcd " + path.Base(method))
	}
	return err
}

// acquire calls Lock or Campaign, and returns nil unless it has won.
func (e *etcdClient) acquire(ctx context.Context, lease int64) *leaderKey {
	key, sent := fmt.Sprintf("%s/%x", etcdLock, lease), e.revision()
	request := &contendRequest{Name: []byte(etcdLock), Lease: lease}
	e.mayApply(&pb.PutRequest{Key: []byte(key), Lease: lease}, nil)
	var header *pb.ResponseHeader
	var campaign campaignResponse
	var err error
	if e.oneIn(2) {
		err = e.invoke(ctx, "/v3electionpb.Election/Campaign", request, &campaign)
		header = campaign.Header
	} else {
		var lock lockResponse
		err = e.invoke(ctx, "/v3lockpb.Lock/Lock", request, &lock)
		header = lock.Header
	}
	if err != nil { // the server withdraws the key, unless another call has won with it
		withdraw := etcdRequest{&pb.DeleteRangeRequest{Key: []byte(key)}, sent, func(s *etcdmodel.State) bool {
			return !e.granted[s.Keys[key].GetCreateRevision()]
		}}
		e.unknown = append(e.unknown, withdraw)
		return nil
	}
	e.count("etcd locks won")
	e.checkCurrent(sent, header.GetRevision())
	first := e.at(header.GetRevision()).Leader(etcdLock)
	if string(first.GetKey()) != key || campaign.Leader != nil && campaign.Leader.Rev != first.CreateRevision {
		e.fail("E4: %s won at revision %d, where the oldest contender is {%v}", key, header.GetRevision(), first)
		return nil
	}
	e.granted[first.CreateRevision] = true
	return &leaderKey{Name: request.Name, Key: first.Key, Rev: first.CreateRevision, Lease: lease}
}

// asLeader calls Proclaim or Resign, which may affect only the key that has won.
func (e *etcdClient) asLeader(ctx context.Context, method string, won *leaderKey, value []byte) {
	leads := func(s *etcdmodel.State) bool { return s.Keys[string(won.Key)].GetCreateRevision() == won.Rev }
	proclaims := method == "Proclaim"
	if proclaims {
		e.mayApply(&pb.PutRequest{Key: won.Key, Value: value, IgnoreLease: true}, leads)
	} else {
		e.mayApply(&pb.DeleteRangeRequest{Key: won.Key}, leads)
	}
	var response lockResponse
	if e.invoke(ctx, "/v3electionpb.Election/"+method, &proclaimRequest{Leader: won, Value: value}, &response) != nil {
		return
	}
	after := e.at(response.Header.GetRevision())
	if leads(after) != proclaims || proclaims && !bytes.Equal(after.Keys[string(won.Key)].Value, value) {
		e.fail("E4: %s with %s of revision %d succeeded, and left {%v}", method, won.Key, won.Rev, after.Keys[string(won.Key)])
	}
}

// observe asks for the leader, and then follows its successors for a while.
func (e *etcdClient) observe(ctx context.Context) {
	request, since := &contendRequest{Name: []byte(etcdLock)}, e.revision()
	var response leaderResponse
	check := func() {
		revision := response.Header.GetRevision()
		e.checkCurrent(since, revision)
		if want := e.at(revision).Leader(etcdLock); !etcdmodel.SameKey(want, response.Kv) {
			e.fail("E4: the leader at revision %d is {%v}, but a client saw {%v}", revision, want, response.Kv)
		}
		since, response = revision, leaderResponse{}
	}
	if e.invoke(ctx, "/v3electionpb.Election/Leader", request, &response) == nil {
		check()
	}
	ctx, cancel := context.WithTimeout(ctx, e.about(watchLasts))
	defer cancel()
	stream, err := e.conn(e.anyNode()).NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/v3electionpb.Election/Observe")
	if err != nil || stream.SendMsg(request) != nil || stream.CloseSend() != nil {
		return
	}
	for stream.RecvMsg(&response) == nil {
		e.count("etcd Observe")
		check()
	}
}

// etcd publishes the messages of these services only in its server module. Package protobuf derives
// them from the tags.

type taggedMessage struct{}

func (*taggedMessage) Reset()         {}
func (*taggedMessage) String() string { return "" }
func (*taggedMessage) ProtoMessage()  {}

// contendRequest is the request of Lock, Unlock, Campaign, Leader and Observe.
type contendRequest struct {
	taggedMessage
	Name  []byte `protobuf:"bytes,1,opt,name=name,proto3"`
	Lease int64  `protobuf:"varint,2,opt,name=lease,proto3"`
}

type proclaimRequest struct {
	taggedMessage
	Leader *leaderKey `protobuf:"bytes,1,opt,name=leader,proto3"`
	Value  []byte     `protobuf:"bytes,2,opt,name=value,proto3"`
}

type leaderKey struct {
	taggedMessage
	Name  []byte `protobuf:"bytes,1,opt,name=name,proto3"`
	Key   []byte `protobuf:"bytes,2,opt,name=key,proto3"`
	Rev   int64  `protobuf:"varint,3,opt,name=rev,proto3"`
	Lease int64  `protobuf:"varint,4,opt,name=lease,proto3"`
}

type lockResponse struct {
	taggedMessage
	Header *pb.ResponseHeader `protobuf:"bytes,1,opt,name=header,proto3"`
}

type campaignResponse struct {
	taggedMessage
	Header *pb.ResponseHeader `protobuf:"bytes,1,opt,name=header,proto3"`
	Leader *leaderKey         `protobuf:"bytes,2,opt,name=leader,proto3"`
}

type leaderResponse struct {
	taggedMessage
	Header *pb.ResponseHeader `protobuf:"bytes,1,opt,name=header,proto3"`
	Kv     *mvccpb.KeyValue   `protobuf:"bytes,2,opt,name=kv,proto3"`
}
