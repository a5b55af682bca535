package simulation

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sort"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/test/checker/etcdmodel"
	"github.com/coxswain-io/coxswain/znode"
)

var etcdSpace = keyspace.At(keyspace.Root(""))

// etcdChecker compares a cluster with the model. The truth only supplies the sequence of states.
// The model must derive each from its predecessor, by an expiry or by a request that explains no
// other, and must give each response at the revision in its header.
type etcdChecker struct {
	*servers
	states      []*etcdmodel.State // oldest first
	unexplained map[int64]bool     // revisions that no response has claimed
	unknown     []etcdRequest      // each may have taken effect, once
	began       int64              // the revision of the first state, which also stands for earlier ones
	stop        func()

	headers       []headerSpan // oldest first
	headerIsExact bool         // it is that of a change of keys
}

// An etcdRequest can take effect only after the revision at which it was sent.
type etcdRequest struct {
	proto.Message
	sent    int64
	permits func(before *etcdmodel.State) bool // a further condition; may be nil
}

// newEtcdChecker starts from the truth's current state.
func newEtcdChecker(s *servers) *etcdChecker {
	first := &etcdmodel.State{Keys: map[string]*mvccpb.KeyValue{}, Leases: map[int64]etcdmodel.Lease{}}
	for n := range walk(s.truth.st.Tree(), keyspace.Root("")) {
		storeEtcdNode(first, n.Path(), n)
	}
	e := &etcdChecker{servers: s, states: []*etcdmodel.State{first}, unexplained: map[int64]bool{}}
	e.headers = []headerSpan{{e.currentHeader(), e.currentHeader()}}
	e.began, e.stop = e.revision(), s.truth.observe(e.follow)
	return e
}

// storeEtcdNode copies a node to s, and reports whether it belongs to etcd. A deleted node is nil.
func storeEtcdNode(s *etcdmodel.State, path string, n *znode.Node) bool {
	key, _ := keyspace.AppendKey(nil, nodepath.Name(path))
	lease := keyspace.LeaseID(nodepath.Name(path))
	switch parent := nodepath.Parent(path); {
	case parent == etcdSpace.Keys && n == nil:
		delete(s.Keys, string(key))
	case parent == etcdSpace.Keys:
		r := n.Record()
		s.Keys[string(key)] = &mvccpb.KeyValue{
			Key: key, Value: r.Data, Lease: n.Lease(), Version: r.Version + 1, CreateRevision: int64(r.Czxid), ModRevision: int64(r.Mzxid),
		}
	case parent == etcdSpace.Leases() && n == nil:
		delete(s.Leases, lease)
	case parent == etcdSpace.Leases():
		// A promotion replaces a lease with one for the time that was left, which can be below a second.
		s.Leases[lease] = etcdmodel.Lease{TTL: max(n.Record().TTLMS/1000, 1), Renewed: int64(n.Stat().Mzxid)}
	case path == etcdSpace.Compacted() && n != nil:
		s.Compacted, _ = strconv.ParseInt(string(n.Data()), 10, 64) // the model will disagree with 0
	default:
		return false
	}
	return true
}

func (e *etcdChecker) follow(step *step) {
	e.followHeader(step)
	if !slices.ContainsFunc(step.changes, func(c znode.Change) bool { return nodepath.Within(c.Path, keyspace.Root("")) }) {
		return
	}
	before := e.latest()
	after, changed := before.Next(e.revision()), false
	for _, c := range step.changes {
		changed = storeEtcdNode(after, c.Path, c.New) || changed
	}
	if !changed {
		return
	}
	e.states = append(e.states, after)
	if step.requested {
		e.unexplained[after.Revision] = true
		return
	}
	for id := range before.Leases {
		if e.explains(etcdRequest{Message: &pb.LeaseRevokeRequest{ID: id}}, after.Revision) != nil {
			e.count("etcd lease expired")
			return
		}
	}
	e.fail("E1: revision %d is not the expiry of one lease with its keys: from %v to %v", after.Revision, before, after)
}

// revision returns the latest revision that is decided.
func (e *etcdChecker) revision() int64 { return max(int64(e.truth.st.Zxid()), 1) }

func (e *etcdChecker) latest() *etcdmodel.State { return e.states[len(e.states)-1] }

// position returns the index of the state at a revision.
func (e *etcdChecker) position(revision int64) int {
	return sort.Search(len(e.states), func(i int) bool { return e.states[i].Revision > max(revision, 0) }) - 1
}

func (e *etcdChecker) at(revision int64) *etcdmodel.State { return e.states[e.position(revision)] }

// explains returns the response to r if it makes the change of a revision, and nil otherwise.
func (e *etcdChecker) explains(r etcdRequest, revision int64) proto.Message {
	before := e.at(revision - 1)
	if revision <= r.sent || r.permits != nil && !r.permits(before) {
		return nil
	}
	response, after, _ := before.Do(r.Message, revision-1)
	if after == nil || !after.Equal(e.at(revision)) {
		return nil
	}
	return response
}

// serve returns the model's outcome of a request at a revision.
func (e *etcdChecker) serve(request proto.Message, revision int64) (_ proto.Message, changes bool, _ error) {
	s := e.at(revision)
	if r, ok := request.(*pb.RangeRequest); ok && r.Revision > 0 {
		switch {
		case r.Revision > e.headerAt(revision):
			return nil, false, rpctypes.ErrGRPCFutureRev
		case r.Revision < s.Compacted || r.Revision <= e.foreign:
			return nil, false, rpctypes.ErrGRPCCompacted
		}
		s = e.at(r.Revision)
	}
	if r, ok := request.(*pb.CompactionRequest); ok && r.Revision > e.headerAt(revision) {
		return nil, false, rpctypes.ErrGRPCFutureRev
	}
	response, after, err := s.Do(request, revision)
	return response, after != nil, err
}

type etcdResponse interface {
	proto.Message
	GetHeader() *pb.ResponseHeader
}

// checkResponse checks the response to a request that has succeeded.
func (e *etcdChecker) checkResponse(r etcdRequest, response etcdResponse) {
	e.count("etcd operations")
	e.count("etcd " + string(proto.MessageName(r.Message).Name()))
	revision := response.GetHeader().GetRevision()
	dropHeaders(response)
	from := r.sent
	if read, ok := r.Message.(*pb.RangeRequest); ok && read.Serializable {
		from = 0
	} else {
		e.checkCurrent(r.sent, revision)
	}
	for _, at := range e.revisionsWith(revision, from) {
		if e.unexplained[at] && proto.Equal(e.explains(r, at), response) {
			delete(e.unexplained, at)
			return
		}
	}
	for _, at := range e.revisionsWith(revision, from) {
		if want, changes, err := e.serve(r.Message, at); !changes && err == nil && proto.Equal(want, response) {
			return
		}
	}
	want, changes, err := e.serve(r.Message, max(revision, from))
	e.fail("E2: %T{%[1]v} got {%v} at revision %d; it did not make that revision, where the model gives {%v} (changes: %t, error: %v)",
		r.Message, response, revision, want, changes, err)
}

// checkCurrent checks the revision of a linearizable response.
func (e *etcdChecker) checkCurrent(sent, revision int64) {
	if revision < e.headerAt(sent) || revision > e.revision() {
		e.fail("P1: an etcd client got revision %d for a request between revisions %d and %d", revision, sent, e.revision())
	}
}

func dropHeaders(response proto.Message) {
	m := response.ProtoReflect()
	if !m.IsValid() {
		return
	}
	m.Clear(m.Descriptor().Fields().ByName("header"))
	if txn, ok := response.(*pb.TxnResponse); ok {
		for _, op := range txn.Responses {
			dropHeaders(op.GetResponseRange())
			dropHeaders(op.GetResponsePut())
			dropHeaders(op.GetResponseDeleteRange())
			dropHeaders(op.GetResponseTxn())
		}
	}
}

// modelErrors are the failures that follow from the state.
var modelErrors = []error{
	rpctypes.ErrGRPCKeyNotFound, rpctypes.ErrGRPCLeaseNotFound, rpctypes.ErrGRPCLeaseExist, rpctypes.ErrGRPCCompacted, rpctypes.ErrGRPCFutureRev,
}

// checkError checks a request that has failed.
func (e *etcdChecker) checkError(r etcdRequest, got error) {
	is := func(err error) bool { return errors.Is(got, err) }
	read, _ := r.Message.(*pb.RangeRequest)
	switch {
	case read.GetRevision() > 0 && is(rpctypes.ErrGRPCCompacted):
		return // the history may be evicted at any time
	case is(rpctypes.ErrGRPCNoLeader):
		return // it must have no effect
	case !slices.ContainsFunc(modelErrors, is):
		if status.Code(got) == codes.InvalidArgument {
			e.fail("E2: the valid request %T{%[1]v} failed with %v", r.Message, got)
		}
		if read == nil {
			e.unknown = append(e.unknown, r)
		}
		return
	}
	revisions := []int64{r.sent}
	for _, s := range e.states[e.position(r.sent)+1:] {
		revisions = append(revisions, s.Revision)
	}
	if !slices.ContainsFunc(revisions, func(revision int64) bool {
		_, _, err := e.serve(r.Message, revision)
		return is(err)
	}) {
		e.fail("E2: %T{%[1]v} failed with %v, unlike in the model at revisions %v", r.Message, got, revisions)
	}
}

// finish matches the unexplained revisions with distinct requests whose outcome is unknown.
func (e *etcdChecker) finish() {
	e.stop()
	explained := make([]int64, len(e.unknown)) // by each request; 0 if none
	var match func(revision int64, tried map[int]bool) bool
	match = func(revision int64, tried map[int]bool) bool {
		for i, r := range e.unknown {
			if tried[i] || e.explains(r, revision) == nil {
				continue
			}
			tried[i] = true
			if explained[i] == 0 || match(explained[i], tried) {
				explained[i] = revision
				return true
			}
		}
		return false
	}
	for _, revision := range slices.Sorted(maps.Keys(e.unexplained)) {
		if !match(revision, map[int]bool{}) {
			e.fail("E1: no request is left to explain revision %d: from %v to %v", revision, e.at(revision-1), e.at(revision))
			return
		}
	}
}

// events returns the changes that a watch must report from one revision through another, each
// revision in key order.
func (e *etcdChecker) events(w *pb.WatchCreateRequest, from, through int64) (events []*mvccpb.Event) {
	for i := e.position(from-1) + 1; i <= e.position(through); i++ {
		before, after := e.states[i-1], e.states[i]
		keys := maps.Clone(before.Keys)
		maps.Copy(keys, after.Keys)
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			event, filter := &mvccpb.Event{Kv: after.Keys[key]}, pb.WatchCreateRequest_NOPUT
			if event.Kv == nil {
				event.Type, filter = mvccpb.Event_DELETE, pb.WatchCreateRequest_NODELETE
			}
			if !etcdmodel.InSpan(key, w.Key, w.RangeEnd) || event.Kv == before.Keys[key] || slices.Contains(w.Filters, filter) {
				continue
			}
			event.Kv = cmp.Or(event.Kv, &mvccpb.KeyValue{Key: []byte(key), ModRevision: after.Revision})
			if w.PrevKv {
				event.PrevKv = before.Keys[key]
			}
			events = append(events, event)
		}
	}
	return events
}
