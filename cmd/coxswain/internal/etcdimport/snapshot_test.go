package etcdimport

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
)

// fakeEtcd serves keys, and one lease whose expiry a new leader has moved beyond its TTL.
type fakeEtcd struct {
	pb.UnimplementedKVServer
	pb.UnimplementedLeaseServer
	pb.UnimplementedAuthServer
	keys                  []*mvccpb.KeyValue
	compactions, limitMax atomic.Int64
}

func (*fakeEtcd) Authenticate(context.Context, *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	return nil, rpctypes.ErrGRPCAuthNotEnabled
}

func (e *fakeEtcd) Range(_ context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	if r.Revision != 0 && e.compactions.Add(-1) >= 0 {
		return nil, rpctypes.ErrGRPCCompacted
	}
	e.limitMax.Store(max(e.limitMax.Load(), r.Limit))
	rest := e.keys[slices.IndexFunc(e.keys, func(kv *mvccpb.KeyValue) bool { return string(kv.Key) >= string(r.Key) }):]
	n := min(len(rest), int(r.Limit))
	return &pb.RangeResponse{Header: &pb.ResponseHeader{Revision: 1}, Kvs: rest[:n], More: n < len(rest)}, nil
}

func (*fakeEtcd) LeaseLeases(context.Context, *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	return new(pb.LeaseLeasesResponse), nil
}

func (*fakeEtcd) LeaseTimeToLive(context.Context, *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	return &pb.LeaseTimeToLiveResponse{GrantedTTL: 60, TTL: 75}, nil
}

func (e *fakeEtcd) read(t *testing.T) (*Snapshot, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	pb.RegisterKVServer(server, e)
	pb.RegisterLeaseServer(server, e)
	pb.RegisterAuthServer(server, e)
	go server.Serve(listener)
	defer server.Stop()
	source, err := Dial(Config{Addr: listener.Addr().String()})
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	return source.Read(t.Context(), func(int) {})
}

func TestReadLimitsPages(t *testing.T) {
	e := &fakeEtcd{keys: snapshotOf(5000, "").Keys}
	if s, err := e.read(t); err != nil || len(s.Keys) != 5000 || e.limitMax.Load() > 1000 {
		t.Errorf("pages of up to %d keys: %v", e.limitMax.Load(), err)
	}
}

func TestReadRestartsAfterCompaction(t *testing.T) {
	e := &fakeEtcd{keys: snapshotOf(200, "").Keys}
	e.compactions.Store(readTriesMax - 1)
	if s, err := e.read(t); err != nil || len(s.Keys) != 200 {
		t.Errorf("want each key once: %v", err)
	}
	e.compactions.Store(readTriesMax)
	if _, err := e.read(t); !errors.Is(err, rpctypes.ErrCompacted) {
		t.Errorf("with endless compactions, got %v", err)
	}
}

// A time that was cut to the TTL would stand still, and so look like a renewal.
func TestReadKeepsSpreadExpiry(t *testing.T) {
	s, err := (&fakeEtcd{keys: snapshotOf(2, "").Keys}).read(t)
	if err != nil || s.Leases[-1].Remaining != 75 {
		t.Errorf("got %+v, %v", s, err)
	}
}
