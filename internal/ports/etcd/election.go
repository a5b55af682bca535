package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/znode"
)

// Locks and elections use the layout of etcd's concurrency package, so they interoperate with its
// clients: each contender puts NAME/LEASE, and the key with the lowest creation revision wins.

// defaultLeaseTTL is the TTL, in seconds, of the lease that is granted if a lock or campaign
// request specifies none.
const defaultLeaseTTL = 60

// These errors have the same text as etcd's.
var (
	errExpired   = errors.New("mutex: session is expired")
	errNotLeader = errors.New("election: not leader")
	errNoLeader  = errors.New("election: no leader")
	errNoKey     = errors.New(`"leader" field must be provided`)
)

func contenders(name []byte) kv.Span {
	return kv.Span{Key: string(name) + "/", End: string(name) + "0"}
}

func keyIs(key string, field kv.Field, n int64) []kv.Compare {
	return []kv.Compare{{Span: kv.Span{Key: key}, Field: field, Equal: true, Number: n}}
}

func (p *Port) lock(ctx context.Context, r *campaignRequest) (*lockResponse, error) {
	won, err := p.campaign(ctx, r)
	if err != nil {
		return nil, err
	}
	return &lockResponse{Header: won.Header, Key: won.Leader.Key}, nil
}

func (p *Port) unlock(ctx context.Context, r *unlockRequest) (*lockResponse, error) {
	deleted, err := kvService{Port: p}.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: r.Key})
	return &lockResponse{Header: deleted.GetHeader()}, err
}

func (p *Port) campaign(ctx context.Context, r *campaignRequest) (*campaignResponse, error) {
	ctx = detach(ctx)
	if r.Lease != 0 {
		return p.contend(ctx, r)
	}
	granted, err := leaseService{Port: p}.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: defaultLeaseTTL})
	if err != nil {
		return nil, err
	}
	r.Lease = granted.ID
	won, err := p.contend(ctx, r)
	if err != nil {
		// Revoke the lease that was granted above. If that fails, the lease expires on its own.
		_, _ = do(context.WithoutCancel(ctx), &kv.Op{Kind: kv.Revoke, Lease: r.Lease}, false)
	}
	return won, err
}

// contend writes the key NAME/LEASE for r, and waits until no older key with the prefix NAME/ is
// left. A retry with the same lease keeps its place in the queue.
func (p *Port) contend(ctx context.Context, r *campaignRequest) (*campaignResponse, error) {
	key := fmt.Sprintf("%s/%x", r.Name, r.Lease)
	put, err := do(ctx, &kv.Op{Kind: kv.Put, Span: kv.Span{Key: key}, Value: r.Value, Lease: r.Lease}, false)
	if err != nil {
		return nil, err
	}
	r.Value = nil
	releaseRequest(ctx)
	created := int64(put.Revision)
	// withdraw is the operation that deletes the key if the wait fails. Several calls may share the
	// key, and none may delete a lock that another was granted. The delete therefore applies only
	// if this call was the last to write the key. If the key existed before this call, it is also
	// deleted only while it is not first in the queue.
	withdraw := kv.Op{Kind: kv.Txn, If: keyIs(key, kv.FieldMod, int64(put.Revision)), Then: []kv.Op{{Kind: kv.Delete, Span: kv.Span{Key: key}}}}
	if len(put.Nodes) > 0 {
		created = kv.FieldCreate.Of(put.Nodes[0])
		first := kv.Compare{Span: contenders(r.Name), Field: kv.FieldCreate, Equal: true, Greater: true, Number: created}
		withdraw = kv.Op{Kind: kv.Txn, If: []kv.Compare{first}, Else: []kv.Op{withdraw}}
	}
	ahead := kv.Op{Kind: kv.Range, Span: contenders(r.Name), Query: kv.Query{Sort: kv.FieldCreate, Descend: true, MaxCreate: created - 1, Limit: 1}}
	for err == nil {
		var queue *kv.Result
		queue, err = do(ctx, &kv.Op{Kind: kv.Txn, If: keyIs(key, kv.FieldCreate, created), Then: []kv.Op{ahead}}, false)
		switch {
		case err != nil:
		case !queue.Succeeded:
			return nil, errExpired
		case len(queue.Results[0].Nodes) == 0:
			return &campaignResponse{Header: p.header(queue.Revision), Leader: &leaderKey{Name: r.Name, Key: []byte(key), Rev: created, Lease: r.Lease}}, nil
		default:
			spans := []kv.Span{{Key: key}, {Key: string(keyOf(queue.Results[0].Nodes[0]))}}
			err = p.follow(ctx, spans, queue.Revision+1, func(e kv.Event) (bool, error) { return e.New == nil, nil })
		}
	}
	// Leave the queue, unless the port is closing: the client then retries on another server, and
	// keeps its place. If the withdrawal fails, the key lasts as long as its lease.
	if p.closing.Err() == nil {
		_, _ = do(context.WithoutCancel(ctx), &withdraw, false)
	}
	return nil, err
}

// cutOffWaitMax is how long a lock waiter may stay on a server that has no quorum. The rest of the
// cluster may have made it the holder meanwhile. It would never learn that here, and would block
// all other contenders.
const cutOffWaitMax = 30 * time.Second

// follow passes the events of spans to visit until visit returns true or an error. It also returns
// nil if events were lost, after which the caller must read the keys again.
func (p *Port) follow(ctx context.Context, spans []kv.Span, start znode.Zxid, visit func(kv.Event) (done bool, _ error)) error {
	client, err := clientOf(ctx)
	if err != nil {
		return err
	}
	wake, check := make(chan struct{}, 1), time.NewTicker(checkEvery)
	defer check.Stop()
	stream := client.Watch(wake)
	defer stream.Close()
	for i := 0; i < len(spans) && err == nil; i++ {
		_, _, err = stream.Add(spans[i], start)
	}
	currentAt := time.Now()
	for err == nil {
		var batches []kv.Batch
		select {
		case <-wake:
			batches, err = stream.Poll()
		case <-check.C:
			if cutOff := p.server.Status().Err; cutOff == nil {
				currentAt = time.Now()
			} else if requiresLeader(ctx) || time.Since(currentAt) >= cutOffWaitMax {
				err = cutOff
			}
			if err == nil {
				batches, err = stream.Poll()
			}
		case <-ctx.Done():
			err = ctx.Err()
		case <-p.closing.Done():
			err = rpctypes.ErrGRPCStopped
		}
		for _, b := range batches {
			if b.Err != nil {
				// Return nil so that the caller reads the keys again. That read recovers from a
				// compaction, and returns any other error.
				return nil
			}
			for _, e := range b.Events {
				if done, err := visit(e); done || err != nil {
					return err
				}
			}
		}
	}
	return err
}

// asLeader applies op to the key of an election unless that key has been deleted.
func (p *Port) asLeader(ctx context.Context, l *leaderKey, op kv.Op) (_ *lockResponse, leads bool, _ error) {
	if l == nil {
		return nil, false, errNoKey
	} else if len(l.Key) == 0 {
		return nil, false, rpctypes.ErrGRPCEmptyKey
	}
	op.Key = string(l.Key)
	result, err := do(ctx, &kv.Op{Kind: kv.Txn, If: keyIs(op.Key, kv.FieldCreate, l.Rev), Then: []kv.Op{op}}, false)
	if err != nil {
		return nil, false, err
	}
	return &lockResponse{Header: p.header(result.Revision)}, result.Succeeded, nil
}

func (p *Port) proclaim(ctx context.Context, r *proclaimRequest) (*lockResponse, error) {
	response, leads, err := p.asLeader(ctx, r.Leader, kv.Op{Kind: kv.Put, Value: r.Value, KeepLease: true})
	if err == nil && !leads {
		return nil, errNotLeader
	}
	return response, err
}

func (p *Port) resign(ctx context.Context, r *proclaimRequest) (*lockResponse, error) {
	response, _, err := p.asLeader(ctx, r.Leader, kv.Op{Kind: kv.Delete})
	return response, err
}

func firstContender(ctx context.Context, name []byte) (*kv.Result, error) {
	return do(ctx, &kv.Op{Kind: kv.Range, Span: contenders(name), Query: kv.Query{Sort: kv.FieldCreate, Limit: 1}}, false)
}

func (p *Port) leader(ctx context.Context, r *campaignRequest) (*leaderResponse, error) {
	first, err := firstContender(ctx, r.Name)
	if err != nil {
		return nil, err
	} else if len(first.Nodes) == 0 {
		return nil, errNoLeader
	}
	return &leaderResponse{Header: p.header(first.Revision), Kv: keyValue(first.Nodes[0])}, nil
}

// observe streams the election's leader to the client, and again whenever the leader or its value
// changes.
func (p *Port) observe(r *campaignRequest, stream grpc.ServerStream) error {
	ctx := stream.Context()
	client, err := clientOf(ctx)
	if err != nil {
		return err
	}
	var leader *znode.Node // the last leader sent
	send := func(n *znode.Node, revision znode.Zxid) error {
		if leader != nil && leader.Path() == n.Path() && leader.Stat().Mzxid == n.Stat().Mzxid {
			return nil
		}
		leader = n
		reservation, err := client.Reserve(ctx, len(n.Path())+len(n.Data()))
		if err != nil {
			return err
		}
		return stream.SendMsg(withReservation(&leaderResponse{Header: p.header(revision), Kv: keyValue(n)}, reservation))
	}
	for {
		first, err := firstContender(ctx, r.Name)
		if err != nil {
			return err
		}
		vacant := len(first.Nodes) == 0
		if !vacant {
			if err := send(first.Nodes[0], first.Revision); err != nil {
				return err
			}
		}
		err = p.follow(ctx, []kv.Span{contenders(r.Name)}, first.Revision+1, func(e kv.Event) (bool, error) {
			if !vacant && cmp.Or(e.New, e.Old).Path() != leader.Path() {
				return false, nil
			}
			vacant = false
			if e.New == nil {
				return true, nil
			}
			return false, send(e.New, e.Revision)
		})
		if err != nil {
			return err
		}
	}
}
