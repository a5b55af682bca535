package replay

import (
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// commands mixes the session and clock commands of two servers, some of them late or repeated.
func commands(r *run) {
	ids, boots := []session.ID{r.admin.id, r.guest.id}, [...]session.Boot{1, 1}
	var earlier [][]byte
	for range 900 {
		server := r.random.IntN(len(boots))
		if r.oneIn(100) {
			boots[server]++
		}
		r.header.Server, r.header.Boot = session.Server(server+1), boots[server]
		r.header.Order = pick(r, state.OrderNone, state.OrderFirst, state.OrderFirst, state.OrderNext)
		w := &writer{r: r, id: pick(r, ids[max(len(ids)-3, 0):]...)}
		earlier = append(earlier, r.encode(w.randomCommand))
		before := r.s.Sessions().Len()
		r.applyEncoded("random command", earlier[len(earlier)-1])
		if r.s.Sessions().Len() > before {
			ids = append(ids, session.ID(r.s.Zxid()))
		}
		if r.oneIn(6) {
			r.applyEncoded("repeated command", pick(r, earlier[max(len(earlier)-pick(r, 1, 30), 0):]...))
		}
	}
	r.restart()
	r.beat()
}

func (w *writer) randomCommand(b *state.Batch) {
	r, info, now := w.r, w.info(), w.r.s.Sessions().Clock()
	who := pick(r, nil, &access.Identity{}, &access.Identity{User: "a"}, &access.Identity{User: "b", Pooled: true}, &access.Identity{Super: true})
	attempt := mostly(r, info.Attempt, 0, info.Attempt+1)
	seq := mostly(r, info.Last+1, 0, info.Last, info.Last+2)
	req := mostly(r, wire.Request{Kind: wire.Create, Ops: []znode.Op{createAs(znode.ModeEphemeralSequential, "/e", "")}},
		wire.Request{Kind: wire.CloseSession}, wire.Request{Kind: wire.KillSession, Target: w.id - pick[session.ID](r, 0, 1)})
	req.Seq, req.Ack = seq, pick(r, 0, info.Last, seq)
	body, refusal := wire.AppendRequest(nil, &req)[4:], mostly(r, wire.CodeOK, wire.CodeTooLarge)
	switch r.random.IntN(16) {
	case 0, 1, 2:
		b.Beat(mostly(r, r.next(), 0), r.oneIn(10))
	case 3:
		b.Open(r.next(), secret, pick[int64](r, 0, 1000, 2000, 600_001), pick(r, "", "name", filler(129)), who)
	case 4:
		b.Attach(w.id, mostly(r, secret, session.Secret{}), info.Attempt+pick[session.Attempt](r, 0, 1, 1), who, "")
	case 5:
		b.Expire(w.id, pick(r, attempt, 0, 9))
	case 6, 7:
		b.Advance(now, now+pick[session.Clock](r, 0, 500, 1000, 5000), state.NoSlack, mostly(r, r.s.Mark(), state.Mark{Clock: now}, state.Mark{}))
	case 8:
		b.Advance(now, now+pick[session.Clock](r, 500, 5000), pick[session.Clock](r, 0, 2000, 5000), r.s.Mark())
	case 9:
		b.Identify(w.id, attempt, seq, &access.Identity{User: pick(r, "", "a", "b")})
	case 10:
		_, changes := r.s.Observes(0)
		b.Observe(mostly(r, changes, 0), pick[session.Server](r, 1, 2, 3), r.oneIn(2))
		b.Elected(r.serial / 20)
	case 11, 12:
		b.WriteBrief(w.id, attempt, refusal, body)
	default:
		b.Write(w.id, attempt, refusal, body)
	}
}

// sessions steps through the limits of one session, and raises the level of a cluster with data.
func sessions(r *run) {
	r.apply("fill the window", func(b *state.Batch) {
		for seq := range session.Seq(1026) {
			b.Write(r.guest.id, 0, wire.CodeOK, wire.AppendRequest(nil, &wire.Request{Kind: wire.Multi, Seq: seq + 1})[4:])
		}
	})
	r.guest.send(wire.Request{Kind: wire.Multi})
	r.guest.overZooKeeper().sendEncoded("close after a gap", wire.AppendRequest(nil, &wire.Request{Kind: wire.CloseSession, Seq: 2000})[4:])
	r.admin.kill(r.open(access.Identity{}))
	r.admin.kill(r.admin)
	withRevision := r.encode(func(b *state.Batch) { b.Advance(0, 1, state.NoSlack, state.Mark{Digest: 1}) })
	header := withRevision[:len(withRevision)-7]
	r.applyEncoded("advance without a revision", append(header, 0x95, 6, 0, 1, 0, 1))
	r.admin.do(createAs(znode.ModeContainer, "/unused", ""))
	for _, ms := range []session.Clock{301_000, 1, 298_997, 1, 3999, 1} { // a container, then a tombstone
		r.wait(ms)
		r.reap("/unused")
	}
	for range 16 { // the server's lease, then its sessions
		r.stepClock(999)
		r.stepClock(1)
	}
	for from := feature.First; from <= r.level; from++ {
		r.newCluster(from)
		r.openSessions()
		r.guest.each(create("/a", ""), remove("/a"))
		r.guest.etcd(putKey("a", "", 0))
		r.apply("outdated raise", func(b *state.Batch) { b.Raise(from+1, r.level, state.ClusterID{2}) })
		r.apply("raise", func(b *state.Batch) { b.Raise(from, r.level, state.ClusterID{2}) })
		r.guest.do(create("/a", ""))
	}
}

// manySessions exceeds what one clock step may expire.
func manySessions(r *run) {
	for _, nodes := range []int{4999, 1, 1} {
		w := r.open(access.Identity{}).overZooKeeper()
		w.do(slices.Repeat([]znode.Op{createAs(znode.ModeEphemeralSequential, "/e", "")}, nodes)...)
	}
	r.apply("open many", func(b *state.Batch) {
		for range 2100 {
			b.Open(r.next(), secret, 10_000, "", nil)
		}
	})
	for range 20 {
		r.stepClock(1000)
	}
}

// keys covers the reuse and expiry of idempotency keys.
func keys(r *run) {
	writers := []*writer{r.admin, r.guest, r.open(access.Identity{})}
	long := "/a/" + filler(45)
	for i := range 400 {
		key := wire.Idempotency{Key: fmt.Sprint(i / 5), Operation: mostly(r, "", "lock", "unlock"), Sequence: pick[uint64](r, 0, 0, 0, 1, 2)}
		w := pick(r, writers...).withKey(key)
		if r.oneIn(2) {
			w.randomWrite("/a", "/a/b", long, long+"x", "relative")
		} else {
			w.do(pick(r, sequential("/s", ""), createAs(znode.ModeEphemeralSequential, "/s", "")))
		}
	}
	for _, size := range []int{255, 256} {
		r.guest.withKey(wire.Idempotency{Key: filler(size)}).do()
		r.admin.withKey(wire.Idempotency{Key: "k", Operation: filler(size)}).do()
	}
	r.guest.withKey(wire.Idempotency{Key: "k"}).send(wire.Request{Kind: wire.CloseSession})
	r.restart()
	r.wait(600_999)
	r.wait(1)
}
