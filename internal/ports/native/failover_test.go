package native

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func (c *cluster) want(what string, got, want wire.Code) {
	c.Helper()
	if got != want {
		c.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

// follow makes /app a complete standby of source, a second later than anything that source has done.
func (c *cluster) follow(source *cluster) {
	c.Helper()
	c.entries = max(c.entries, source.entries) + 1000
	c.want("reset", c.mirror(wire.MirrorReset, "/app", source.batch("/app", wire.Checkpoint{Next: "/"})), wire.CodeOK)
	c.catchUp("/app", source)
}

func (c *cluster) promote() {
	c.Helper()
	c.want("promotion", c.mirror(wire.MirrorPromote, "/app", wire.MirrorBatch{}), wire.CodeOK)
}

func (c *cluster) createKeyed(key string, sequence uint64, prefix string) wire.Code {
	op := znode.Op{Kind: znode.OpCreate, Path: prefix, Mode: znode.ModePersistentSequential, Flags: znode.CreateParents, Data: []byte(key)}
	return c.send(wire.Request{Kind: wire.Multi, Ops: []znode.Op{op}, Idempotency: wire.Idempotency{Key: key, Sequence: sequence}})
}

// TestFailoverModel moves a subtree among three clusters, and loses some writes each time. No zxid
// from before a failover may match a guard or resume a watch, and no retry may apply twice.
func TestFailoverModel(t *testing.T) {
	for seed := range uint64(10) {
		r := rand.New(rand.NewPCG(seed, 0))
		sites := []*cluster{newCluster(t, 1, state.LevelNewest), newCluster(t, 2, state.LevelNewest), newCluster(t, 3, state.LevelNewest)}
		at, keys := 0, 0
		work := func() {
			for range 1 + r.IntN(5) {
				sites[at].write(randomOps(r, "/app/random")...)
				sites[at].want("keyed write", sites[at].createKeyed(fmt.Sprint(keys), 0, "/app/jobs/"), wire.CodeOK)
				keys++
			}
		}
		for range 6 {
			next := (at + 1 + r.IntN(2)) % len(sites)
			source, standby := sites[at], sites[next]
			work()
			standby.follow(source)
			work()
			standby.catchUp("/app", source)
			work() // these writes are lost
			if r.IntN(2) == 0 {
				standby.restart()
			}
			standby.promote()
			at = next

			if standby.history.Covers("/app/jobs", source.Zxid()) || standby.Zxid() >= 1e14 {
				t.Fatalf("seed %d: the history covers the source's zxid %d, or %d is too long", seed, source.Zxid(), standby.Zxid())
			}
			for key := range keys {
				standby.createKeyed(fmt.Sprint(key), 0, "/app/jobs/")
			}
			standby.Tree().Walk("/app", "", func(n *znode.Node) bool {
				if n.Stat().Czxid <= source.Zxid() {
					t.Fatalf("seed %d: %s has %+v, and the source has issued %d", seed, n.Path(), n.Stat(), source.Zxid())
				}
				return true
			})
			applied := map[string]int{}
			standby.Tree().Children("/app/jobs", "", func(_ string, n *znode.Node) bool {
				applied[string(n.Data())]++
				return true
			})
			for key := range keys {
				if n := applied[fmt.Sprint(key)]; n != 1 {
					t.Fatalf("seed %d: the write with key %d is applied %d times", seed, key, n)
				}
			}
		}
	}
}

func TestMirroredKeysBlockOnlyTheirOwnWrites(t *testing.T) {
	source, standby := newCluster(t, 1, state.LevelNewest), newCluster(t, 2, state.LevelNewest)
	source.createKeyed("numbered", 5, "/app/")
	source.createKeyed("inside", 0, "/app/")
	source.createKeyed("outside", 0, "/other/")
	standby.follow(source)
	standby.promote()
	standby.want("retry", standby.createKeyed("numbered", 5, "/app/"), wire.CodeForgotten)
	standby.want("next number", standby.createKeyed("numbered", 6, "/app/"), wire.CodeOK)
	standby.want("key of another subtree", standby.createKeyed("outside", 0, "/app/"), wire.CodeOK)
	standby.want("write to another subtree", standby.createKeyed("inside", 0, "/other/"), wire.CodeOK)
}

func TestFailBackDoesNotConfirmDiscardedWrite(t *testing.T) {
	for level, want := range map[state.Level]wire.Code{feature.Etcd: wire.CodeOK, feature.Breaks: wire.CodeForgotten} {
		source, standby := newCluster(t, 1, level), newCluster(t, 2, level)
		source.createKeyed("mirrored", 0, "/app/")
		standby.follow(source)
		source.createKeyed("lost", 1, "/app/")
		source.createKeyed("outside", 0, "/other/")
		standby.promote()
		source.follow(standby)
		source.restart()
		source.promote()
		source.want("lost write", source.createKeyed("lost", 1, "/app/"), want)
		source.want("mirrored write", source.createKeyed("mirrored", 0, "/app/"), want)
		source.want("next number", source.createKeyed("lost", 2, "/app/"), wire.CodeOK)
		source.want("write to another subtree", source.createKeyed("outside", 0, "/other/"), wire.CodeOK)
	}
}

// A source below level 11 may have been restored since the mirror last saw it.
func TestPromotionExceedsLongZxidsOfOlderSource(t *testing.T) {
	source, middle, last := newCluster(t, 1, feature.Etcd), newCluster(t, 2, state.LevelNewest), newCluster(t, 3, state.LevelNewest)
	source.fill("/app", 1)
	middle.follow(source)
	last.follow(middle)
	if err := source.Refound(); err != nil {
		t.Fatal(err)
	}
	source.write()
	for _, standby := range []*cluster{last, middle} {
		standby.restart()
		standby.promote()
		if standby.Zxid() <= source.Zxid() {
			t.Errorf("zxid %d follows the restored source's %d", standby.Zxid(), source.Zxid())
		}
	}
}

// Replicas of an earlier release skip the batch's new fields, and must reach the same state.
func TestOlderLevelIgnoresLevelAndKeysOfBatch(t *testing.T) {
	source := newCluster(t, 1, state.LevelNewest)
	source.createKeyed("key", 0, "/app/")
	extended := source.batch("/app", wire.Checkpoint{Next: "/"})
	plain := extended
	plain.Level, plain.Keys = 0, nil
	a, b := newCluster(t, 2, feature.Etcd), newCluster(t, 2, feature.Etcd)
	a.want("start", a.mirror(wire.MirrorStart, "/app", extended), wire.CodeOK)
	b.want("start", b.mirror(wire.MirrorStart, "/app", plain), wire.CodeOK)
	if len(extended.Keys) != 1 || a.Digest() != b.Digest() {
		t.Errorf("with keys %v the digests are %x and %x", extended.Keys, a.Digest(), b.Digest())
	}
	a.want("shrink", a.mirror(wire.MirrorShrink, "/app", plain), wire.CodeUnimplemented)
}

func TestResynchronizationRenumbersRecreatedNode(t *testing.T) {
	source, standby := newCluster(t, 1, state.LevelNewest), newCluster(t, 2, state.LevelNewest)
	source.fill("/app", 2)
	standby.follow(source)
	before := standby.Zxid()
	source.write(znode.Op{Kind: znode.OpDelete, Path: "/app/0/0"}, znode.Op{Kind: znode.OpCreate, Path: "/app/0/0"})
	source.restart()
	standby.catchUp("/app", source)
	recreated, kept := standby.Tree().Get("/app/0/0").Stat(), standby.Tree().Get("/app/0/1").Stat()
	if recreated.Czxid <= before || kept.Czxid > before {
		t.Errorf("after zxid %v: recreated %+v, kept %+v", before, recreated, kept)
	}
}

func TestLateShrinkLeavesCompleteStandbyAlone(t *testing.T) {
	source, standby := newCluster(t, 1, state.LevelNewest), newCluster(t, 2, state.LevelNewest)
	source.fill("/app/a", 1)
	standby.follow(source)
	late := source.batch("/app", wire.Checkpoint{Next: "/"})
	late.From = standby.checkpoint()
	source.fill("/app/b", 1)
	standby.catchUp("/app", source)
	standby.want("shrink", standby.mirror(wire.MirrorShrink, "/app", late), wire.CodeMismatch)
	if !maps.Equal(source.image("/app"), standby.image("/app")) {
		t.Error("the standby differs from its source")
	}
}

func TestPromotionKeepsVersionsSinceItsLevel(t *testing.T) {
	const gap = 1000
	for _, test := range []struct {
		level   state.Level
		keep    bool
		version int64
	}{{feature.Breaks, true, 0}, {feature.Heads, true, gap}, {feature.Progress, true, 0}, {feature.Progress, false, gap}} {
		source, c := newCluster(t, 1, test.level), newCluster(t, 2, test.level)
		source.fill("/app", 10_001) // more than one step promotes
		c.follow(source)
		first := wire.MirrorCommand{Action: wire.MirrorPromote, Path: "/app", SequenceGap: gap, KeepVersions: test.keep}
		c.want("first step", c.send(wire.Request{Kind: wire.Mirror, Mirror: &first}), wire.CodeOK)
		c.restart()
		c.promote()
		c.Tree().Walk("/app", "", func(n *znode.Node) bool {
			if n.Stat().Version != test.version || n.Created() < gap {
				t.Fatalf("%+v: %s has version %d and counter %d", test, n.Path(), n.Stat().Version, n.Created())
			}
			return true
		})
	}
}

func TestRestoreCanKeepStandbyClosed(t *testing.T) {
	source, standby := newCluster(t, 1, state.LevelNewest), newCluster(t, 2, state.LevelNewest)
	source.fill("/app", 1)
	standby.follow(source)
	before, backup := standby.Rights(), standby.State
	standby.restart()
	standby.want("close", standby.mirror(wire.MirrorClose, "/app", wire.MirrorBatch{}), wire.CodeOK)
	names, _ := before.MissingFrom(standby.Rights(), 0)
	if !slices.Equal(names, []string{"anonymous access /app"}) {
		t.Fatalf("the revoked rights are %q", names)
	}
	err := backup.Revoke(func(name string) bool { return name == names[0] })
	if mode := backup.Access().Mode(); err != nil || mode.Required || !mode.RequiredAt("/app") {
		t.Errorf("the restored mode is %+v: %v", mode, err)
	}
}
