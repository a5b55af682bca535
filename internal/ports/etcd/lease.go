package etcd

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
)

type leaseService struct {
	pb.UnimplementedLeaseServer
	*Port
}

func (s leaseService) LeaseGrant(ctx context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	if r.TTL > kv.TTLMax {
		return nil, rpctypes.ErrGRPCLeaseTTLTooLarge
	}
	id := r.ID
	if id == 0 {
		id = 1 + rand.Int64N(math.MaxInt64)
	}
	result, err := do(ctx, &kv.Op{Kind: kv.Grant, Lease: id, TTL: r.TTL}, false)
	if err != nil {
		return nil, err
	}
	return &pb.LeaseGrantResponse{Header: s.header(result.Revision), ID: id, TTL: result.TTL}, nil
}

func (s leaseService) LeaseRevoke(ctx context.Context, r *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	result, err := do(ctx, &kv.Op{Kind: kv.Revoke, Lease: r.ID}, false)
	if err != nil {
		return nil, err
	}
	return &pb.LeaseRevokeResponse{Header: s.header(result.Revision)}, nil
}

// LeaseKeepAlive renews leases, batching the queued requests into one write. A client sends all its
// renewals on one stream, and could not keep thousands of leases alive with a commit for each.
//
// A lease that the caller may not renew ends the stream, but only after the queued renewals.
func (s leaseService) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	requests, ctx := receive(stream.Context(), stream.Recv, kv.OpsMax)
	var denied error
	for denied == nil || len(requests) > 0 {
		var renewals []kv.Op
		select {
		case r, open := <-requests:
			if !open {
				return nil
			}
			renewals = append(renewals, kv.Op{Kind: kv.Renew, Lease: r.ID})
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-s.closing.Done():
			return rpctypes.ErrGRPCStopped
		}
		for len(requests) > 0 && len(renewals) < kv.OpsMax {
			renewals = append(renewals, kv.Op{Kind: kv.Renew, Lease: (<-requests).ID})
		}
		if err := s.renew(ctx, stream, renewals); isDenied(err) {
			denied = err
		} else if err != nil {
			return err
		}
	}
	return denied
}

// renew commits renewals and sends their responses. One denied renewal fails its transaction, so
// renew then splits the batch until it has committed all the others.
func (s leaseService) renew(ctx context.Context, stream pb.Lease_LeaseKeepAliveServer, renewals []kv.Op) error {
	result, err := do(ctx, &kv.Op{Kind: kv.Txn, Then: renewals}, false)
	if isDenied(err) && len(renewals) > 1 {
		for half := range slices.Chunk(renewals, (len(renewals)+1)/2) {
			if err := s.renew(ctx, stream, half); err != nil && !isDenied(err) {
				return err
			}
		}
	}
	if err != nil {
		return err
	}
	h := s.header(result.Revision)
	for i := range renewals {
		if err := stream.Send(&pb.LeaseKeepAliveResponse{Header: h, ID: renewals[i].Lease, TTL: result.Results[i].TTL}); err != nil {
			return err
		}
	}
	return nil
}

func isDenied(err error) bool {
	return err != nil && errors.Is(statusOf(err).Err(), rpctypes.ErrGRPCPermissionDenied)
}

func (s leaseService) LeaseTimeToLive(ctx context.Context, r *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	result, err := do(ctx, &kv.Op{Kind: kv.Inspect, Lease: r.ID, Query: kv.Query{CountOnly: !r.Keys}}, false)
	if err != nil {
		return nil, err
	}
	response := &pb.LeaseTimeToLiveResponse{Header: s.header(result.Revision), ID: r.ID, TTL: result.Remaining, GrantedTTL: result.TTL}
	if result.TTL == 0 {
		response.TTL = -1
	}
	for _, n := range result.Nodes {
		response.Keys = append(response.Keys, keyOf(n))
	}
	return response, nil
}

func (s leaseService) LeaseLeases(ctx context.Context, _ *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	result, err := do(ctx, &kv.Op{Kind: kv.Leases}, false)
	if err != nil {
		return nil, err
	}
	response := &pb.LeaseLeasesResponse{Header: s.header(result.Revision)}
	for _, n := range result.Nodes {
		response.Leases = append(response.Leases, &pb.LeaseStatus{ID: keyspace.LeaseID(n.Name())})
	}
	return response, nil
}
