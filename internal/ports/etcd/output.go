package etcd

import (
	"slices"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
)

// reserved is a response together with the memory that was reserved for it.
type reserved struct {
	message any
	backend.Reservation
}

func withReservation(message any, r backend.Reservation) any {
	if r == nil {
		return message
	}
	return reserved{message, r}
}

// send queues m, which may be [reserved], and calls done once gRPC has written or dropped it. A
// slow client can delay that indefinitely, and it may never happen if the connection closes.
func send(stream grpc.ServerStream, m any, done func()) error {
	q := &queued{done: done}
	if r, ok := m.(reserved); ok {
		r.Sending()
		m, q.reservation = r.message, r.Reservation
	}
	err := stream.SendMsg(outgoing{m, q})
	// Free the message here if sending failed or the stream has ended, because gRPC never frees a
	// message that is sent while the stream is being reset.
	if err != nil || stream.Context().Err() != nil {
		q.Put(nil)
	}
	return err
}

// outgoing is the only type that [codec] encodes.
type outgoing struct {
	message any
	queued  *queued
}

// queued is a message in gRPC's queue. It implements mem.BufferPool so that gRPC calls Put when it
// frees the message.
type queued struct {
	mem.NopBufferPool
	reservation backend.Reservation // may be nil
	done        func()
	freed       atomic.Bool
}

func (q *queued) Put(*[]byte) {
	if q.freed.Swap(true) {
		return
	}
	if q.reservation != nil {
		q.reservation.Release()
	}
	q.done()
}

// emptyBuffer is appended to each encoded message to detect when it is freed. It needs capacity
// because gRPC returns only buffers above 1 KiB to their pool.
var emptyBuffer = make([]byte, 0, 2<<10)

type codec struct{ encoding.CodecV2 }

func newCodec() codec { return codec{encoding.GetCodecV2(protocodec.Name)} }

func (codec) Marshal(v any) (mem.BufferSlice, error) {
	o := v.(outgoing)
	data, ready := o.message.(encoded)
	var err error
	if !ready {
		data, err = proto.Marshal(messageOf(o.message))
	}
	buffers := make(mem.BufferSlice, 0, 2)
	if r := o.queued.reservation; r == nil {
		buffers = append(buffers, mem.SliceBuffer(data))
	} else {
		for part := range slices.Chunk([]byte(data), partBytes) {
			buffers = append(buffers, mem.NewBuffer(&part, progress{reservation: r}))
		}
	}
	return append(buffers, mem.NewBuffer(&emptyBuffer, o.queued)), err
}

// partBytes is the size of the parts in which a large message is written, so that progress can be
// reported after each. It is the size of an HTTP/2 frame.
const partBytes = 16 << 10

// progress is a mem.BufferPool for the parts of a large message. gRPC returns each part to it once
// the part is written, which tells the reservation that the client is still reading.
type progress struct {
	mem.NopBufferPool
	reservation backend.Reservation
}

func (p progress) Put(part *[]byte) { p.reservation.Sent(len(*part)) }

// queuedMessageBytes is the memory of a queued message besides its encoding.
const queuedMessageBytes = 256

// budgetedStream is a server stream that reads requests within the memory budget. It also limits
// the small responses in gRPC's send queue, which would otherwise buffer 64 KiB of them per stream.
type budgetedStream struct {
	grpc.ServerStream
	in      *input
	queued  atomic.Int64  // size of the queued responses that have no reservation
	written chan struct{} // capacity 1; signaled when queued decreases
}

func (s *budgetedStream) RecvMsg(m any) error {
	defer s.in.release()
	return s.in.decode(s.Context(), m)
}

func (s *budgetedStream) SendMsg(m any) error {
	var bytes int64
	if _, ok := m.(reserved); !ok {
		bytes = queuedMessageBytes + int64(proto.Size(messageOf(m)))
	}
	s.queued.Add(bytes)
	err := send(s.ServerStream, m, func() {
		s.queued.Add(-bytes)
		select {
		case s.written <- struct{}{}:
		default:
		}
	})
	for err == nil && s.queued.Load() >= backend.LargeResponseBytes {
		select {
		case <-s.written:
		case <-s.Context().Done():
			err = s.Context().Err()
		}
	}
	return err
}
