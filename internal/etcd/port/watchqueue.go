package port

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/semaphore"
	"google.golang.org/protobuf/proto"

	"github.com/coxswain-io/coxswain/internal/etcd/backend"
)

// A watch stream reads ahead while it waits for a barrier, so that the next one covers all requests
// that have arrived. It holds no more than the transport would.
const (
	readAheadBytes    = backend.UnreadBytesMax
	watchRequestBytes = 256 // in memory, without the keys
)

// watchRequest is a request that has been read ahead.
type watchRequest struct {
	*pb.WatchRequest
	arrival backend.Arrival
	bytes   int64 // to release when it leaves the queue
}

// receive reads requests while queued has capacity. The results are as those of [receive].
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
