package recipes_test

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/checker/tap"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// TestRefusedRequestIsReported refuses each request of each scenario in turn. A recipe must not take
// the refusal for an absent node or an empty queue, and must leave no node behind.
func TestRefusedRequestIsReported(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		r := newTrial(t, client.Linearizable)
		for name, run := range scenarios() {
			for at := 1; ; at++ {
				err := r.run(name, at, run)
				refused := r.refusedRequest()
				if refused == "" {
					must(t, err)
					break
				}
				optional := slices.ContainsFunc(strings.Fields(r.optional), func(part string) bool { return strings.Contains(refused, part) })
				if !errors.Is(err, errRefused) && !(optional && err == nil) {
					t.Errorf("%s: request %d (%s) was refused, but the result is %v", name, at, refused, err)
				}
			}
		}
	})
}

// TestQuorumRoundTrips pins the requests that need the leader. One more slows a recipe in a
// distributed cluster, and one fewer may let it act on stale data. They must not depend on the
// client's default read level.
func TestQuorumRoundTrips(t *testing.T) {
	const file = "testdata/round-trips.txt"
	recorded, err := os.ReadFile(file)
	must(t, err)
	onVirtualServer(t, func(t *testing.T) {
		for _, level := range []client.Level{client.Linearizable, client.Session} {
			r, all := newTrial(t, level), scenarios()
			for _, name := range slices.Sorted(maps.Keys(all)) {
				must(t, r.run(name, 0, all[name]))
				if line := name + ": " + r.roundTrips(); !slices.Contains(strings.Split(string(recorded), "\n"), line) {
					t.Errorf("at level %v, %s lacks the line\n%s", level, file, line)
				}
			}
		}
	})
}

// A scenario prepares its path through r.rival, and returns the first error of the applicant's calls.
type scenario func(r *trial, a applicant) error

func scenarios() map[string]scenario {
	all := maps.Clone(otherScenarios)
	for _, f := range families {
		for _, w := range f.distinctWays() {
			all[w.String()] = func(r *trial, a applicant) error { return r.succeedRival(f, w, a) }
		}
	}
	return all
}

// succeedRival gets a hold once the rival has released it, and then resumes it.
func (r *trial) succeedRival(f family, w way, a applicant) error {
	r.optional = "/consumers" // their number only decides whom to wake early
	held := f.occupy(r.t, r.rival, a.paths[0])
	if w.multi {
		a.paths = append(a.paths, a.paths[0]+"-second")
	}
	b := startBid(w, a)
	time.Sleep(restTime)
	if b.hasReturned() && b.err == nil {
		r.t.Errorf("%v was granted beside its rival", w)
	}
	must(r.t, held.release(a.ctx))
	done(r.t, b.String(), b.returned)
	if isBusy(b.err) && !errors.Is(b.err, errRefused) {
		b.result, b.err = w.get(a)
	}
	if err := r.keep(b.result, b.err); err != nil || w.multi {
		return err
	}
	return r.keep(w.resume(a, b.result))
}

var otherScenarios = map[string]scenario{
	"LockDelay after a loss": func(r *trial, a applicant) error {
		path := a.paths[0]
		r.create(path + "/held")
		expiry := time.AfterFunc(restTime, func() { _ = r.rival.Delete(a.ctx, path+"/delay") }) // absent after a refusal
		defer expiry.Stop()
		h, err := recipes.NewRWLock(a.c, path, recipes.LockDelay(time.Hour)).Write(a.ctx)
		if err := r.keep(holdingOf(h, err)); err != nil {
			return err
		}
		return r.keep(holdingOf(h, h.Downgrade(a.ctx)))
	},
	"Election.Leader in a long queue": func(r *trial, a applicant) error {
		r.optional = a.paths[0] // Leader falls back to listing the queue
		candidate := client.CreateOp(a.paths[0]+"/candidate-", nil, client.Sequential(), client.Parents())
		created, err := r.rival.Multi(a.ctx, slices.Repeat([]client.Op{candidate}, 40)...)
		must(r.t, err)
		term, _, err := a.election().Leader(a.ctx)
		if err != nil || term.Path != created[0].Path {
			r.t.Errorf("the leader is %+v, want %s: %v", term, created[0].Path, err)
		}
		return nil
	},
	"Leadership.Proclaim Leadership.ResignWhenFollowed": func(r *trial, a applicant) error {
		l, err := a.election().Campaign(a.ctx, nil)
		if err := r.keep(holdingOf(l, err)); err != nil {
			return err
		}
		r.create(a.paths[0] + "/candidate-0000000009")
		if err := r.keep(holdingOf(l, l.Proclaim(a.ctx, nil))); err != nil {
			return err
		}
		return l.ResignWhenFollowed(a.ctx)
	},
	"recipes.FindTicket after a loss": func(r *trial, a applicant) error {
		_, err := recipes.FindTicket(a.ctx, a.c, a.paths[0], a.paths[0]+"/lock-0000000000", 1)
		if errors.Is(err, recipes.ErrLost) {
			return nil
		}
		return cmp.Or(err, errors.New("found an absent ticket"))
	},
	"RWLock.JoinRead behind a long queue": func(r *trial, a applicant) error {
		reader := client.CreateOp(a.paths[0]+"/read-", nil, client.Sequential(), client.Parents())
		must(r.t, errorOf(r.rival.Multi(a.ctx, slices.Repeat([]client.Op{reader}, 40)...)))
		return r.keep(byTicket(joinReaders, awaitTicket)(a))
	},
	"Election.Observe": func(r *trial, a applicant) error {
		r.create(a.paths[0])
		for _, options := range [][]recipes.ObserveOption{nil, {recipes.ObserveAfter(recipes.Term{At: r.rival.LastZxid()})}} {
			o, err := a.election().Observe(a.ctx, options...)
			if err != nil {
				return err
			}
			o.Close()
		}
		return nil
	},
	"Queue.Put Delivery.Retry Queue.Cancel": func(r *trial, a applicant) error {
		r.create(a.paths[0] + "/tickets") // as under contention
		id, err := a.queue().Put(a.ctx, nil)
		if err != nil {
			return err
		}
		d, err := a.queue().Take(a.ctx)
		if err := r.keep(holdingOf(d, err)); err != nil {
			return err
		}
		r.optional = "/claim /.errors" // the delivery rereads its claim while it ends, and errors expire anyway
		return cmp.Or(d.Retry(a.ctx, time.Hour), a.queue().Cancel(a.ctx, id))
	},
}

// errRefused is an error that no recipe handles.
var errRefused = client.ErrTooLarge

// A trial runs scenarios with a client whose requests it records and can refuse.
type trial struct {
	t        *testing.T
	c, rival *client.Client
	kept     []*holding
	optional string // the scenario may succeed without the requests whose path contains one of these words

	mu         sync.Mutex
	countdown  int // requests until the refusal
	refusedXid wire.Xid
	refused    string
	quorum     []string // the kinds of the requests that needed the leader
}

func newTrial(t *testing.T, level client.Level) *trial {
	r := &trial{t: t, rival: dial(t)}
	intercept := func(conn net.Conn) net.Conn {
		return tap.Wrap(conn, tap.Requests(r.request), tap.Responses(r.response))
	}
	r.c = dial(t, wrapConns(intercept), func(config *client.Config) { config.Level = level })
	return r
}

// run runs s and refuses its request number at, or none if that is 0.
func (r *trial) run(name string, at int, s scenario) error {
	ctx, path := within(r.t), tree(r.t)
	r.kept, r.optional = nil, ""
	r.mu.Lock()
	r.countdown, r.refused, r.quorum = at, "", nil
	r.mu.Unlock()
	result := s(r, applicant{ctx: ctx, c: r.c, paths: []string{path}})
	r.mu.Lock()
	r.countdown = 0
	r.mu.Unlock()

	if len(r.kept) > 0 { // any others are the same hold
		must(r.t, r.kept[0].release(ctx))
	}
	nodes, err := r.c.Ephemerals(ctx, path, client.AtLevel(client.Session))
	must(r.t, err)
	if releaseRefused := isBusy(result); len(nodes) > 0 && !releaseRefused {
		r.t.Errorf("%s: refusing request %d left %v behind", name, at, nodes)
	}
	return result
}

// keep returns err or the reason why h has ended, and releases h after the scenario.
func (r *trial) keep(h *holding, err error) error {
	if err != nil {
		return err
	}
	r.kept = append(r.kept, h)
	if h.hold == nil {
		return nil
	}
	time.Sleep(5 * time.Millisecond) // virtual time, in which the hold sets its watches
	return h.hold.Err()
}

func (r *trial) create(path string) {
	must(r.t, errorOf(r.rival.Multi(r.t.Context(), client.CreateOp(path, nil, client.Parents()))))
}

func (r *trial) request(req *wire.Request, frame []byte) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	if req.Kind == wire.Ping || req.Kind == wire.RemoveWatch || req.Kind == wire.Multi && len(req.Ops) == 0 {
		return frame // the client's own
	}
	if req.Kind.Write() || req.Level == wire.Linearizable && req.Kind != wire.AddWatches {
		r.quorum = append(r.quorum, req.Kind.String())
	}
	deletesOnly := !slices.ContainsFunc(req.Ops, func(op znode.Op) bool { return op.Kind != znode.OpDelete })
	if req.Kind.Write() && deletesOnly { // no limit refuses a release
		return frame
	}
	r.countdown--
	if r.countdown != 0 {
		return frame
	}
	r.refusedXid, r.refused = req.Xid, fmt.Sprint(req.Kind, " ", req.Path)
	// The server gets a request without effect, which keeps the numbering and order intact.
	harmless := wire.Request{Kind: wire.Sync, Xid: req.Xid, Seq: req.Seq, Ack: req.Ack}
	if req.Kind.Write() {
		harmless.Kind = wire.Multi
	}
	return wire.AppendRequest(nil, &harmless)
}

func (r *trial) response(f *wire.ServerFrame, frame []byte) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	if f.Kind == wire.Reply && f.Xid == r.refusedXid {
		return wire.AppendFailureReply(nil, f.Xid, wire.CodeTooLarge, f.Zxid, nil)
	}
	return frame
}

func (r *trial) refusedRequest() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.refused
}

func (r *trial) roundTrips() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.quorum, " ")
}
