package etcd

import (
	"context"
	"io"
	"runtime/debug"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"

	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/znode"
)

// call is the context of a unary call.
type call struct {
	context.Context
	reservation backend.Reservation // memory for the response; may be nil
}

// detach returns a context for operations whose results are not sent as the call's response. With
// that context, [do] releases the memory for a result at once, instead of holding it while the call
// waits.
func detach(ctx context.Context) context.Context {
	if c, unary := ctx.(*call); unary {
		return c.Context
	}
	return ctx
}

func connOf(ctx context.Context) *conn {
	if p, ok := peer.FromContext(ctx); ok {
		return p.LocalAddr.(connAddr).conn
	}
	return ctx.Value(connKey{}).(*conn)
}

func metadataOf(ctx context.Context, key string) string {
	if values := metadata.ValueFromIncomingContext(ctx, key); len(values) > 0 {
		return values[0]
	}
	return ""
}

func requiresLeader(ctx context.Context) bool {
	return metadataOf(ctx, rpctypes.MetadataRequireLeaderKey) == rpctypes.MetadataHasLeader
}

// clientOf returns the client that made a call.
func clientOf(ctx context.Context) (backend.Client, error) { return logIn(ctx, budget.Connect) }

// logIn is like clientOf, but passes priority to [backend.Conn.Client].
func logIn(ctx context.Context, priority budget.Priority) (backend.Client, error) {
	token := metadataOf(ctx, rpctypes.TokenFieldNameGRPC)
	if token == "" {
		token = strings.TrimPrefix(metadataOf(ctx, rpctypes.TokenFieldNameSwagger), "Bearer ")
	}
	return connOf(ctx).Client(token, priority)
}

// do runs op for the client that made a call. A unary call keeps the memory for the result until its
// response has been sent.
func do(ctx context.Context, op *kv.Op, stale bool) (*kv.Result, error) {
	client, err := logIn(ctx, loginPriority(op))
	if err != nil {
		return nil, err
	}
	if !stale {
		if err := holdRetry(ctx, client, op); err != nil {
			return nil, err
		}
	}
	result, r, err := client.Do(ctx, op, stale, quorumWait(ctx, op))
	if c, unary := ctx.(*call); unary && c.reservation == nil {
		c.reservation = r
	} else if r != nil {
		r.Release()
	}
	return result, err
}

// loginPriority returns the memory budget priority for logging in a client in order to run op. The
// priority is higher if op deletes, revokes or renews without putting anything, so that even a full
// server admits that client.
func loginPriority(op *kv.Op) budget.Priority {
	var frees, adds bool
	op.Each(func(op *kv.Op) {
		frees = frees || op.Kind == kv.Delete || op.Kind == kv.Revoke || op.Kind == kv.Renew
		adds = adds || op.Kind == kv.Put
	})
	if frees && !adds {
		return budget.Repair
	}
	return budget.Connect
}

func (p *Port) header(revision znode.Zxid) *pb.ResponseHeader {
	s := p.server.Status()
	return &pb.ResponseHeader{ClusterId: s.Cluster, MemberId: s.Member, Revision: int64(revision), RaftTerm: s.Term}
}

// currentHeader returns the header for a response that reads no keys. It has no revision if the caller
// has no keyspace.
func (p *Port) currentHeader(ctx context.Context) *pb.ResponseHeader {
	client, err := clientOf(ctx)
	if err != nil {
		return p.header(0)
	}
	return p.header(client.Revision())
}

func (p *Port) interceptUnary(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (response any, err error) {
	c := &call{Context: ctx}
	defer func() {
		if err = p.finish(info.FullMethod, err, recover()); err == nil {
			response = withReservation(response, c.reservation)
		} else if c.reservation != nil {
			c.reservation.Release()
		}
	}()
	if proto.Size(messageOf(request)) > requestBytesMax {
		return nil, rpctypes.ErrGRPCRequestTooLarge
	}
	return handle(c, request)
}

func (p *Port) interceptStream(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) (err error) {
	defer func() { err = p.finish(info.FullMethod, err, recover()) }()
	return handle(service, stream)
}

// finish returns the status of a call that has returned err or panicked.
func (p *Port) finish(method string, err error, panicked any) error {
	switch {
	case panicked != nil:
		p.log.Error().Str("method", method).Any("panic", panicked).Bytes("stack", debug.Stack()).Msg("an etcd request panicked; report this bug")
		return status.Error(codes.Internal, "coxswain: internal error; see the server log")
	case err == nil:
		return nil
	case status.Code(err) == codes.Unimplemented: // returned by an embedded Unimplemented*Server
		return unimplemented(method)
	}
	return statusOf(err).Err()
}

// messageOf converts v to a proto.Message. v is either a generated message or one of the Lock and
// Election messages in messages.go.
func messageOf(v any) proto.Message { return protoadapt.MessageV2Of(v.(protoadapt.MessageV1)) }

// receive forwards the requests of a stream to a channel, which is closed at io.EOF. Any other
// error cancels the returned context.
func receive[T any](ctx context.Context, next func() (*T, error), capacity int) (<-chan *T, context.Context) {
	requests := make(chan *T, capacity)
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for {
			request, err := next()
			if err == io.EOF {
				close(requests)
				return
			} else if err != nil {
				cancel(err)
				return
			}
			select {
			case requests <- request:
			case <-ctx.Done():
				return
			}
		}
	}()
	return requests, ctx
}
