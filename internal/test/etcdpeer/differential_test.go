//go:build interop

package etcdpeer

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
)

var (
	requests = flag.Int("etcd.requests", 3000, "requests in the differential test")
	seed     = flag.Uint64("etcd.seed", 1, "seed of the differential test")
)

const (
	// episodeRequests are made between two reconnects.
	episodeRequests = 250
	watchesPerSide  = 6
)

// side is one of the two systems.
type side struct {
	addrs []string
	conn  *grpc.ClientConn
	// revisions[r] is this side's revision when etcd got to r. It is nil for etcd.
	revisions []int64
	// leaseIDs maps the ID of a replaced lease to its successor's, and back.
	leaseIDs map[int64]int64
	// successors has the TTLs of the leases that replaced others, by etcd's ID.
	successors map[int64]grantedTTLs
}

// grantedTTLs are the TTLs of one lease on both sides, in seconds.
type grantedTTLs struct{ etcd, ours int64 }

// rewriteFields replaces every int64 in m whose field name ends with one of the suffixes.
func rewriteFields(m proto.Message, replace func(int64) int64, suffixes ...string) {
	_ = protorange.Range(m.ProtoReflect(), func(p protopath.Values) error { // it returns only our errors
		field := p.Path.Index(-1).FieldDescriptor()
		if field == nil || field.Kind() != protoreflect.Int64Kind {
			return nil
		}
		if slices.ContainsFunc(suffixes, func(s string) bool { return strings.HasSuffix(string(field.Name()), s) }) {
			p.Index(-2).Value.Message().Set(field, protoreflect.ValueOfInt64(replace(p.Index(-1).Value.Int())))
		}
		return nil
	})
}

// rewrite replaces every positive revision in m.
func rewrite(m proto.Message, replace func(int64) int64) {
	rewriteFields(m, func(revision int64) int64 {
		if revision <= 0 {
			return revision
		}
		return replace(revision)
	}, "revision")
}

// swapLeaseIDs translates the lease IDs in m from etcd's to this side's, or back.
func (s *side) swapLeaseIDs(m proto.Message) {
	rewriteFields(m, func(id int64) int64 { return cmp.Or(s.leaseIDs[id], id) }, "lease", "ID")
}

// etcdTTL translates the granted TTL of the lease that etcd knows as id.
func (s *side) etcdTTL(id, ttl int64) int64 {
	if granted := s.successors[id]; ttl == granted.ours {
		return granted.etcd
	}
	return ttl
}

// outbound returns a request with this side's revisions and lease IDs.
func (s *side) outbound(request proto.Message) proto.Message {
	request = proto.Clone(request)
	s.swapLeaseIDs(request)
	if s.revisions != nil {
		rewrite(request, func(r int64) int64 {
			if r >= int64(len(s.revisions)) {
				return 1 << 50
			}
			return s.revisions[r]
		})
	}
	return request
}

// normalize gives a response etcd's revisions and leases, and removes what identifies a server,
// depends on time or has no defined order.
func (s *side) normalize(response proto.Message) {
	s.swapLeaseIDs(response)
	if s.revisions != nil {
		rewrite(response, func(r int64) int64 {
			above, _ := slices.BinarySearch(s.revisions, r+1)
			return int64(above - 1)
		})
	}
	if h := response.(interface{ GetHeader() *pb.ResponseHeader }).GetHeader(); h != nil {
		h.ClusterId, h.MemberId, h.RaftTerm = 0, 0, 0
	}
	switch r := response.(type) {
	case *pb.LeaseGrantResponse:
		delete(s.successors, r.ID)
	case *pb.LeaseKeepAliveResponse:
		r.TTL = s.etcdTTL(r.ID, r.TTL)
	case *pb.LeaseTimeToLiveResponse:
		r.TTL, r.GrantedTTL = min(r.TTL, 1), s.etcdTTL(r.ID, r.GrantedTTL)
		slices.SortFunc(r.Keys, bytes.Compare)
	case *pb.LeaseLeasesResponse:
		slices.SortFunc(r.Leases, func(a, b *pb.LeaseStatus) int { return cmp.Compare(a.ID, b.ID) })
	}
}

// hideKeysOnlyLeases removes the leases from keys-only ranges, which etcd 3.7 usually omits.
func hideKeysOnlyLeases(request, response proto.Message) {
	switch request := request.(type) {
	case *pb.RangeRequest:
		for _, kv := range response.(*pb.RangeResponse).GetKvs() {
			if request.GetKeysOnly() {
				kv.Lease = 0
			}
		}
	case *pb.TxnRequest:
		txn, branch := response.(*pb.TxnResponse), request.GetFailure()
		if txn.GetSucceeded() {
			branch = request.GetSuccess()
		}
		for i, r := range txn.GetResponses() {
			hideKeysOnlyLeases(branch[i].GetRequestRange(), r.GetResponseRange())
			hideKeysOnlyLeases(branch[i].GetRequestTxn(), r.GetResponseTxn())
		}
	}
}

// follower is a watch on one side, across reconnects.
type follower struct {
	request *pb.WatchCreateRequest // resumes it, with etcd's revisions
	seen    pb.WatchResponse       // all its events, and why it was canceled
}

// watch starts the followers that are not canceled. The returned function collects their events up
// to the current revision.
func (s *side) watch(ctx context.Context, followers []*follower) (collect func()) {
	stream := must(pb.NewWatchClient(s.conn).Watch(ctx))
	send := func(r *pb.WatchRequest) { must(0, stream.Send(s.outbound(r).(*pb.WatchRequest))) }
	var backlog []*pb.WatchResponse
	live := map[int64]*follower{}
	for _, f := range followers {
		if f.seen.Canceled {
			continue
		}
		send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: f.request}})
		r := must(stream.Recv())
		for ; !r.Created; r = must(stream.Recv()) {
			backlog = append(backlog, r)
		}
		if f.seen.Canceled, f.seen.CancelReason = r.Canceled, r.CancelReason; !r.Canceled {
			live[r.WatchId] = f
		}
	}
	return func() {
		received := make(chan *pb.WatchResponse)
		go func() {
			for r, err := stream.Recv(); err == nil; r, err = stream.Recv() {
				select {
				case received <- r:
				case <-ctx.Done():
				}
			}
		}()
		// etcd ignores a progress request while a watch is catching up.
		again := time.NewTicker(20 * time.Millisecond)
		defer again.Stop()
		for len(live) > 0 {
			var r *pb.WatchResponse
			if len(backlog) > 0 {
				r, backlog = backlog[0], backlog[1:]
			} else {
				select {
				case r = <-received:
				case <-again.C:
					send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{}})
					continue
				case <-ctx.Done():
					panic("no progress notification")
				}
			}
			s.normalize(r)
			f := live[r.WatchId]
			if f == nil && r.Canceled {
				continue
			} else if f == nil {
				for _, f := range live {
					f.request.StartRevision = r.Header.Revision + 1
				}
				return
			}
			f.seen.Events = append(f.seen.Events, r.Events...)
			if f.seen.Canceled, f.seen.CompactRevision = r.Canceled, r.CompactRevision; r.Canceled {
				delete(live, r.WatchId) // etcd reports no progress until the client cancels it too
				send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: r.WatchId}}})
			}
		}
	}
}

// differ runs the same requests on etcd and coxswain.
type differ struct {
	*testing.T
	generator
	etcd, ours *side
	compacted  int64
	outcomes   map[string]int
}

func (d *differ) call(ctx context.Context, method string, request, want proto.Message) error {
	got := proto.Clone(want)
	wantErr := d.etcd.conn.Invoke(ctx, method, request, want)
	gotErr := d.ours.conn.Invoke(ctx, method, d.ours.outbound(request), got)
	type headed interface{ GetHeader() *pb.ResponseHeader }
	if revision := want.(headed).GetHeader().GetRevision(); revision > d.revision {
		d.revision, d.ours.revisions = revision, append(d.ours.revisions, got.(headed).GetHeader().GetRevision())
	}
	hideKeysOnlyLeases(request, want)
	hideKeysOnlyLeases(request, got)
	d.etcd.normalize(want)
	d.ours.normalize(got)
	if fmt.Sprint(gotErr) != fmt.Sprint(wantErr) || !proto.Equal(got, want) {
		d.Fatalf("seed %d: %s %v\n    etcd: %v, %v\ncoxswain: %v, %v", *seed, method, request, want, wantErr, got, gotErr)
	}
	d.outcomes[fmt.Sprint(wantErr)]++
	return wantErr
}

// connect connects each side to one of its servers.
func (d *differ) connect() (disconnect func()) {
	for _, s := range []*side{d.etcd, d.ours} {
		s.conn = must(grpc.NewClient("passthrough:///"+s.addrs[d.IntN(len(s.addrs))], grpc.WithTransportCredentials(insecure.NewCredentials())))
	}
	return func() {
		d.etcd.conn.Close()
		d.ours.conn.Close()
	}
}

// episode connects to another server, resumes the watches and makes some requests.
func (d *differ) episode(theirs, ours []*follower) {
	ctx, cancel := context.WithTimeout(d.Context(), 30*time.Second)
	defer cancel()
	defer d.connect()()
	run := func(n int) {
		for range n {
			method, request, response := d.request()
			_ = d.call(ctx, method, request, response) // errors are compared too
		}
	}
	unwatched := d.IntN(episodeRequests / 2) // the watches must replay these
	run(unwatched)
	if revision := d.recent(); d.one(4) && d.call(ctx, pb.KV_Compact_FullMethodName, &pb.CompactionRequest{Revision: revision}, new(pb.CompactionResponse)) == nil {
		d.compacted = revision
	}
	_ = d.call(ctx, pb.KV_Put_FullMethodName, &pb.PutRequest{Key: []byte(keys[1])}, new(pb.PutResponse)) // so that no start is in the future
	for i := range theirs {
		if theirs[i] == nil || theirs[i].seen.Canceled || d.one(4) {
			request := d.watch()
			theirs[i], ours[i] = &follower{request: request}, &follower{request: proto.CloneOf(request)}
		}
		if theirs[i].request.StartRevision == d.compacted { // etcd has lost the previous values
			theirs[i].request.PrevKv, ours[i].request.PrevKv = false, false
		}
	}
	collectTheirs, collectOurs := d.etcd.watch(ctx, theirs), d.ours.watch(ctx, ours)
	run(episodeRequests - unwatched)
	collectTheirs()
	collectOurs()
	for i := range theirs {
		if theirs[i].request.PrevKv {
			hideEarlyPrevKvs(theirs[i].seen.Events, ours[i].seen.Events)
		}
		if want, got := &theirs[i].seen, &ours[i].seen; !proto.Equal(got, want) {
			for len(got.Events) > 0 && len(want.Events) > 0 && proto.Equal(got.Events[0], want.Events[0]) {
				got.Events, want.Events = got.Events[1:], want.Events[1:]
			}
			d.Fatalf("seed %d: watch %v\n    etcd: %v\ncoxswain: %v", *seed, theirs[i].request, want, got)
		}
		d.outcomes["watch events"] += len(theirs[i].seen.Events)
		if theirs[i].seen.CompactRevision != 0 {
			d.outcomes["compacted watches"]++
		}
		theirs[i].seen.Events, ours[i].seen.Events = nil, nil
	}
}

// hideEarlyPrevKvs removes the previous values that etcd has omitted from the first events of a
// watch. etcd starts a watcher before it records that the request has asked for them.
func hideEarlyPrevKvs(theirs, ours []*mvccpb.Event) {
	for i := 0; i < min(len(theirs), len(ours)) && theirs[i].PrevKv == nil; i++ {
		if theirs[i].Kv.Version != 1 {
			ours[i].PrevKv = nil
		}
	}
}

// TestInteropDifferential compares responses, errors and watch events with etcd's. Revisions are
// compared by rank.
func TestInteropDifferential(t *testing.T) {
	t.Parallel()
	_, addrs := startCoxswain(t)
	d := &differ{
		T: t, generator: generator{Rand: rand.New(rand.NewPCG(*seed, 0)), revision: 1}, outcomes: map[string]int{},
		etcd: &side{addrs: startEtcd(t, 1, "--unsafe-no-fsync")}, ours: &side{addrs: addrs, revisions: []int64{0, 1}},
	}
	d.run(*requests / episodeRequests)
}

// run runs episodes with new watches, and logs their outcomes.
func (d *differ) run(episodes int) {
	theirs, ours := make([]*follower, watchesPerSide), make([]*follower, watchesPerSide)
	for range episodes {
		d.episode(theirs, ours)
	}
	d.Logf("%d requests, %d reconnects, %d revisions, no difference", episodes*episodeRequests, episodes, d.revision)
	for _, outcome := range slices.Sorted(maps.Keys(d.outcomes)) {
		d.Logf("%7d %s", d.outcomes[outcome], outcome)
	}
	if d.outcomes["watch events"] == 0 || len(d.outcomes) < 10 {
		d.Error("the requests cover too little")
	}
}
