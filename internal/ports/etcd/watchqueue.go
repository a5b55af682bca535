package etcd

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/semaphore"
	"google.golang.org/protobuf/proto"

	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
)

// A watch stream keeps reading requests while it waits for a read barrier, so that a single further
// barrier serves all requests that have arrived meanwhile. readAheadBytes limits the size of those
// requests to what the transport would buffer anyway.
const (
	readAheadBytes    = backend.UnreadBytesMax
	watchRequestBytes = 256 // memory per request, excluding its keys
)

// watchRequest is a request that has been read ahead.
type watchRequest struct {
	*pb.WatchRequest
	arrival backend.Arrival
	bytes   int64 // released from the semaphore when the request is dequeued
}

// receive reads the stream's requests in the background, and pauses while the semaphore queued is
// full. It returns the same values as the function [receive].
func (w *watchStream) receive(queued *semaphore.Weighted) (<-chan *watchRequest, context.Context) {
	ctx := w.out.Context()
	return receive(ctx, func() (*watchRequest, error) {
		message, err := w.out.Recv()
		if err != nil {
			return nil, err
		}
		r := &watchRequest{message, w.server.Arrive(), min(watchRequestBytes+int64(proto.Size(message)), readAheadBytes)}
		return r, queued.Acquire(ctx, r.bytes)
	}, readAheadBytes/watchRequestBytes)
}
