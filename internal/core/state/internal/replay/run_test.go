package replay

import (
	"bytes"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// startMS is the wall clock at the start of a run.
const startMS = 1_800_000_000_000

var (
	thisCluster = state.ClusterID{1}
	secret      = session.Secret{1}
)

// A run is one scenario at one level. It plays the server that proposes all entries.
type run struct {
	transcript
	random *rand.Rand
	s      *state.State

	header   state.Header
	capacity int64
	lowDisk  bool
	serial   uint64 // see next

	admin, guest *writer // a super user and an anonymous client
}

func newRun(t *testing.T, level state.Level, recorded string, messages map[string]bool) *run {
	r := &run{
		transcript: transcript{t: t, level: level, recorded: recorded, messages: messages, seen: map[string]bool{}, hash: xxhash.New()},
		random:     rand.New(rand.NewPCG(uint64(level), 0)),
	}
	r.reset()
	return r
}

// reset continues with a new cluster that has two sessions.
func (r *run) reset() {
	r.newCluster(r.level)
	r.openSessions()
}

func (r *run) newCluster(level state.Level) {
	r.s, r.capacity, r.lowDisk = state.New(), 0, false
	r.header = state.Header{Server: 1, Boot: 1, TimeMS: startMS}
	r.raise(level)
}

func (r *run) raise(to state.Level) {
	r.apply("raise", func(b *state.Batch) { b.Raise(r.s.Level(), to, thisCluster) })
}

func (r *run) openSessions() {
	r.beat()
	r.admin = r.open(access.Identity{User: "root", Super: true})
	r.guest = r.open(access.Identity{})
}

// next numbers beats, opens, etcd writes and whatever else must not repeat.
func (r *run) next() uint64 {
	r.serial++
	return r.serial
}

func (r *run) oneIn(n int) bool { return r.random.IntN(n) == 0 }

func pick[T any](r *run, from ...T) T { return from[r.random.IntN(len(from))] }

// mostly returns usual seven times in eight, and otherwise one of the others.
func mostly[T any](r *run, usual T, others ...T) T {
	if r.oneIn(8) {
		return pick(r, others...)
	}
	return usual
}

// apply applies an entry with the commands that add adds, and reports whether the last succeeded.
func (r *run) apply(what string, add func(*state.Batch)) bool {
	return r.applyEncoded(what, r.encode(add))
}

func (r *run) encode(add func(*state.Batch)) []byte {
	var b state.Batch
	b.SetCapacity(r.capacity)
	add(&b)
	r.header.Number++
	r.header.TimeMS++
	return b.Entry(nil, r.header)
}

func (r *run) applyEncoded(what string, entry []byte) bool {
	o := outcome{what: what}
	_, commands := r.s.Begin(entry)
	r.numbers(int64(commands))
	for range commands {
		effects := r.s.Step()
		for i := range effects {
			r.effect(&effects[i], &o)
		}
	}
	r.endEntry(r.s, o)
	return o.code == wire.CodeOK
}

func (r *run) beat() {
	r.apply("beat", func(b *state.Batch) { b.Beat(r.next(), r.lowDisk) })
}

func (r *run) setLowDisk(low bool) {
	r.lowDisk = low
	r.beat()
}

// wait advances the cluster clock in one entry, and keeps the sessions attached.
func (r *run) wait(ms session.Clock) {
	r.apply("advance", func(b *state.Batch) {
		end := r.s.Sessions().Clock() + ms
		for from := end - ms; from < end; from += 1000 {
			b.Advance(from, min(from+1000, end), state.NoSlack, r.s.Mark())
			b.Beat(r.next(), r.lowDisk)
		}
	})
}

// stepClock advances the cluster clock without renewing the server's lease.
func (r *run) stepClock(ms session.Clock) {
	now := r.s.Sessions().Clock()
	r.apply("advance", func(b *state.Batch) { b.Advance(now, now+ms, state.NoSlack, r.s.Mark()) })
}

// reap tries to expire the node at path.
func (r *run) reap(path string) {
	if n := r.s.Tree().Get(path); n != nil {
		r.apply("reap "+path, func(b *state.Batch) { b.Reap(n.Expiry()) })
	}
}

// restart continues from a snapshot.
func (r *run) restart() {
	var file bytes.Buffer
	snapshot := r.s.Snapshot()
	defer snapshot.Close()
	if err := snapshot.WriteTo(&file, new(sync.Mutex), nil); err != nil {
		r.t.Fatal(err)
	}
	restored, err := state.Restore(&file)
	if err != nil {
		r.t.Fatal(err)
	}
	r.s = restored
}

// fill repeats a write with ever smaller sizes until not even size 1 succeeds, and so finds a limit
// exactly. It gives up at levels without that limit.
func fill(size int, write func(size int) bool) {
	for attempts := 0; size > 0 && attempts < 150; attempts++ {
		if !write(size) {
			size /= 2
		}
	}
}

// A writer is a client with a session.
type writer struct {
	r   *run
	id  session.ID // 0 if the session was refused
	who access.Identity

	zooKeeper bool
	forgetful bool // it acknowledges no reply
	key       wire.Idempotency
}

func (r *run) open(who access.Identity) *writer {
	w := &writer{r: r, who: who}
	if r.apply("open "+who.User, func(b *state.Batch) { b.Open(r.next(), secret, 10_000, "", &who) }) {
		w.id = session.ID(r.s.Zxid())
	}
	return w
}

func (r *run) logIn(user string) *writer { return r.open(access.Identity{User: user}) }

func (w *writer) info() session.Info {
	info, _ := w.r.s.Sessions().Get(w.id)
	return info
}

func (w writer) withKey(key wire.Idempotency) *writer {
	w.key = key
	return &w
}

func (w writer) overZooKeeper() *writer {
	w.zooKeeper = true
	return &w
}

// body encodes req as the session's next write.
func (w *writer) body(req wire.Request) []byte {
	req.Xid, req.Seq, req.Idempotency = 1, w.info().Last+1, w.key
	if !w.forgetful {
		req.Ack = req.Seq - 1
	}
	return wire.AppendRequest(nil, &req)[4:]
}

func (w *writer) sendEncoded(what string, body []byte) bool {
	return w.r.apply(what, func(b *state.Batch) {
		if w.zooKeeper {
			b.WriteBrief(w.id, w.info().Attempt, wire.CodeOK, body)
		} else {
			b.Write(w.id, 0, wire.CodeOK, body)
		}
	})
}

func (w *writer) send(req wire.Request) bool {
	what := req.Kind.String()
	for _, op := range req.Ops[:min(len(req.Ops), 3)] {
		what += ", " + op.Kind.String() + " " + op.Path
	}
	if req.Mirror != nil {
		what += " " + req.Mirror.Action.String() + " " + req.Mirror.Path
	}
	return w.sendEncoded(what, w.body(req))
}

// do writes ops as one transaction.
func (w *writer) do(ops ...znode.Op) bool {
	if len(ops) == 1 && ops[0].Kind != znode.OpDraw && wire.Kind(ops[0].Kind).Single() {
		return w.send(wire.Request{Kind: wire.Kind(ops[0].Kind), Ops: ops})
	}
	return w.send(wire.Request{Kind: wire.Multi, Ops: ops})
}

// each writes ops one by one.
func (w *writer) each(ops ...znode.Op) {
	for _, op := range ops {
		w.do(op)
	}
}

// put creates or overwrites a node.
func (w *writer) put(path, data string) bool {
	if w.r.s.Tree().Get(path) == nil {
		return w.do(create(path, data))
	}
	return w.do(set(path, data))
}

func (w *writer) kill(other *writer) { w.send(wire.Request{Kind: wire.KillSession, Target: other.id}) }

func (w *writer) attach(who access.Identity) {
	w.r.apply("attach", func(b *state.Batch) { b.Attach(w.id, secret, w.info().Attempt+1, &who, "") })
}

func (w *writer) identify(who access.Identity) {
	w.r.apply("identify", func(b *state.Batch) { b.Identify(w.id, w.info().Attempt, w.info().Last+1, &who) })
}
