package etcd

import (
	"context"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/service/budget"
)

// callsMax limits the concurrent calls of each kind on a connection. gRPC's own stream limit is not
// used, because clients would queue further calls behind ones that may never return. For example,
// etcd3 for Node keeps a stream open for each lease.
const callsMax = 100_000

// allowances lists how many concurrent calls of each kind a connection may make without being
// charged more memory. Kinds are counted separately, so that lock waiters cannot keep a client from
// unlocking or from renewing its lease.
var allowances = [...]struct {
	free int32
	// unknown is the limit for calls without a valid login. Many such calls can be in flight while
	// a client replaces its token.
	unknown int32
	login   budget.Priority
}{
	backend.ShortCall: {16, 1024, budget.Connect},
	backend.LongCall:  {2, 16, budget.Connect},
	backend.LockWait:  {1, 16, budget.Connect},
	backend.Renewals:  {1, 16, budget.Repair},
	backend.Release:   {16, 1024, budget.Repair},
}

func kindOf(method string, streaming bool) backend.CallKind {
	switch method {
	case "Lock", "Campaign":
		return backend.LockWait
	case "DeleteRange", "LeaseRevoke", "Unlock", "Resign":
		return backend.Release
	case "LeaseKeepAlive":
		return backend.Renewals
	}
	if streaming {
		return backend.LongCall
	}
	return backend.ShortCall
}

// calls counts the calls of one kind that are in progress on a connection.
type calls struct {
	count atomic.Int32
	free  chan struct{} // semaphore for the calls that the connection's own memory charge covers
}

// enter counts a call as in progress until leave is called, and charges it to the memory budget
// unless the connection has a free slot for it. A unary call may have to wait for memory, so
// requestBytes must return the size of its request.
func enter(ctx context.Context, kind backend.CallKind, requestBytes func() int) (leave func(), err error) {
	c := &connOf(ctx).calls[kind]
	release, err := c.admit(ctx, kind, c.count.Add(1), requestBytes)
	if err != nil {
		c.count.Add(-1)
		return nil, statusOf(err).Err()
	}
	return func() {
		release()
		c.count.Add(-1)
	}, nil
}

// admit admits the nth concurrent call, by taking one of the connection's free slots or else by
// charging the memory budget.
func (c *calls) admit(ctx context.Context, kind backend.CallKind, n int32, requestBytes func() int) (release func(), err error) {
	if n > callsMax {
		return nil, rpctypes.ErrGRPCRequestTooManyRequests
	}
	select {
	case c.free <- struct{}{}:
		return func() { <-c.free }, nil
	default:
	}
	client, err := logIn(ctx, allowances[kind].login)
	if err == nil && client.LockedOut() {
		err = backend.ErrNoLogin
	}
	switch {
	case err != nil && n <= allowances[kind].unknown:
		// Admit a limited number of calls without a valid login. The method itself fails later if
		// it needs one.
		return func() {}, nil
	case err != nil:
		return nil, err
	case kind == backend.ShortCall || kind == backend.Release:
		return client.AwaitCall(ctx, kind, c.free, requestBytes)
	}
	return client.ChargeCall(kind)
}

// budgeted returns a copy of desc whose calls, requests and responses stay within the memory
// budget. Unary methods are registered as streams, which looks the same on the wire and lets them
// respond through [send].
func (p *Port) budgeted(desc *grpc.ServiceDesc) *grpc.ServiceDesc {
	d := grpc.ServiceDesc{ServiceName: desc.ServiceName, HandlerType: desc.HandlerType}
	for _, m := range desc.Methods {
		d.Streams = append(d.Streams, grpc.StreamDesc{StreamName: m.MethodName, Handler: p.unaryHandler(m)})
	}
	for _, s := range desc.Streams {
		s.Handler = p.streamHandler(desc.ServiceName, s)
		d.Streams = append(d.Streams, s)
	}
	return &d
}

// unaryHandler adapts a unary method to a stream handler. A call counts as in progress until its
// response has been written.
func (p *Port) unaryHandler(m grpc.MethodDesc) grpc.StreamHandler {
	kind, intercept := kindOf(m.MethodName, false), p.interceptUnary
	return func(service any, stream grpc.ServerStream) error {
		ctx := stream.Context()
		in, err := newInput(stream, true)
		if err != nil {
			return err
		}
		leave, err := enter(ctx, kind, in.peekSize)
		if err != nil {
			return err
		}
		ctx = context.WithValue(ctx, admissionKey{}, &in.admission)
		response, err := m.Handler(service, ctx, func(request any) error { return in.decode(ctx, request) }, intercept)
		in.release()
		if err != nil {
			leave()
			return err
		}
		return send(stream, response, leave)
	}
}

func (p *Port) streamHandler(serviceName string, s grpc.StreamDesc) grpc.StreamHandler {
	kind, info := kindOf(s.StreamName, true), &grpc.StreamServerInfo{FullMethod: "/" + serviceName + "/" + s.StreamName}
	return func(service any, stream grpc.ServerStream) error {
		leave, err := enter(stream.Context(), kind, nil)
		if err != nil {
			return err
		}
		defer leave()
		in, err := newInput(stream, !s.ClientStreams)
		if err != nil {
			return err
		}
		return p.interceptStream(service, &budgetedStream{ServerStream: stream, in: in, written: make(chan struct{}, 1)}, info, s.Handler)
	}
}
