package native

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// TestQuietModel checks that Skip never skips a change, and always rescues an unchanged watch.
func TestQuietModel(t *testing.T) {
	type change struct {
		znode.Change
		zxid znode.Zxid
	}
	var toNow, toFloor int
	for seed := range uint64(40) {
		r, c := rand.New(rand.NewPCG(seed, 0)), newCluster(t, 1, state.LevelNewest)
		var all []change
		for range 300 {
			before, ops := c.Zxid(), randomOps(r, []string{"/a", "/a-"}[r.IntN(2)])
			for i := range ops {
				ops[i].Data = nil
			}
			c.history.Resize(watch.RingBytes)
			c.write(ops...)
			for zxid, changes := range c.history.Since(before) {
				for made := range changes {
					all = append(all, change{made, zxid})
				}
			}
			c.history.Resize(4 << 10)
			if r.IntN(50) == 0 {
				c.restart()
			}

			path, recursive := randomOps(r, "/a")[0].To, r.IntN(2) == 0
			if r.IntN(10) == 0 {
				path = "/"
			}
			since := c.Zxid() - min(znode.Zxid(r.IntN(15)), c.Zxid())
			first := slices.IndexFunc(all, func(c change) bool {
				return c.zxid > since && (c.Path == path || recursive && nodepath.Within(c.Path, path) ||
					c.Type != znode.DataChanged && nodepath.Parent(c.Path) == path)
			})
			switch got := NewQuiet(c.State, c.history).Skip(path, recursive, since); {
			case first >= 0 && all[first].zxid <= got:
				t.Fatalf("seed %d: %s skips from %v to %v, past %v", seed, path, since, got, all[first])
			case first < 0 && !c.history.Covers(path, got):
				t.Fatalf("seed %d: %s has a gap although it is unchanged since %v", seed, path, since)
			case got > since && got == c.Zxid():
				toNow++
			case got > since:
				toFloor++
			}
		}
	}
	if toNow < 100 || toFloor < 100 {
		t.Errorf("%d watches skipped to the present and %d to the floor; the model covers too little", toNow, toFloor)
	}
}

func TestQuietStopsAtBreakOnlyInItsSubtree(t *testing.T) {
	source, c := newCluster(t, 1, state.LevelNewest), newCluster(t, 2, state.LevelNewest)
	since := c.Zxid()
	if code := c.mirror(wire.MirrorStart, "/app", source.batch("/app", wire.Checkpoint{Next: "/"})); code != wire.CodeOK {
		t.Fatal(code)
	}
	c.history = watch.NewRing(watch.RingBytes, watch.RingAgeMS)
	c.restart()
	for path, want := range map[string]znode.Zxid{"/": since, "/app": since, "/app/absent": since, "/apple": c.Zxid()} {
		if got := NewQuiet(c.State, c.history).Skip(path, true, since); got != want {
			t.Errorf("%s skips to %v, want %v", path, got, want)
		}
	}
}

func TestMirrorOfUnchangedSubtreeOutlastsHistory(t *testing.T) {
	c := newCluster(t, 1, state.LevelNewest)
	c.write(znode.Op{Kind: znode.OpCreate, Path: "/app"})
	from := wire.Checkpoint{Zxid: c.Zxid()}
	c.write(znode.Op{Kind: znode.OpCreate, Path: "/lock"}, znode.Op{Kind: znode.OpDelete, Path: "/lock"})
	c.restart()
	if b := c.batch("/app", from); b.Listed != "" || !b.Current {
		t.Errorf("an unchanged subtree is copied again: %+v", b)
	}
	c.write(znode.Op{Kind: znode.OpSetACL, Path: "/app", ACL: access.Open()})
	c.restart()
	if b := c.batch("/app", from); len(b.Deltas) != 1 {
		t.Errorf("a new ACL is not copied: %+v", b)
	}
}

func TestQuietWalksOnceForAllWatchersOfPath(t *testing.T) {
	c := newCluster(t, 1, state.LevelNewest)
	c.write(znode.Op{Kind: znode.OpCreate, Path: "/app"}, znode.Op{Kind: znode.OpCreate, Path: "/app/a"})
	before := c.Zxid()
	c.write(znode.Op{Kind: znode.OpSet, Path: "/app/a"})
	since := c.Zxid()
	c.write(znode.Op{Kind: znode.OpCreate, Path: "/other"})
	c.restart()
	q := NewQuiet(c.State, c.history)
	q.budget = 20
	for i := range 100 {
		if q.Skip("/app", true, since) != c.Zxid() || q.Skip("/app", false, before) != c.Zxid() {
			t.Fatalf("watcher %d has a gap although it missed nothing", i)
		}
		if q.Skip("/app", true, before) != before {
			t.Fatalf("watcher %d skips a change", i)
		}
	}
}
