package port

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"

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

// chunkBytes is how much of a large message a client may send per round trip.
const chunkBytes = 256 << 10

// admit returns a reader of a request of up to size bytes, once there is memory for it. Closing the
// reader releases the memory.
func admit(ctx context.Context, size int, source io.Reader) (io.ReadCloser, error) {
	client, err := clientOf(ctx)
	if err != nil {
		return nil, err
	}
	return client.Receive(ctx, size, source)
}

// jsonBody reads the messages of an HTTP request within the memory budget.
type jsonBody struct {
	ctx    context.Context
	source io.Reader
	size   int // bounds a message

	read     int           // of the current message
	admitted io.ReadCloser // nil until it proves large
	err      error         // why it was rejected
}

func (b *jsonBody) Read(p []byte) (n int, err error) {
	if b.read >= jsonBytesMax {
		b.err = rpctypes.ErrGRPCRequestTooLarge
	} else if b.read >= backend.LargeBytes && b.admitted == nil && b.err == nil {
		b.admitted, b.err = admit(b.ctx, b.size, b.source)
	}
	switch p = p[:min(len(p), backend.LargeBytes)]; {
	case b.err != nil:
		return 0, b.err
	case b.admitted != nil:
		n, err = b.admitted.Read(p)
	default:
		n, err = b.source.Read(p)
	}
	b.read += n
	return n, err
}

// release ends the current message.
func (b *jsonBody) release() {
	if b.admitted != nil {
		b.admitted.Close()
	}
	b.read, b.admitted = 0, nil
}

// rawStream is gRPC's transport stream. Its RecvMsg cannot be used, because that reveals a message's
// size only when all of it is in memory, for all calls at once.
type rawStream interface {
	ReadMessageHeader([]byte) error
	Read(n int) (mem.BufferSlice, error)
	RecvCompress() string
}

// input reads one gRPC message within the memory budget.
type input struct {
	raw      rawStream
	admitted io.ReadCloser // nil for a small message
}

func newInput(ctx context.Context) *input {
	return &input{raw: grpc.ServerTransportStreamFromContext(ctx).(rawStream)}
}

// Read implements [io.Reader]. p must not exceed the rest of the message.
func (in *input) Read(p []byte) (int, error) {
	data, err := in.raw.Read(min(len(p), chunkBytes))
	defer data.Free()
	return data.CopyTo(p), err
}

// decode reads the message into m. It returns io.EOF if the client has sent its last.
func (in *input) decode(ctx context.Context, m any) (err error) {
	var header [5]byte
	if err := in.raw.ReadMessageHeader(header[:]); err != nil {
		return err
	}
	compressed, size := header[0] != 0, binary.BigEndian.Uint32(header[1:])
	if size > receiveBytesMax {
		return errMessageTooLarge(int(size))
	}
	source, need := io.Reader(in), int(size)
	if compressed {
		need = receiveBytesMax
	}
	if need >= backend.LargeBytes {
		if in.admitted, err = admit(ctx, need, in); err != nil {
			return statusOf(err).Err()
		}
		source = in.admitted
	}
	data := make([]byte, size)
	if _, err = io.ReadFull(source, data); err == nil && compressed {
		if data, err = decompress(in.raw.RecvCompress(), data); len(data) < backend.LargeBytes {
			in.release()
		}
	}
	if err == nil {
		err = proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(data, messageOf(m))
	}
	if _, known := status.FromError(err); !known {
		return status.Errorf(codes.Internal, "grpc: error unmarshalling request: %v", err)
	}
	return err
}

func (in *input) release() {
	if in.admitted != nil {
		in.admitted.Close()
		in.admitted = nil
	}
}

func errMessageTooLarge(size int) error {
	return status.Errorf(codes.ResourceExhausted, "grpc: received message larger than max (%d vs. %d)", size, receiveBytesMax)
}

func decompress(algorithm string, data []byte) ([]byte, error) {
	compressor := encoding.GetCompressor(algorithm)
	if compressor == nil {
		return nil, status.Error(codes.Internal, "grpc: compressed flag set without an encoding")
	}
	r, err := compressor.Decompress(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	if data, err = io.ReadAll(io.LimitReader(r, receiveBytesMax+1)); len(data) > receiveBytesMax {
		return nil, errMessageTooLarge(len(data))
	}
	return data, err
}

// budgeted returns a copy of desc whose methods read their requests with an [input]. A unary call
// holds the memory until its handler returns.
func budgeted(desc *grpc.ServiceDesc) *grpc.ServiceDesc {
	d := grpc.ServiceDesc{ServiceName: desc.ServiceName, HandlerType: desc.HandlerType}
	for _, m := range desc.Methods {
		handle := m.Handler
		m.Handler = func(service any, ctx context.Context, _ func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
			in := newInput(ctx)
			defer in.release()
			return handle(service, ctx, func(request any) error { return in.decode(ctx, request) }, intercept)
		}
		d.Methods = append(d.Methods, m)
	}
	for _, s := range desc.Streams {
		handle := s.Handler
		s.Handler = func(service any, stream grpc.ServerStream) error { return handle(service, budgetedStream{stream}) }
		d.Streams = append(d.Streams, s)
	}
	return &d
}

type budgetedStream struct{ grpc.ServerStream }

func (s budgetedStream) RecvMsg(m any) error {
	in := newInput(s.Context())
	defer in.release()
	return in.decode(s.Context(), m)
}
