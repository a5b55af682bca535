package etcd

import (
	"cmp"
	"context"
	"crypto/sha256"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
	"golang.org/x/sync/semaphore"
)

const (
	// checkEvery is how often a waiting call checks that its server is still in contact with a
	// quorum, and that its user still has the same keyspace.
	checkEvery = time.Second

	// progressEvery is the interval between progress notifications, for watches that request them.
	// It is well below the time for which the history retains changes, so such a watch can always
	// resume from its latest notification.
	progressEvery = time.Minute

	// noWatch is the ID in a response that concerns no watch, or all of them.
	noWatch = -1
)

type watchService struct {
	pb.UnimplementedWatchServer
	*Port
}

// watcher is one watch of a stream.
type watcher struct {
	*pb.WatchCreateRequest
	digest [sha256.Size]byte // digestOf the request
	watch  *kv.Watch
	quiet  bool // no events since the last progress interval began
}

// watchStream is the state of one Watch call.
type watchStream struct {
	*Port
	out     pb.Watch_WatchServer
	wake    chan struct{}
	client  backend.Client // nil until the first watch
	watches backend.Stream // nil until the first watch

	byID           map[int64]*watcher
	byWatch        map[*kv.Watch]*watcher
	nextID         int64
	progressWanted bool
	loginFailed    bool
	// resumed is set once the client has requested a watch without a start revision, which shows
	// that it has finished resuming its earlier watches.
	resumed bool
}

func (s watchService) Watch(out pb.Watch_WatchServer) error {
	w := &watchStream{Port: s.Port, out: out, wake: make(chan struct{}, 1), byID: map[int64]*watcher{}, byWatch: map[*kv.Watch]*watcher{}}
	defer func() {
		if w.watches != nil {
			w.watches.Close()
		}
	}()
	err := w.run()
	// Report a lost quorum as a plain Unavailable error, on which clients resume their watches at
	// the next server. On etcd's "no leader" error they would abandon their watches, unless they
	// require a leader and so expect that error.
	if failed, ok := err.(*znode.Error); ok && wire.Code(failed.Code) == wire.CodeNoQuorum && !requiresLeader(out.Context()) {
		return status.Error(codes.Unavailable, "coxswain: "+failed.Detail)
	}
	return err
}

func (w *watchStream) run() (err error) {
	queued := semaphore.NewWeighted(readAheadBytes)
	requests, ctx := w.receive(queued)
	check, progress := time.NewTicker(checkEvery), time.NewTicker(progressEvery)
	defer check.Stop()
	defer progress.Stop()
	for err == nil {
		select {
		case r, open := <-requests:
			if !open {
				requests = nil // stop reading requests, but keep serving the existing watches
			} else {
				queued.Release(r.bytes)
				err = w.handle(r.WatchRequest, r.arrival)
			}
		case <-w.wake:
			err = w.deliver(ctx)
		case <-check.C:
			if w.leaves() {
				err = w.server.Status().Err
			}
			if err == nil && len(w.byID) > 0 {
				err = w.deliver(ctx) // fails if the user's keyspace has changed
			}
		case <-progress.C:
			err = w.notifyQuiet()
		case <-ctx.Done():
			err = context.Cause(ctx)
		case <-w.closing.Done():
			err = rpctypes.ErrGRPCStopped
		}
		if err == nil && w.progressWanted {
			err = w.reportProgress()
		}
	}
	return err
}

// leaves reports whether the stream should be ended when its server loses the quorum. As in etcd,
// most streams stay open, because many clients never resume a watch. The exceptions are streams
// that require a leader, and those of the Go and Node clients, which resume on another server.
func (w *watchStream) leaves() bool {
	agent := metadataOf(w.out.Context(), "user-agent")
	return requiresLeader(w.out.Context()) || strings.Contains(agent, "grpc-go") || strings.Contains(agent, "grpc-node")
}

// outlasts reports whether to retry creating a watch after err, and if so pauses first. It retries
// if err is due to a lost quorum and the client would not retry by itself. On an isolated server,
// it retries only if the stream has other watches.
func (w *watchStream) outlasts(err error) bool {
	if statusOf(err).Code() != codes.Unavailable || w.leaves() || w.server.Status().Err == nil {
		return false
	}
	if len(w.byID) == 0 && w.client.Quorum() != backend.QuorumLost {
		return false
	}
	return sleep.For(w.closing, checkEvery) == nil && w.out.Context().Err() == nil
}

func (w *watchStream) handle(r *pb.WatchRequest, arrival backend.Arrival) error {
	switch r := r.RequestUnion.(type) {
	case *pb.WatchRequest_CreateRequest:
		return w.create(r.CreateRequest, arrival)
	case *pb.WatchRequest_CancelRequest:
		if watcher := w.byID[r.CancelRequest.GetWatchId()]; watcher != nil {
			w.watches.Remove(watcher.watch)
			w.forget(watcher)
			return w.out.Send(&pb.WatchResponse{Header: w.currentHeader(), WatchId: watcher.WatchId, Canceled: true})
		}
	case *pb.WatchRequest_ProgressRequest:
		w.progressWanted = len(w.byID) > 0
	}
	return nil
}

func (w *watchStream) create(r *pb.WatchCreateRequest, arrival backend.Arrival) (err error) {
	reject := func(reason string) error {
		return w.out.Send(&pb.WatchResponse{Header: w.currentHeader(), WatchId: noWatch, Created: true, Canceled: true, CancelReason: reason})
	}
	span := kv.Span{Key: cmp.Or(string(r.Key), "\x00"), End: string(r.RangeEnd)}
	// Reject an invalid request with the same text as etcd.
	switch {
	case r.StartRevision < 0:
		return reject(rpctypes.ErrCompacted.Error())
	case span.End != "" && span.End != kv.Unbounded && span.End <= span.Key:
		return reject("mvcc: watcher range is empty")
	case r.WatchId != 0 && w.byID[r.WatchId] != nil:
		return reject("mvcc: duplicate watch ID provided on the WatchStream")
	}
	watcher, now := &watcher{WatchCreateRequest: r, digest: digestOf(r), quiet: true}, znode.Zxid(0)
	if w.watches == nil {
		priority := budget.Connect
		// A watch with a start revision may be moving here from a failed server, so it gets a
		// higher priority.
		if r.StartRevision != 0 {
			priority = budget.Restore
		}
		if w.client, err = logIn(w.out.Context(), priority); err == nil {
			w.watches = w.client.Watch(w.wake)
		}
		w.loginFailed = err != nil
	}
	w.resumed = w.resumed || r.StartRevision == 0
	if err == nil {
		watcher.watch, now, err = w.add(span, znode.Zxid(r.StartRevision), arrival)
		for err != nil && w.outlasts(err) {
			watcher.watch, now, err = w.add(span, znode.Zxid(r.StartRevision), arrival)
		}
	}
	if err != nil {
		s := statusOf(err)
		if s.Code() == codes.Unavailable {
			return err
		}
		err = reject(s.Err().Error())
		if err == nil && s.Code() == codes.ResourceExhausted {
			return w.reportLimit(s.Message())
		}
		return err
	}
	if r.WatchId == 0 {
		for w.byID[w.nextID] != nil {
			w.nextID++
		}
		r.WatchId = w.nextID
		w.nextID++
	}
	watcher.watch.PreviousOfPuts = r.PrevKv && !slices.Contains(r.Filters, pb.WatchCreateRequest_NOPUT)
	watcher.watch.PreviousOfDeletes = r.PrevKv && !slices.Contains(r.Filters, pb.WatchCreateRequest_NODELETE)
	// Drop the request's copy of the keys, because only the backend's copy is charged to the memory
	// budget.
	r.Key, r.RangeEnd = nil, nil
	w.byID[r.WatchId], w.byWatch[watcher.watch] = watcher, watcher
	return w.out.Send(&pb.WatchResponse{Header: w.header(now), WatchId: r.WatchId, Created: true})
}

func (w *watchStream) add(span kv.Span, start znode.Zxid, arrival backend.Arrival) (*kv.Watch, znode.Zxid, error) {
	switch {
	case start == 0:
		return w.watches.Start(span, arrival)
	case w.resumed:
		return w.watches.Add(span, start)
	}
	return w.watches.Resume(span, start)
}

// reportLimit is called after a watch was canceled at a limit. It works around clients that
// mishandle such a cancellation.
func (w *watchStream) reportLimit(reason string) error {
	switch agent := metadataOf(w.out.Context(), "user-agent"); {
	case len(w.byID) == 0, strings.Contains(agent, "grpc-node"):
		// End the stream. etcd3 for Node creates no further watch on a stream after a cancellation,
		// but resumes its watches on a new stream. Use Unavailable, because any other code would
		// also end the watches that the client has queued.
		return status.Error(codes.Unavailable, reason)
	case strings.Contains(agent, "grpc-python"):
		// Report the cancellation as a compaction, which is the only error that python-etcd3 and
		// aetcd report for a single watch. They ignore other cancellations, and drop all their
		// watches if the stream fails.
		header := w.currentHeader()
		return w.out.Send(&pb.WatchResponse{
			Header: header, WatchId: noWatch, Canceled: true, CancelReason: reason, CompactRevision: max(header.Revision, 1),
		})
	}
	return nil
}

// currentHeader is like [Port.currentHeader], but does not repeat a failed login.
func (w *watchStream) currentHeader() *pb.ResponseHeader {
	if w.loginFailed {
		return w.header(0)
	}
	return w.Port.currentHeader(w.out.Context())
}

func (w *watchStream) forget(watcher *watcher) {
	delete(w.byID, watcher.WatchId)
	delete(w.byWatch, watcher.watch)
}

func (w *watchStream) deliver(ctx context.Context) error {
	batches, err := w.watches.Poll()
	for i := 0; i < len(batches) && err == nil; i++ {
		b := &batches[i]
		watcher := w.byWatch[b.Watch]
		if b.Err == nil {
			err = w.sendEvents(ctx, watcher, b)
			continue
		}
		w.forget(watcher)
		response := &pb.WatchResponse{Header: w.currentHeader(), WatchId: watcher.WatchId, Canceled: true}
		if b.Err.Code == kv.CodeCompacted {
			response.CompactRevision = int64(b.Revision)
		} else {
			response.CancelReason = statusOf(b.Err).Err().Error()
		}
		err = w.out.Send(response)
	}
	return err
}

// sendEvents sends a batch of events in one response. It passes a large batch to sendBurst, which
// can split it into fragments.
func (w *watchStream) sendEvents(ctx context.Context, watcher *watcher, b *kv.Batch) error {
	bytes := b.Bytes()
	if bytes >= burstBytes {
		return w.sendBurst(ctx, watcher, b)
	}
	reservation, err := w.client.Reserve(ctx, bytes)
	if err != nil {
		return err
	}
	events := watcher.eventsOf(b, w.encoders)
	if len(events) > 0 {
		watcher.quiet = false
		err = w.out.SendMsg(withReservation(&pb.WatchResponse{Header: w.header(b.Revision), WatchId: watcher.WatchId, Events: events}, reservation))
	}
	if reservation != nil && (len(events) == 0 || err != nil) {
		reservation.Release()
	}
	return err
}

func fragmentLength(events []*mvccpb.Event) int {
	bytes := 0
	for i, e := range events {
		const framingBytes = 8
		bytes += framingBytes + proto.Size(e)
		if bytes >= requestBytesMax && i > 0 {
			return i
		}
	}
	return len(events)
}

func (w *watcher) eventsOf(b *kv.Batch, limit encoders) (events []*mvccpb.Event) {
	release := limit.acquire(len(b.Events))
	defer release()
	var before map[string]kv.Event // for each path, the first event in the key's latest revision
	if w.PrevKv && len(b.Events) > 1 {
		before = map[string]kv.Event{}
	}
	for _, e := range b.Events {
		event, filter := &mvccpb.Event{Kv: keyValue(e.New)}, pb.WatchCreateRequest_NOPUT
		if e.New == nil {
			event.Type, filter = mvccpb.Event_DELETE, pb.WatchCreateRequest_NODELETE
			event.Kv = &mvccpb.KeyValue{Key: keyOf(e.Old), ModRevision: int64(e.Revision)}
		}
		// If a revision changes a key twice, report the value from before that revision as the
		// previous value in both events.
		first := e
		if path := cmp.Or(e.New, e.Old).Path(); before[path].Revision == e.Revision {
			first = before[path]
		} else if before != nil {
			before[path] = e
		}
		if w.PrevKv && event.Kv.CreateRevision != event.Kv.ModRevision {
			event.PrevKv = keyValue(first.Old)
		}
		if !slices.Contains(w.Filters, filter) {
			events = append(events, event)
		}
	}
	return events
}

// reportProgress responds to a progress request once all watches are up to date.
func (w *watchStream) reportProgress() error {
	current := 0
	now := w.watches.Progress(func(*kv.Watch) { current++ })
	w.progressWanted = current < len(w.byID)
	if w.progressWanted || current == 0 {
		return nil
	}
	return w.out.Send(&pb.WatchResponse{Header: w.header(now), WatchId: noWatch})
}

// notifyQuiet sends the periodic progress notifications.
func (w *watchStream) notifyQuiet() (err error) {
	if w.watches == nil {
		return nil
	}
	var due []int64
	now := w.watches.Progress(func(watch *kv.Watch) {
		watcher := w.byWatch[watch]
		if watcher.ProgressNotify && watcher.quiet {
			due = append(due, watcher.WatchId)
		}
		watcher.quiet = true
	})
	for i := 0; i < len(due) && err == nil; i++ {
		err = w.out.Send(&pb.WatchResponse{Header: w.header(now), WatchId: due[i]})
	}
	return err
}
