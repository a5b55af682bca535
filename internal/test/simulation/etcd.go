package simulation

import (
	"bytes"
	"context"
	"errors"
	"net"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"
)

// etcdClient makes gRPC calls at servers of its choice. Unlike etcd's library, it never retries.
type etcdClient struct {
	*etcdChecker
	host    string
	conns   map[int]*grpc.ClientConn // by slot
	granted map[int64]bool           // the creation revisions of the keys that have won a lock
}

func (s *servers) newEtcdClient() *etcdClient {
	return &etcdClient{
		etcdChecker: newEtcdChecker(s), host: s.newClientHost(), conns: map[int]*grpc.ClientConn{}, granted: map[int64]bool{},
	}
}

// run makes requests, watches, and contends for locks until ctx is done.
func (e *etcdClient) run(ctx context.Context) {
	var running sync.WaitGroup
	request := func(ctx context.Context) { running.Go(func() { e.call(ctx, e.anyNode(), e.draw()) }) }
	for _, step := range []func(context.Context){request, request, e.watch, e.watch, e.contend, e.contend, e.observe} {
		running.Go(func() {
			for wait(ctx, e.about(thinkMean/3)) {
				step(ctx)
			}
		})
	}
	running.Wait()
}

// close ends the client and checks the changes that no response has explained.
func (e *etcdClient) close() {
	for _, conn := range e.conns {
		conn.Close()
	}
	e.finish()
}

func (e *etcdClient) conn(n *node) *grpc.ClientConn {
	if conn := e.conns[n.slot]; conn != nil {
		return conn
	}
	conn, err := grpc.NewClient("passthrough:///"+e.etcdAddr(n.slot),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDisableRetry(),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: thinkMean, MaxDelay: thinkMean}, MinConnectTimeout: callWithin}),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
			return e.clients.Host(e.host).Dial(ctx, "tcp", addr)
		}))
	if err != nil {
		panic(err) // the options are constant
	}
	e.conns[n.slot] = conn
	return conn
}

// call makes and checks a request, and reports whether it has succeeded.
func (e *etcdClient) call(ctx context.Context, n *node, request proto.Message) bool {
	ctx, cancel := context.WithTimeout(ctx, oneOf(e.rng, callWithin/8, callWithin))
	defer cancel()
	return e.callUntil(ctx, n, request) == nil
}

// callUntil is like call, but waits until ctx is done.
func (e *etcdClient) callUntil(ctx context.Context, n *node, request proto.Message) error {
	r := etcdRequest{Message: request, sent: e.revision()}
	loads := n.loads
	response, err := e.send(ctx, e.conn(n), request)
	if _, renews := request.(*pb.LeaseKeepAliveRequest); renews {
		e.mayRenewAgain(r, n.loads-loads)
	}
	if err != nil {
		e.checkError(r, err)
		return err
	}
	e.checkResponse(r, response)
	return nil
}

// mayRenewAgain permits one repetition of a renewal for each snapshot that its server has loaded during
// the call. A snapshot hides a write's result, and a renewal is the only write that is safe to repeat.
func (e *etcdClient) mayRenewAgain(r etcdRequest, snapshots int) {
	for range snapshots {
		e.unknown = append(e.unknown, r)
	}
}

func (e *etcdClient) send(ctx context.Context, conn *grpc.ClientConn, request proto.Message) (etcdResponse, error) {
	kv, leases := pb.NewKVClient(conn), pb.NewLeaseClient(conn)
	switch r := request.(type) {
	case *pb.RangeRequest:
		if e.oneIn(3) {
			return e.rangeInTxn(ctx, kv, r)
		}
		return kv.Range(ctx, r)
	case *pb.PutRequest:
		return kv.Put(ctx, r)
	case *pb.DeleteRangeRequest:
		return kv.DeleteRange(ctx, r)
	case *pb.TxnRequest:
		return kv.Txn(ctx, r)
	case *pb.CompactionRequest:
		return kv.Compact(ctx, r)
	case *pb.LeaseGrantRequest:
		return leases.LeaseGrant(ctx, r)
	case *pb.LeaseRevokeRequest:
		return leases.LeaseRevoke(ctx, r)
	case *pb.LeaseLeasesRequest:
		return leases.LeaseLeases(ctx, r)
	case *pb.LeaseTimeToLiveRequest:
		return e.timeToLive(ctx, leases, r)
	}
	return e.keepAlive(ctx, leases, request.(*pb.LeaseKeepAliveRequest))
}

// rangeInTxn sends r beside serializable ranges, which must not affect it.
func (e *etcdClient) rangeInTxn(ctx context.Context, kv pb.KVClient, r *pb.RangeRequest) (etcdResponse, error) {
	opOf := func(r *pb.RangeRequest) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
	}
	other, position := []*pb.RequestOp{opOf(&pb.RangeRequest{Key: r.Key, Serializable: true})}, e.rng.IntN(2)
	txn := &pb.TxnRequest{Success: slices.Insert(other, position, opOf(r)), Failure: other}
	if e.oneIn(2) {
		txn.Compare = []*pb.Compare{{Key: r.Key, Result: pb.Compare_LESS}} // no version is negative
		txn.Success, txn.Failure = txn.Failure, txn.Success
	}
	response, err := kv.Txn(ctx, txn)
	if err != nil {
		return nil, err
	}
	if len(response.Responses) != 2 {
		e.fail("E2: {%v} takes the wrong branch", txn)
		return nil, errors.New("the range has no response")
	}
	result := response.Responses[position].GetResponseRange()
	result.Header = response.Header
	return result, nil
}

// keepAlive sends r among renewals of a lease that never exists, so that the server batches them.
func (e *etcdClient) keepAlive(ctx context.Context, leases pb.LeaseClient, r *pb.LeaseKeepAliveRequest) (result etcdResponse, _ error) {
	stream, err := leases.LeaseKeepAlive(ctx)
	if err != nil {
		return nil, err
	}
	requests := slices.Repeat([]*pb.LeaseKeepAliveRequest{{ID: 1 << 40}}, 1+e.rng.IntN(4))
	requests[e.rng.IntN(len(requests))] = r
	for _, request := range requests {
		_ = stream.Send(request) // Recv fails too
	}
	for _, request := range requests {
		switch response, err := stream.Recv(); {
		case err != nil && result == nil:
			return nil, err
		case err != nil:
		case request == r:
			result = response
		case response.ID != request.ID || response.TTL != 0:
			e.fail("E2: the renewal of an unknown lease gets {%v}", response)
		}
	}
	return result, nil
}

// timeToLive checks the remaining time, and returns the rest as the model does.
func (e *etcdClient) timeToLive(ctx context.Context, leases pb.LeaseClient, r *pb.LeaseTimeToLiveRequest) (etcdResponse, error) {
	response, err := leases.LeaseTimeToLive(ctx, r)
	if err != nil {
		return nil, err
	}
	if (response.TTL < 0) != (response.GrantedTTL == 0) || response.TTL > response.GrantedTTL {
		e.fail("E2: lease %d has %d of %d seconds left", r.ID, response.TTL, response.GrantedTTL)
	}
	response.TTL = 0
	slices.SortFunc(response.Keys, bytes.Compare)
	return response, nil
}
