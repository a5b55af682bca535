package etcd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"math"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/gzip" // etcd accepts gzip requests
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
)

// An admission is the memory reserved for a request. The zero value holds no memory, which is
// correct for a small request.
type admission struct{ held backend.Admission }

// admissionKey is the context key for the admission of a unary call.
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

// releaseRequest releases the memory of a unary call's request early. It is for a call that has
// dropped the request's data and may now wait for a long time.
func releaseRequest(ctx context.Context) {
	if a, ok := ctx.Value(admissionKey{}).(*admission); ok {
		a.release()
	}
}

// rawStream is the part of gRPC's internal transport stream that reads a message's header
// separately from its body. RecvMsg cannot be used instead, because it reveals a message's size
// only after reading all of it, so concurrent calls could exceed the memory budget.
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

	// Once peeked is set, these hold the next message's header or the error from reading it.
	peeked    bool
	header    [5]byte
	headerErr error
}

func newInput(stream grpc.ServerStream, single bool) (*input, error) {
	if raw, ok := stream.(*httpStream); ok {
		return &input{raw: raw, single: single}, nil
	}
	ctx := stream.Context()
	in := &input{raw: grpc.ServerTransportStreamFromContext(ctx).(rawStream), single: single}
	if in.raw.RecvCompress() == "" {
		return in, nil
	}
	// Never compress responses, because the compressed copy would not be charged to the budget.
	return in, grpc.SetSendCompressor(ctx, encoding.Identity)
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
		if err = unmarshalProto(data, messageOf(m)); err == nil {
			return nil
		}
	}
	if s := statusOf(err); s.Code() != codes.Unknown {
		return s.Err()
	}
	return status.Errorf(codes.Internal, "grpc: error unmarshalling request: %v", err)
}

// peekSize waits for the next message's header and returns the message's size. If reading the
// header fails, [input.next] returns the error.
func (in *input) peekSize() int {
	if !in.peeked {
		in.peeked = true
		in.headerErr = in.raw.ReadMessageHeader(in.header[:])
	}
	return int(min(binary.BigEndian.Uint32(in.header[1:]), math.MaxInt32))
}

func (in *input) next(ctx context.Context) ([]byte, error) {
	size := int64(in.peekSize())
	in.peeked = false
	if in.headerErr != nil {
		return nil, in.headerErr
	}
	compressed := in.header[0] != 0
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
		if err := in.raw.ReadMessageHeader(in.header[:]); err != io.EOF {
			return nil, cmp.Or(err, errCardinality)
		}
	}
	in.received()
	if compressed {
		return in.decompress(ctx, data)
	}
	return data, nil
}

func errMessageTooLarge(size int64) error {
	return status.Errorf(codes.ResourceExhausted, "grpc: received message larger than max (%d vs. %d)", size, receiveBytesMax)
}

// decompress returns the decompressed message. It waits for memory only if the result turns out to
// be large.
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
