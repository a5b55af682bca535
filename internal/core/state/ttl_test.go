package state

import (
	"testing"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// TestATTLIsNeverCutShort: the Advance that follows a create or a set may count MaxStepMS from long before it, so that much
// more must pass on the cluster clock before the node is due (M-9).
func TestATTLIsNeverCutShort(t *testing.T) {
	const ttl = 200
	r := newReplica(t)
	id := r.open(10_000)
	r.write(id, wire.Create, 1, znode.Op{Kind: znode.OpCreate, Path: "/t", Mode: znode.ModePersistentTTL, TTLMS: ttl})
	seq := session.Seq(2)
	due := func() bool { return len(r.s.Tree().Expired(int64(r.s.Sessions().Clock()), 1)) > 0 }
	for range 3 {
		r.advance(session.MaxStepMS) // counted from before the write
		r.advance(ttl)
		if due() {
			t.Fatal("due although no more than its TTL has passed, and perhaps less")
		}
		r.write(id, wire.Set, seq, znode.Op{Kind: znode.OpSet, Path: "/t"})
		seq++
	}
	r.advance(session.MaxStepMS)
	r.advance(ttl + 1)
	if !due() {
		t.Error("not due after its TTL and a step")
	}
}

func TestSlackPadsTTLSinceLevelProgress(t *testing.T) {
	const ttl, slack = 200, 3000
	for level, want := range map[Level]session.Clock{feature.Progress - 1: session.MaxStepMS, feature.Progress: slack} {
		r := newReplicaAt(t, level)
		id := r.open(10_000)
		from := r.s.Sessions().Clock()
		r.do(func(b *Batch) { b.Advance(from, from+1, slack, r.s.Mark()) })
		r.do(func(b *Batch) { b.Beat(100, false) })
		r.load(r.save())
		r.write(id, wire.Create, 1, znode.Op{Kind: znode.OpCreate, Path: "/t", Mode: znode.ModePersistentTTL, TTLMS: ttl})
		deadline := int64(r.s.Sessions().Clock() + want + ttl)
		if len(r.s.Tree().Expired(deadline, 1)) != 0 || len(r.s.Tree().Expired(deadline+1, 1)) != 1 {
			t.Errorf("level %d: the TTL is not padded by %d ms", level, want)
		}
		padded := r.s.paddedClock()
		r.advance(1) // asks for the default slack
		if r.s.paddedClock() < padded {
			t.Errorf("level %d: the padded clock went from %d to %d", level, padded, r.s.paddedClock())
		}
		r.load(r.save())
	}
}
