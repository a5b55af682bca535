package port

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/gzip" // etcd accepts it
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/coxswain-io/coxswain/internal/etcd/backend"
)

// admission is the memory of a request. The zero value holds none, as for a small request.
type admission struct{ held backend.Admission }

// admissionKey finds the admission of a unary call in its context.
type admissionKey struct{}

// await waits until there is memory for size bytes.
func (a *admission) await(ctx context.Context, size int) error {
	client, err := clientOf(ctx)
	if err == nil {
		a.held, err = client.Admit(ctx, size)
	}
	return err
}

func (a *admission) received() {
	if a.held != nil {
		a.held.Received()
	}
}

func (a *admission) release() {
	if a.held != nil {
		a.held.Release()
		a.held = nil
	}
}

// releaseRequest is for a unary call that has dropped its request's data and may now wait long.
func releaseRequest(ctx context.Context) {
	if a, ok := ctx.Value(admissionKey{}).(*admission); ok {
		a.release()
	}
}

// rawStream is gRPC's transport stream. RecvMsg cannot be used, because it reveals a message's size
// only when all of it is in memory, for all calls at once.
type rawStream interface {
	ReadMessageHeader([]byte) error
	Read(n int) (mem.BufferSlice, error)
	RecvCompress() string
}

// input reads the messages of a gRPC call within the memory budget.
type input struct {
	admission
	raw    rawStream
	single bool // the client sends exactly one message
}

func newInput(ctx context.Context, single bool) (*input, error) {
	in := &input{raw: grpc.ServerTransportStreamFromContext(ctx).(rawStream), single: single}
	if in.raw.RecvCompress() == "" {
		return in, nil
	}
	return in, grpc.SetSendCompressor(ctx, encoding.Identity) // a compressed copy would escape the budget
}

var errCardinality = status.Error(codes.Internal, "cardinality violation: the call takes exactly one request message")

// decode reads the next message into m. It returns io.EOF at the end of a stream.
func (in *input) decode(ctx context.Context, m any) error {
	data, err := in.next(ctx)
	switch {
	case err == io.EOF && in.single:
		return errCardinality
	case err == io.EOF:
		return err
	case err == nil:
		if err = (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(data, messageOf(m)); err == nil {
			return nil
		}
	}
	if s := statusOf(err); s.Code() != codes.Unknown {
		return s.Err()
	}
	return status.Errorf(codes.Internal, "grpc: error unmarshalling request: %v", err)
}

func (in *input) next(ctx context.Context) ([]byte, error) {
	var header [5]byte
	if err := in.raw.ReadMessageHeader(header[:]); err != nil {
		return nil, err
	}
	compressed, size := header[0] != 0, int64(binary.BigEndian.Uint32(header[1:]))
	if size > receiveBytesMax {
		return nil, errMessageTooLarge(size)
	}
	if need := int(size); need >= backend.LargeBytes {
		if compressed {
			need = receiveBytesMax
		}
		if err := in.await(ctx, need); err != nil {
			return nil, err
		}
	}
	buffers, err := in.raw.Read(int(size))
	if err == io.EOF {
		return nil, io.ErrUnexpectedEOF
	} else if err != nil {
		return nil, err
	}
	data := buffers.Materialize()
	buffers.Free()
	if in.single {
		if err := in.raw.ReadMessageHeader(header[:]); err != io.EOF {
			return nil, cmp.Or(err, errCardinality)
		}
	}
	if in.received(); compressed {
		return in.decompress(ctx, data)
	}
	return data, nil
}

func errMessageTooLarge(size int64) error {
	return status.Errorf(codes.ResourceExhausted, "grpc: received message larger than max (%d vs. %d)", size, receiveBytesMax)
}

// decompress waits for memory only once the message proves large.
func (in *input) decompress(ctx context.Context, compressed []byte) ([]byte, error) {
	compressor := encoding.GetCompressor(in.raw.RecvCompress())
	if compressor == nil {
		return nil, status.Error(codes.Internal, "grpc: compressed flag set without an encoding")
	}
	inflate := func(limit int64) ([]byte, error) {
		r, err := compressor.Decompress(bytes.NewReader(compressed))
		if err != nil {
			return nil, status.Errorf(codes.Internal, "grpc: failed to decompress the message: %v", err)
		}
		return io.ReadAll(io.LimitReader(r, limit))
	}
	if in.held == nil {
		if data, err := inflate(backend.LargeBytes); len(data) < backend.LargeBytes {
			return data, err
		}
		if err := in.await(ctx, receiveBytesMax); err != nil {
			return nil, err
		}
		in.received()
	}
	data, err := inflate(receiveBytesMax + 1)
	if len(data) > receiveBytesMax {
		return nil, errMessageTooLarge(int64(len(data)))
	}
	return data, err
}

// A connection's first calls of each kind are free, and further ones are charged to the memory
// budget. gRPC's own limit would queue them in the client, behind calls that may never return: etcd3
// for Node has a stream for each lease.
const (
	freeUnaryCalls, freeStreams = 1024, 16
	callsMax                    = 100_000
)

// enter counts a call until leave.
func enter(ctx context.Context, calls *atomic.Int32, free int32) (leave func(), err error) {
	release := func() {}
	if n := calls.Add(1); n > callsMax {
		err = rpctypes.ErrGRPCRequestTooManyRequests
	} else if n > free {
		var client backend.Client
		if client, err = clientOf(ctx); err == nil {
			method, _ := grpc.Method(ctx)
			release, err = client.ChargeCall(method == pb.Lease_LeaseKeepAlive_FullMethodName)
		}
	}
	if err != nil {
		calls.Add(-1)
		return nil, statusOf(err).Err()
	}
	return func() {
		release()
		calls.Add(-1)
	}, nil
}

// budgeted returns a copy of desc whose methods are counted, and read their requests with an [input].
func budgeted(desc *grpc.ServiceDesc) *grpc.ServiceDesc {
	d := grpc.ServiceDesc{ServiceName: desc.ServiceName, HandlerType: desc.HandlerType}
	for _, m := range desc.Methods {
		handle := m.Handler
		m.Handler = func(service any, ctx context.Context, _ func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
			leave, err := enter(ctx, &connOf(ctx).unary, freeUnaryCalls)
			if err != nil {
				return nil, err
			}
			defer leave()
			in, err := newInput(ctx, true)
			if err != nil {
				return nil, err
			}
			defer in.release()
			ctx = context.WithValue(ctx, admissionKey{}, &in.admission)
			return handle(service, ctx, func(request any) error { return in.decode(ctx, request) }, intercept)
		}
		d.Methods = append(d.Methods, m)
	}
	for _, s := range desc.Streams {
		handle := s.Handler
		s.Handler = func(service any, stream grpc.ServerStream) error {
			ctx := stream.Context()
			leave, err := enter(ctx, &connOf(ctx).streams, freeStreams)
			if err != nil {
				return err
			}
			defer leave()
			in, err := newInput(ctx, !s.ClientStreams)
			if err != nil {
				return err
			}
			return handle(service, budgetedStream{stream, in})
		}
		d.Streams = append(d.Streams, s)
	}
	return &d
}

type budgetedStream struct {
	grpc.ServerStream
	in *input
}

func (s budgetedStream) RecvMsg(m any) error {
	defer s.in.release()
	return s.in.decode(s.Context(), m)
}
