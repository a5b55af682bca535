package state

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestARefoundedStateHasTheNodesButNoSessions(t *testing.T) {
	r := newReplica(t)
	id := r.open(5000)
	r.write(id, wire.Create, 1, create("/kept", 0))
	r.write(id, wire.Create, 2, create("/kept/lock", znode.ModeEphemeral))
	last := r.s.Zxid()
	if err := r.s.Refound(); err != nil {
		t.Fatal(err)
	}
	s := r.s
	if s.Tree().Get("/kept") == nil || s.Tree().Get("/kept/lock") != nil {
		t.Error("want /kept without its ephemeral child")
	}
	if s.Sessions().Len() != 0 || s.Sessions().Booted(1) {
		t.Error("the session is open, or the server is known")
	}
	if tomb, ok := s.Sessions().Outcomes(id, session.Secret{1}, 1, func(session.Seq, []byte) bool { return true }); !ok || !tomb.Ended || tomb.Last != 2 {
		t.Errorf("what became of the session's writes: %+v, %v", tomb, ok)
	}

	// It is a state like any other: it can be written, read and changed.
	var b bytes.Buffer
	snapshot := s.Snapshot()
	if err := snapshot.WriteTo(&b, lockHook{func() {}}, nil); err != nil {
		t.Fatal(err)
	}
	snapshot.Close()
	restored, err := Restore(&b)
	if err != nil {
		t.Fatal(err)
	}
	r = newReplica(t)
	r.s = restored
	if next := r.open(5000); znode.Zxid(next) < last+ZxidGap {
		t.Errorf("the next session is %v, after zxid %v", next, s.Zxid())
	}
	r.want(r.advance(100), "ticked")
}

func TestRefoundRejectsImpossibleZxid(t *testing.T) {
	s := New()
	if s.zxid = 1 << 63; s.Refound() == nil {
		t.Error("a zxid that no cluster reaches is accepted")
	}
}

// TestFencesNeverRepeat runs random sequences of backup, restore, recover and import. Clusters
// write at up to the assumed rate, and each has a clock error smaller than the downtime.
func TestFencesNeverRepeat(t *testing.T) {
	testkit.SkipSlow(t)
	const skewMS, downtimeMS = 400, 1000
	for seed := range uint64(90) {
		rng := rand.New(rand.NewPCG(seed, 0))
		// An import cannot know that a cluster at a lower level has used the same source.
		level, importLevel, perMS, limit := feature.First+Level(rng.IntN(int(feature.Etcd))), feature.Etcd, int64(zxidsPerMS), znode.Zxid(zxidEra)
		if seed >= 60 {
			level, importLevel, perMS, limit = LevelNewest, LevelNewest, shortZxidsPerMS, 1e14
		}
		r := newReplicaAt(t, level)
		nowMS, source := int64(1_800_000_000_000), znode.Zxid(7<<32)
		if seed%4 == 0 { // data from a source whose zxids are ahead of the clock
			source = 1<<60 + 1<<52
			r.s.zxid = source
		}
		backups, identities := [][]byte{r.save()}, map[ClusterID]bool{r.s.Cluster(): true}
		highest := r.s.Zxid()
		replace := func(next *replica) {
			nowMS += downtimeMS
			r, next.header.TimeMS = next, nowMS+rng.Int64N(2*skewMS)-skewMS
		}
		restore := func(snapshot []byte) {
			replace(newReplica(t))
			r.load(snapshot)
			if err := r.s.Refound(); err != nil {
				t.Fatal(err)
			}
			r.load(r.save())
			r.open(5000)
			if r.s.Level() >= feature.Identity && identities[r.s.Cluster()] {
				t.Fatalf("seed %d: identity %v repeats", seed, r.s.Cluster())
			}
			identities[r.s.Cluster()] = true
		}
		survivor := r.save() // a replica that lacks the latest writes
		for step := range 30 {
			switch rng.IntN(4) {
			case 0:
				backups = append(backups, r.save())
			case 1:
				restore(backups[rng.IntN(len(backups))])
			case 2:
				restore(survivor)
			case 3:
				replace(newReplicaAt(t, importLevel))
				r.send(r.open(5000), wire.Request{Kind: wire.Import, Seq: 1, Import: wire.ImportPart{ID: 1, Last: true, Zxid: source}})
			}
			survivor = r.save()
			path := fmt.Sprint("/lock-", step)
			r.write(r.open(5000), wire.Create, 1, create(path, znode.ModeEphemeral))
			fence := r.s.Tree().Get(path).Stat().Czxid
			if fence <= highest || int64(fence) < 0 || source < zxidEra && fence >= limit {
				t.Fatalf("seed %d, step %d: fence %d follows %d", seed, step, fence, highest)
			}
			busyMS := rng.Int64N(1_000_000)
			nowMS += busyMS
			r.s.zxid += znode.Zxid(busyMS * perMS * rng.Int64N(2))
			highest = r.s.Zxid()
		}
	}
}

func TestSkipCounters(t *testing.T) {
	const gap = 1000
	r := newReplica(t)
	id := r.open(5000)
	want := map[string]int64{ // sequence counters
		"/q": 1 + gap, "/q/items": 3 + gap, "/leaf": gap, "/q/items/500-0000000000": 0,
		"/q/items/500-0000000000-delayed-06180339887498948482": 0, "/q/items/500-0000000007-retry-0000000003": 0,
	}
	for i, path := range slices.Sorted(maps.Keys(want)) {
		r.write(id, wire.Create, session.Seq(i+1), create(path, 0))
	}
	r.s.SkipCounters("/", gap)
	if err := r.s.Refound(); err != nil {
		t.Fatal(err)
	}
	r.restoreFromSnapshot()
	for path, created := range want {
		if n := r.s.Tree().Get(path); n.Created() != created || n.Stat().Version != gap {
			t.Errorf("%s has counter %d and version %d", path, n.Created(), n.Stat().Version)
		}
	}
}

func TestFindSequentialIgnoresSkippedCounters(t *testing.T) {
	r := newReplica(t)
	id := r.open(5000)
	r.write(id, wire.Create, 1, create("/leaf", 0))
	r.s.SkipCounters("/", itemIDGap)
	if got := r.s.FindSequential("/"); got != "" {
		t.Errorf("found %s, which has never had a child", got)
	}
	r.write(id, wire.Create, 2, create("/leaf/child", 0))
	r.write(id, wire.Delete, 3, znode.Op{Kind: znode.OpDelete, Path: "/leaf/child"})
	if got := r.s.FindSequential("/"); got != "/leaf" {
		t.Errorf("found %q, want /leaf", got)
	}
}
