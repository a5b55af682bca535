package state

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// newReplicaAt returns a replica at a feature level.
func newReplicaAt(t testing.TB, level Level) *replica {
	r := newReplica(t)
	r.do(func(b *Batch) { b.Raise(feature.First, level, goldenCluster) })
	return r
}

// openSuper opens a session for an administrator.
func (r *replica) openSuper(user string) session.ID {
	r.do(func(b *Batch) {
		r.beats++
		b.Beat(r.beats, false)
		r.opens++
		b.Open(r.opens, session.Secret{1}, 10_000, "", &access.Identity{User: user, Super: true})
	})
	return session.ID(r.s.Zxid())
}

// keyed sends ops as the session's next write, with a key unless it is empty, and returns the reply.
func (r *replica) keyed(id session.ID, key string, ops ...znode.Op) string {
	info, _ := r.s.sessions.Get(id)
	effects := r.send(id, wire.Request{
		Kind: wire.Multi, Seq: info.Last + 1, Ack: info.Last, Ops: ops, Idempotency: wire.Idempotency{Key: key},
	})
	return effects[len(effects)-1]
}

// save returns a snapshot of the replica.
func (r *replica) save() []byte {
	var b bytes.Buffer
	n := r.s.Snapshot()
	defer n.Close()
	if err := n.WriteTo(&b, new(sync.Mutex), nil); err != nil {
		r.t.Fatal(err)
	}
	return b.Bytes()
}

// load replaces the replica's state with a snapshot.
func (r *replica) load(snapshot []byte) {
	var err error
	if r.s, err = Restore(bytes.NewReader(snapshot)); err != nil {
		r.t.Fatal(err)
	}
}

func (r *replica) pass(ms session.Clock) {
	for ; ms > 0; ms -= session.MaxStepMS {
		r.advance(min(ms, session.MaxStepMS))
	}
}

func TestIdempotencyKeysMatchModel(t *testing.T) {
	type first struct {
		path, reply string
		at          session.Clock
	}
	for seed := range uint64(10) {
		rng, r := rand.New(rand.NewPCG(seed, 0)), newReplicaAt(t, LevelNewest)
		model, created := map[[2]string]first{}, int64(0)
		for range 200 {
			switch rng.IntN(20) {
			case 0:
				r.load(r.save())
			case 1:
				r.pass(keyRetentionMS / 2)
			}
			user, key := []string{"a", "b"}[rng.IntN(2)], strconv.Itoa(rng.IntN(8))
			path := []string{"/x-", "/y-", "/absent/z-"}[rng.IntN(3)]
			got := r.keyed(r.openSuper(user), key, create(path, znode.ModePersistentSequential))
			now := r.s.sessions.Clock()
			f, known := model[[2]string{user, key}]
			want := f.reply
			if !known || now > f.at+keyRetentionMS {
				if want = "reply NoNode /absent"; path != "/absent/z-" {
					want = fmt.Sprintf("reply ok %d", r.s.Zxid())
					created++
				}
				model[[2]string{user, key}] = first{path, want, now}
			} else if f.path != path {
				want = "reply KeyReused"
			}
			if got != want || r.s.tree.Len() != created {
				t.Fatalf("seed %d: %q and %d nodes, want %q and %d", seed, got, r.s.tree.Len(), want, created)
			}
		}
	}
}

func TestIdempotencyKeysAreBoundedPerUser(t *testing.T) {
	r := newReplicaAt(t, LevelNewest)
	a, b := r.openSuper("a"), r.openSuper("b")
	ok := r.keyed(a, "", znode.Op{Kind: znode.OpCreate, Path: "/big", Data: make([]byte, 1<<20)})
	read := znode.Op{Kind: znode.OpRead, Path: "/big"}
	for i := range userKeyBytesMax >> 20 {
		r.want([]string{r.keyed(a, strconv.Itoa(i), read)}, ok)
	}
	r.want([]string{r.keyed(a, "new", read), r.keyed(a, "0", read), r.keyed(b, "new", read)}, "reply Throttled", ok, ok)
	if r.pass(keyRetentionMS + session.MaxStepMS); r.s.keys.bytes != 0 || r.s.NeedsClock() {
		t.Errorf("%d bytes of keys remain after expiry", r.s.keys.bytes)
	}
}

func TestIdempotencyKeyNeedsLevel(t *testing.T) {
	r := newReplicaAt(t, feature.Idempotency-1)
	r.want([]string{r.keyed(r.openSuper("a"), "k", create("/n", znode.ModePersistent))}, "reply Unimplemented")
}

// Senders number their writes, and the network repeats and delays them.
func TestSequencedKeysApplyEachWriteAtMostOnce(t *testing.T) {
	for seed := range uint64(10) {
		rng, r := rand.New(rand.NewPCG(seed, 0)), newReplicaAt(t, LevelNewest)
		sessions := []session.ID{r.openSuper("app"), r.openSuper("app")}
		var sent, latest [3]uint64
		var replies [3]string
		applied := 0
		for range 300 {
			sender := rng.IntN(len(sent))
			sent[sender] += uint64(rng.IntN(2))
			n := max(1, sent[sender]-min(sent[sender], uint64(rng.IntN(3))))
			reply := r.sequenced(sessions[rng.IntN(2)], wire.Idempotency{Key: fmt.Sprint(sender), Sequence: n})
			switch {
			case n > latest[sender]:
				applied, latest[sender], replies[sender] = applied+1, n, reply
			case n == latest[sender] && reply != replies[sender]:
				t.Fatalf("seed %d: a retry got %q, not %q", seed, reply, replies[sender])
			case n < latest[sender] && !strings.Contains(reply, "KeyReused"):
				t.Fatalf("seed %d: a superseded write got %q", seed, reply)
			}
			if children := int(r.s.Tree().Get("/").Stat().NumChildren); children != applied || len(r.s.keys.all()) > len(sent) {
				t.Fatalf("seed %d: %d writes made %d nodes and %d records", seed, applied, children, len(r.s.keys.all()))
			}
			if digest := r.s.Digest(); rng.IntN(20) == 0 {
				if r.load(r.save()); r.s.Digest() != digest {
					t.Fatalf("seed %d: a snapshot changed the state", seed)
				}
			}
		}
	}
}

func TestSequenceNeedsItsLevelAndItsOwnKey(t *testing.T) {
	for level, want := range map[Level]string{feature.Accounts - 1: "Unimplemented", feature.Accounts: "KeyReused"} {
		r := newReplicaAt(t, level)
		id := r.openSuper("app")
		r.sequenced(id, wire.Idempotency{Key: "plain"})
		if reply := r.sequenced(id, wire.Idempotency{Key: "plain", Sequence: 1}); !strings.Contains(reply, want) {
			t.Errorf("level %d: got %q, want %s", level, reply, want)
		}
	}
}

// sequenced creates a sequential node and returns the reply.
func (r *replica) sequenced(id session.ID, key wire.Idempotency) string {
	info, _ := r.s.sessions.Get(id)
	effects := r.send(id, wire.Request{
		Kind: wire.Multi, Seq: info.Last + 1, Ack: info.Last, Ops: []znode.Op{create("/n-", znode.ModePersistentSequential)}, Idempotency: key,
	})
	return effects[len(effects)-1]
}

// keyedCreate returns a keyed write of a large value as write number seq.
func keyedCreate(seq session.Seq, fill string) *wire.Request {
	op := znode.Op{Kind: znode.OpCreate, Path: "/n-", Mode: znode.ModeEphemeralSequential, Data: bytes.Repeat([]byte(fill), 1000)}
	return &wire.Request{Kind: wire.Create, Xid: 1, Seq: seq, Ops: []znode.Op{op}, Idempotency: wire.Idempotency{Key: "key"}}
}

// sendHashed applies req with the given hash, and returns the reply.
func (r *replica) sendHashed(id session.ID, req *wire.Request, hash Fingerprint) string {
	told := r.do(func(b *Batch) { b.WriteHashed(id, 0, wire.CodeOK, wire.AppendRequest(nil, req)[4:], hash) })
	return told[len(told)-1]
}

func TestProposedFingerprintIsUsedSinceItsLevel(t *testing.T) {
	for level, trusted := range map[Level]bool{feature.Fingerprints - 1: false, feature.Fingerprints: true} {
		r := newReplicaAt(t, level)
		id := r.open(10_000)
		first := r.sendHashed(id, keyedCreate(1, "a"), Fingerprint{})
		// Only a state that does not hash the request itself can mistake this write for a retry.
		second := r.sendHashed(id, keyedCreate(2, "b"), RequestFingerprint(id, keyedCreate(1, "a")))
		if want := map[bool]string{true: first, false: "reply KeyReused"}[trusted]; second != want {
			t.Errorf("level %d: got %q, want %q", level, second, want)
		}
	}
}

func TestProposedFingerprintEqualsComputedOne(t *testing.T) {
	whole, parted := newReplicaAt(t, LevelNewest), newReplicaAt(t, LevelNewest)
	id, req := whole.open(10_000), keyedCreate(1, "a")
	parted.open(10_000)
	front := parted.upload(1, "", "", wire.AppendRequest(nil, req)[4:])
	parted.do(func(b *Batch) {
		b.Join(1, testPartBytes)
		b.WriteHashed(id, 1, wire.CodeOK, front, RequestFingerprint(id, req))
	})
	whole.header.TimeMS++
	whole.send(id, *req)
	if len(parted.s.keys.records) != 1 || parted.s.keys.digest != whole.s.keys.digest {
		t.Errorf("the recorded keys differ: %v and %v", parted.s.keys.all(), whole.s.keys.all())
	}
}
