package simulation

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// etcdWatch is a watch and the first revision that it has not reported.
type etcdWatch struct {
	*pb.WatchCreateRequest
	next      int64
	start     int64 // the requested revision, or the one that the server chose
	created   bool
	compacted bool // its start revision was, when it was created
	canceled  bool // by the client
}

// watch watches at some server for a while.
func (e *etcdClient) watch(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, e.about(watchLasts))
	defer cancel()
	e.watchAt(ctx, e.anyNode())
}

// watchAt follows a few spans on one stream until ctx is done. Progress requests expose events that
// a watch would otherwise never mention.
func (e *etcdClient) watchAt(ctx context.Context, n *node) {
	sent := e.revision()
	stream, err := pb.NewWatchClient(e.conn(n)).Watch(ctx)
	if err != nil {
		return
	}
	watches := map[int64]*etcdWatch{}
	for id := range 1 + e.rng.Int64N(3) {
		r := e.drawWatch(id + 1)
		watches[r.WatchId] = &etcdWatch{WatchCreateRequest: r, next: r.StartRevision}
		_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}) // Recv fails too
	}
	go func() {
		progress := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
		for wait(ctx, e.about(oneOf(e.rng, wireDelay/10, 400*time.Millisecond))) && stream.Send(progress) == nil {
			if w := watches[1+e.rng.Int64N(18)]; w != nil {
				w.canceled = true
				cancel := &pb.WatchCancelRequest{WatchId: w.WatchId}
				_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: cancel}}) // Recv fails too
			}
		}
	}()
	for len(watches) > 0 {
		response, err := stream.Recv()
		if err != nil {
			return
		}
		switch w, revision := watches[response.WatchId], response.Header.GetRevision(); {
		case w == nil && (response.WatchId != -1 || response.Canceled || response.Created), w != nil && w.created == response.Created:
			e.fail("E3: a watch stream gets the unexpected response {%v}", response)
		case response.Canceled:
			e.checkCanceled(w, response)
			delete(watches, response.WatchId)
		case response.Created:
			w.created = true
			w.compacted = w.StartRevision > 0 && w.StartRevision < e.at(revision).Compacted
			if w.StartRevision == 0 {
				e.checkCurrent(sent, revision)
				w.next = revision + 1
			}
			w.start = w.next
		case w != nil:
			if len(response.Events) == 0 {
				e.count("etcd progress notified")
			}
			e.checkEvents(w, response.Events, revision)
		default:
			e.count("etcd progress on request")
			for _, w := range watches {
				if w.created {
					e.checkEvents(w, response.Events, revision)
				}
			}
		}
	}
}

// watchQuietly watches an unused key on a healthy server, which must report progress on request.
func (e *etcdClient) watchQuietly(ctx context.Context, n *node) (pb.Watch_WatchClient, error) {
	stream, err := pb.NewWatchClient(e.conn(n)).Watch(ctx)
	if err != nil {
		return nil, err
	}
	for _, request := range []*pb.WatchRequest{
		{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("absent")}}},
		{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}},
	} {
		_ = stream.Send(request) // Recv fails too
		if _, err := stream.Recv(); err != nil {
			return nil, err
		}
	}
	return stream, nil
}

func (e *etcdChecker) drawWatch(id int64) *pb.WatchCreateRequest {
	r := &pb.WatchCreateRequest{WatchId: id, PrevKv: e.oneIn(2), StartRevision: oneOf(e.rng, 0, e.revision()+1, e.revision()+5, e.drawPast(), e.drawPast())}
	r.ProgressNotify = e.oneIn(2)
	r.Key, r.RangeEnd = e.drawSpan()
	if e.oneIn(6) {
		r.Filters = append(r.Filters, oneOf(e.rng, pb.WatchCreateRequest_NOPUT, pb.WatchCreateRequest_NODELETE))
	}
	return r
}

// checkCanceled checks that a watch ends only on request, or because it needs a revision before the
// one that the response offers. Revisions of another cluster cannot be compared.
func (e *etcdChecker) checkCanceled(w *etcdWatch, response *pb.WatchResponse) {
	switch offered := response.CompactRevision; {
	case offered == 0 && w.canceled:
		e.count("etcd watch canceled")
	case offered > 0 && (offered > w.next || e.foreign > 0) && offered <= e.revision()+1:
		e.count("etcd watch compacted")
	default:
		e.fail("E3: the watch {%v}, which needs revision %d, ends with {%v}", w.WatchCreateRequest, w.next, response)
	}
}

// checkEvents checks that got is all that has happened to a watch through a revision.
func (e *etcdChecker) checkEvents(w *etcdWatch, got []*mvccpb.Event, through int64) {
	e.result.Counts["etcd events"] += len(got)
	inOrder := slices.IsSortedFunc(got, func(a, b *mvccpb.Event) int { return cmp.Compare(a.Kv.ModRevision, b.Kv.ModRevision) })
	slices.SortFunc(got, func(a, b *mvccpb.Event) int {
		return cmp.Or(cmp.Compare(a.Kv.ModRevision, b.Kv.ModRevision), bytes.Compare(a.Kv.Key, b.Kv.Key))
	})
	want := e.events(w.WatchCreateRequest, w.next, through)
	switch {
	case w.next <= e.foreign:
		e.fail("E3: the watch {%v} continues from a revision of another cluster", w.WatchCreateRequest)
	case w.compacted:
		e.fail("E3: the watch {%v} continues from a compacted revision", w.WatchCreateRequest)
	case through < e.headerAt(w.next-1) || through > e.revision():
		e.fail("E3: the watch {%v} goes from revision %d to %d, with the cluster at %d", w.WatchCreateRequest, w.next-1, through, e.revision())
	case !inOrder || !slices.EqualFunc(got, want, func(a, b *mvccpb.Event) bool { return proto.Equal(a, b) }):
		e.fail("E3: from revision %d through %d the watch {%v} got %v (in order: %t), want %v", w.next, through, w.WatchCreateRequest, got, inOrder, want)
	}
	w.next = max(w.next, through+1)
}
