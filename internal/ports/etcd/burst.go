package etcd

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"sync"
	"weak"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/znode"
)

// burstBytes is the batch size (see [kv.Batch.Bytes]) at or above which watchers share one encoding
// of their events. A revision must be sent in one response, so each slow watcher would otherwise
// keep its own copy of a large deletion.
const burstBytes = 32 << 10

// encoded is a message that has already been marshaled in its stream's format, protobuf or JSON.
type encoded []byte

// A burst holds the encoded responses for a large batch of events.
type burst struct {
	ready     chan struct{} // closed when the other fields are set
	responses []encoded
	err       error
}

// A burstKey identifies the responses of a burst. It omits the watcher's permissions, because a
// watch either gets all events in its span or fails.
type burstKey struct {
	request     [sha256.Size]byte // see [digestOf]
	watchID     int64
	json        bool
	firstPath   string // path of the first event's key, which also identifies the keyspace
	first, last znode.Zxid
	events      int
}

// digestOf returns a hash of the fields of r that determine which events are sent, and in what
// form.
func digestOf(r *pb.WatchCreateRequest) [sha256.Size]byte {
	return sha256.Sum256(fmt.Appendf(nil, "%q %q %t %t %d", r.Key, r.RangeEnd, r.PrevKv, r.Fragment, r.Filters))
}

// bursts indexes the bursts that are still being sent. It holds weak pointers instead of counting
// references, because gRPC may drop a queued message without notice.
type bursts struct {
	mu      sync.Mutex
	byKey   map[burstKey]weak.Pointer[burst]
	pruneAt int
}

// get returns the burst for key. If it is new, the caller must fill it in and close its ready
// channel.
func (all *bursts) get(key burstKey) (_ *burst, isNew bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if b := all.byKey[key].Value(); b != nil {
		return b, false
	}
	if all.byKey == nil {
		all.byKey = map[burstKey]weak.Pointer[burst]{}
	}
	if len(all.byKey) >= all.pruneAt {
		maps.DeleteFunc(all.byKey, func(_ burstKey, b weak.Pointer[burst]) bool { return b.Value() == nil })
		all.pruneAt = 2 * len(all.byKey)
	}
	b := &burst{ready: make(chan struct{})}
	all.byKey[key] = weak.Make(b)
	return b, true
}

// sharing is the reservation for a burst's response. It keeps the burst alive for other watchers.
type sharing struct {
	backend.Reservation
	burst *burst
}

// sendBurst is like [watchStream.sendEvents], but encodes the events only if no other watcher has.
func (w *watchStream) sendBurst(ctx context.Context, watcher *watcher, batch *kv.Batch) error {
	first, last := batch.Events[0], batch.Events[len(batch.Events)-1]
	b, isNew := w.bursts.get(burstKey{
		request: watcher.digest, watchID: watcher.WatchId, json: isJSON(w.out.Context()),
		firstPath: cmp.Or(first.New, first.Old).Path(), first: first.Revision, last: last.Revision, events: len(batch.Events),
	})
	done := func() {}
	if isNew {
		done = w.encodeBurst(b, watcher, batch)
	}
	// Free this watcher's copy of the events now, because a thousand watchers may be waiting for
	// the same encoding.
	batch.Events = nil
	select {
	case <-b.ready:
	case <-ctx.Done():
		done()
		return context.Cause(ctx)
	}
	shares := make([]backend.Reservation, len(b.responses))
	for i, response := range b.responses {
		shares[i] = sharing{w.client.Share(response), b}
	}
	done()

	err := b.err
	for i, response := range b.responses {
		watcher.quiet = false
		if err == nil {
			err = w.out.SendMsg(reserved{response, shares[i]})
		}
		if err != nil {
			shares[i].Release()
		}
	}
	return err
}

// encodeBurst encodes the batch's events into b and closes b.ready. The memory for the encoding
// stays reserved until done is called.
func (w *watchStream) encodeBurst(b *burst, watcher *watcher, batch *kv.Batch) (done func()) {
	defer close(b.ready)
	b.err = errBurstFailed // the result if this function returns early or panics
	// Wait for memory with the port's context rather than this stream's. Other streams depend on
	// the result, so the wait must continue even if this stream ends.
	reservation, err := w.client.Reserve(w.closing, batch.Bytes())
	if err != nil {
		return func() {}
	}
	// Use the last event's revision, because the current revision would differ among watchers.
	header := w.header(batch.Events[len(batch.Events)-1].Revision)
	events := watcher.eventsOf(batch, w.encoders)
	defer w.encoders.acquire(len(events))()
	marshal := proto.Marshal
	if isJSON(w.out.Context()) {
		marshal = marshalLine
	}
	var responses []encoded
	for len(events) > 0 {
		n := len(events)
		if watcher.Fragment {
			n = fragmentLength(events)
		}
		response := &pb.WatchResponse{Header: header, WatchId: watcher.WatchId, Events: events[:n], Fragment: n < len(events)}
		data, err := marshal(response)
		if err != nil {
			return reservation.Release
		}
		responses, events = append(responses, data), events[n:]
	}
	b.responses, b.err = responses, nil
	return reservation.Release
}

// errBurstFailed is returned if a burst could not be encoded. Its code, Unavailable, makes clients
// resume their watches.
var errBurstFailed = status.Error(codes.Unavailable, "coxswain: cannot encode the events; resume the watch")
