package state

import (
	"bytes"
	"slices"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const adopted, adoptedTimeoutMS = session.ID(0x8100004b8b470002), 4000

// migrate applies each command twice, and continues from a snapshot.
func (r *replica) migrate(commands ...migration.Command) {
	r.t.Helper()
	for _, c := range commands {
		m := r.s.Migration()
		c.Version, c.Number = m.Version, m.Parts
		entry := r.entry(func(b *Batch) { b.Migrate(&c) })
		r.s.Begin(entry)
		if effects := r.s.Step(); effects[len(effects)-1].Detail != "" {
			r.t.Fatalf("op %d: %s", c.Op, effects[len(effects)-1].Detail)
		}
		digest := r.s.Digest()
		r.apply(entry)
		var saved bytes.Buffer
		err := r.s.Snapshot().WriteTo(&saved, new(sync.Mutex), nil)
		if err == nil {
			r.s, err = Restore(&saved)
		}
		if err != nil || r.s.Digest() != digest {
			r.t.Fatalf("op %d: a duplicate or a snapshot changed the state (%v)", c.Op, err)
		}
	}
}

// aboutToSwitch returns a replica whose standalone source has stopped.
func aboutToSwitch(t *testing.T) *replica {
	r := newReplica(t)
	r.do(func(b *Batch) {
		b.Raise(feature.First, LevelNewest, ClusterID{1})
		b.Beat(1, false)
	})
	r.beats = 1
	r.migrate([]migration.Command{
		{Op: migration.Begin, Members: []migration.Member{{Voter: true}}},
		{Op: migration.Report, Condition: migration.Active},
		{Op: migration.Follow},
		{Op: migration.Copy, Zxid: 9, CaughtUpMS: 1, Sessions: []migration.Session{{ID: adopted, TimeoutMS: adoptedTimeoutMS}}, Nodes: []znode.Record{
			{Path: "/leaked", Kind: znode.Ephemeral, Owner: 77},
			{Path: "/lock", Kind: znode.Ephemeral, Owner: uint64(adopted)},
			{Path: "/queue", Kind: znode.Container, Created: 1},
		}},
		{Op: migration.Arm}, {Op: migration.Retire}, {Op: migration.Report, Condition: migration.Fenced},
	}...)
	return r
}

func (r *replica) wantInert() {
	r.t.Helper()
	digest := r.s.Digest()
	r.do(func(b *Batch) {
		b.Open(100, session.Secret{1}, adoptedTimeoutMS, "", nil)
		b.Attach(adopted, session.ZooKeeperSecret(adopted), 100, nil, "")
		b.Reap(znode.Expiry{Path: "/queue", Created: 1})
	})
	r.write(adopted, wire.Create, 1, create("/new", znode.ModePersistent))
	if r.advance(session.MaxStepMS); r.s.Digest() != digest || r.s.NeedsClock() {
		r.t.Errorf("the state changes in phase %s", r.s.Migration().Phase)
	}
}

func TestMigrationChangesNothingUnlessServing(t *testing.T) {
	r := aboutToSwitch(t)
	r.wantInert()
	r.migrate(migration.Command{Op: migration.Open})
	r.do(func(b *Batch) { b.Attach(adopted, session.ZooKeeperSecret(adopted), 2, nil, "") })
	r.migrate(migration.Command{Op: migration.Freeze})
	r.wantInert()
	r.do(func(b *Batch) { b.Expire(adopted, 2) })
	if info, open := r.s.Sessions().Get(adopted); !open || info.Attached || info.Attempt != 2 {
		t.Errorf("an expiry while frozen must only detach the session: %+v", info)
	}
}

func TestMigrationExtendsDeadlinesByTheOutage(t *testing.T) {
	const outageMS = 5000
	r := aboutToSwitch(t)
	r.header.TimeMS += outageMS
	r.migrate(migration.Command{Op: migration.Open})
	if owners := r.s.Tree().Owners(); !slices.Equal(owners, []uint64{uint64(adopted)}) {
		t.Errorf("owners after the switch: %x", owners)
	}
	for i := 0; i < 100 && r.s.Tree().Get("/lock") != nil; i++ {
		r.advance(session.MaxStepMS)
	}
	if late := r.s.Sessions().Clock() - adoptedTimeoutMS - outageMS; late < session.MaxStepMS || late > 2*session.MaxStepMS {
		t.Errorf("the lock was released at %d ms", r.s.Sessions().Clock())
	}
}

func TestMigrationSkipsAdoptedSessionIDs(t *testing.T) {
	r := aboutToSwitch(t)
	taken := session.ID(shortZxid(0) + 1)
	r.migrate(migration.Command{Op: migration.Copy, Zxid: 9, CaughtUpMS: 2, Sessions: []migration.Session{{ID: taken, TimeoutMS: 1}}}, migration.Command{Op: migration.Open})
	if id := r.open(adoptedTimeoutMS); id != taken+1 {
		t.Errorf("opened session %v, want %v", id, taken+1)
	}
}

func TestMigrationIsAbortedByARestore(t *testing.T) {
	r := aboutToSwitch(t)
	if err := r.s.Refound(); err != nil || r.s.Migration().Phase != migration.Aborted {
		t.Errorf("phase %s, error %v", r.s.Migration().Phase, err)
	}
}

func TestMigrationRestoredWhileFrozenCannotThawBlindly(t *testing.T) {
	r := aboutToSwitch(t)
	r.migrate(migration.Command{Op: migration.Open}, migration.Command{Op: migration.Freeze})
	if err := r.s.Refound(); err != nil || r.s.migration.Allows(migration.Thaw, 0) {
		t.Errorf("the cluster could serve beside a restarted ZooKeeper (%v)", err)
	}
}

func TestMigrationNeedsItsLevelAndANewCluster(t *testing.T) {
	for level, used := range map[Level]bool{feature.Migration - 1: false, LevelNewest: true} {
		r := newReplica(t)
		if r.do(func(b *Batch) { b.Raise(feature.First, level, ClusterID{1}) }); used {
			r.open(adoptedTimeoutMS)
		}
		digest := r.s.Digest()
		if r.do(func(b *Batch) { b.Migrate(&migration.Command{Op: migration.Begin}) }); r.s.Digest() != digest {
			t.Errorf("a take-over began at level %d", level)
		}
	}
}

func TestAdoptedSessionIsNamedByItsFirstAttach(t *testing.T) {
	r := aboutToSwitch(t)
	r.migrate(migration.Command{Op: migration.Open})
	for i, name := range []string{"impostor", "first", "second"} {
		secret := session.ZooKeeperSecret(adopted)
		if name == "impostor" {
			secret = session.Secret{1}
		}
		r.do(func(b *Batch) { b.Attach(adopted, secret, session.Attempt(2+i), &access.Identity{}, name) })
	}
	if info, _ := r.s.Sessions().Get(adopted); info.Name != "first" || info.Attempt != 4 {
		t.Errorf("got %+v", info)
	}
}
