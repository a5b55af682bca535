package native

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

var space = keyspace.At(keyspace.Root(""))

// etcd applies an etcd client's write.
func (c *cluster) etcd(op kv.Op) wire.Code {
	var b state.Batch
	b.Etcd(c.entries+1, 1, &access.Identity{}, keyspace.Root(""), op.Append(nil))
	return c.apply(&b)
}

func putKey(key string, lease int64, value []byte) kv.Op {
	return kv.Op{Kind: kv.Put, Span: kv.Span{Key: key}, Lease: lease, Value: value}
}

// wait advances the cluster clock by whole seconds, and deletes what has expired.
func (c *cluster) wait(seconds int) {
	for range seconds {
		var b state.Batch
		from := c.Sessions().Clock()
		b.Beat(1, false)
		b.Advance(from, from+session.Clock(1000), state.NoSlack, c.Mark())
		for _, e := range c.Tree().Expired(int64(from)+1000, 100) {
			b.Reap(e)
		}
		if c.apply(&b); c.Sessions().Clock() != from+1000 {
			c.Fatal("the clock did not advance")
		}
	}
}

func (c *cluster) batchWithLeases(root string, from wire.Checkpoint) wire.MirrorBatch {
	c.Helper()
	return c.batchFor(&wire.Request{Kind: wire.Changes, Path: root, Since: from.Zxid, After: from.Next, Leases: true, HasLeases: from.Leases})
}

// copyWithLeases applies batches until the standby at root is current.
func (c *cluster) copyWithLeases(root string, source *cluster) {
	c.Helper()
	for c.checkpoint() != (wire.Checkpoint{Zxid: source.Zxid(), Leases: true}) {
		c.want("batch", c.mirror(wire.MirrorApply, root, source.batchWithLeases(source.standbyRoot(), c.checkpoint())), wire.CodeOK)
	}
}

// standbyRoot returns the path at which c has the etcd keyspace, or a copy of it.
func (c *cluster) standbyRoot() string {
	if len(c.Mirrors()) > 0 {
		return c.Mirrors()[0].Path
	}
	return "/etcd"
}

func (c *cluster) startWithLeases(root string, source *cluster) {
	c.Helper()
	c.want("reset", c.mirror(wire.MirrorReset, root, source.batchWithLeases(source.standbyRoot(), wire.Checkpoint{Next: "/"})), wire.CodeOK)
	c.copyWithLeases(root, source)
}

func (c *cluster) failOver() {
	c.Helper()
	for c.Mirrors()[0].Phase != wire.MirrorPromoted {
		c.want("promotion", c.send(wire.Request{Kind: wire.Mirror, Mirror: &wire.MirrorCommand{Action: wire.MirrorPromote, Path: "/etcd", Force: true}}), wire.CodeOK)
	}
}

// restore makes c a restored cluster, with a new session.
func (c *cluster) restore() {
	if err := c.Refound(); err != nil {
		c.Fatal(err)
	}
	c.restart()
	var b state.Batch
	b.Beat(1, false)
	b.Open(1, session.Secret{1}, session.MaxTimeoutMS, "", &access.Identity{Super: true})
	c.apply(&b)
	c.session, c.seq = session.ID(c.Zxid()), 0
}

// A movedKey is what must survive of a key: everything but its lease's ID and the size of its revisions.
type movedKey struct {
	value             string
	version           int64
	created, modified int    // ranks among all revisions
	firstOfLease      string // the first key with the same lease
	leftMS            int64
}

// movedKeys returns the keys that do not contend for locks, and the IDs of all leases.
func (c *cluster) movedKeys() (keys map[string]movedKey, leases []int64) {
	var nodes []*znode.Node
	var revisions []znode.Zxid
	c.Tree().Children(space.Keys, "", func(_ string, n *znode.Node) bool {
		if !strings.HasPrefix(n.Name(), "lock") {
			nodes, revisions = append(nodes, n), append(revisions, n.Stat().Czxid, n.Stat().Mzxid)
		}
		return true
	})
	slices.Sort(revisions)
	revisions = slices.Compact(revisions)
	rank := func(z znode.Zxid) int { i, _ := slices.BinarySearch(revisions, z); return i }
	keys, first := map[string]movedKey{}, map[int64]string{}
	for _, n := range nodes {
		k := movedKey{value: fmt.Sprint(len(n.Data()), n.Data()[:min(len(n.Data()), 1)]), version: n.Stat().Version, created: rank(n.Stat().Czxid), modified: rank(n.Stat().Mzxid)}
		if id := n.Lease(); id != 0 {
			first[id] = cmp.Or(first[id], n.Name())
			deadline, _ := kv.LeaseDeadline(c.Tree().Get(space.Lease(id)), c.Keyspace(keyspace.Root(""), nil).Election)
			k.firstOfLease, k.leftMS = first[id], deadline-int64(c.Sessions().Clock())
		}
		keys[n.Name()] = k
	}
	c.Tree().Children(space.Leases(), "", func(name string, _ *znode.Node) bool {
		leases = append(leases, keyspace.LeaseID(name))
		return true
	})
	return keys, leases
}

// wantMoved checks that c has the given keys, no locks, and none of the given leases.
func (c *cluster) wantMoved(want map[string]movedKey, oldLeases []int64) {
	c.Helper()
	got, leases := c.movedKeys()
	same := func(a, b movedKey) bool {
		const paddingMS = 3000 // the cluster clock's allowance for a step in progress, once for each copy
		late := a.leftMS - b.leftMS
		a.leftMS = b.leftMS
		return a == b && late >= 0 && late <= paddingMS
	}
	if !maps.EqualFunc(got, want, same) {
		c.Fatalf("the keys are\n%v, want\n%v", got, want)
	}
	if parent := c.Tree().Get(space.Keys); parent != nil && int(parent.Stat().NumChildren) != len(got) {
		c.Fatal("a lock has survived")
	}
	if i := slices.IndexFunc(leases, func(id int64) bool { return slices.Contains(oldLeases, id) }); i >= 0 {
		c.Fatalf("lease %d can still be renewed", leases[i])
	}
}

func randomKeyOp(r *rand.Rand) kv.Op {
	key, lease := string(rune('a'+r.IntN(8))), r.Int64N(4)
	switch n := r.IntN(20); {
	case n < 3:
		return kv.Op{Kind: kv.Grant, Lease: 1 + r.Int64N(3), TTL: 10 + r.Int64N(20)}
	case n < 5:
		return kv.Op{Kind: kv.Renew, Lease: lease}
	case n < 6:
		return kv.Op{Kind: kv.Revoke, Lease: lease}
	case n < 8:
		return kv.Op{Kind: kv.Delete, Span: kv.Span{Key: key}}
	case n < 10:
		return putKey(fmt.Sprintf("lock/%x", 1+lease), 1+lease, nil)
	case n < 11:
		return putKey(fmt.Sprint("user", lease), lease, nil) // ends with its lease ID, but is no lock
	case n < 12:
		return putKey(key, lease, largeValue) // so that copies take several batches
	case n < 14:
		return kv.Op{Kind: kv.Txn, Then: []kv.Op{putKey(key, 0, nil), putKey("z", lease, nil)}}
	}
	return putKey(key, lease, []byte{byte(r.Uint32())})
}

// TestLeasedKeysModel takes random keys and leases through a chain of two mirrors, of which the first
// begins without leases. A restore of the source and a failover must both keep them.
func TestLeasedKeysModel(t *testing.T) {
	leased := 0
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			a, b, c := newCluster(t, 1, state.LevelNewest), newCluster(t, 2, state.LevelNewest), newCluster(t, 3, state.LevelNewest)
			for range 30 {
				a.etcd(randomKeyOp(r))
				c.etcd(randomKeyOp(r)) // the same names and lease IDs, which the mirror must replace
			}
			b.want("start", b.mirror(wire.MirrorStart, "/copy", a.batch("/etcd", wire.Checkpoint{Next: "/"})), wire.CodeOK)
			b.catchUp("/copy", a)
			c.want("reset", c.mirror(wire.MirrorReset, "/etcd", b.batchWithLeases("/copy", wire.Checkpoint{Next: "/"})), wire.CodeOK)
			for range 200 {
				switch n := r.IntN(100); {
				case n < 60:
					a.etcd(randomKeyOp(r))
				case n < 70:
					b.want("batch", b.mirror(wire.MirrorApply, "/copy", a.batchWithLeases("/etcd", b.checkpoint())), wire.CodeOK)
				case n < 80:
					c.want("batch", c.mirror(wire.MirrorApply, "/etcd", b.batchWithLeases("/copy", c.checkpoint())), wire.CodeOK)
				case n < 83:
					[]*cluster{a, b, c}[r.IntN(3)].restart()
				case n < 90:
					if op := randomKeyOp(r); c.checkpoint().Complete() {
						before := c.Tree().Digest()
						if c.etcd(op); c.Tree().Digest() != before {
							t.Fatalf("%+v changed the standby", op)
						}
					}
				default:
					for _, site := range []*cluster{a, b, c} {
						site.wait(1)
					}
				}
			}
			b.copyWithLeases("/copy", a)
			c.copyWithLeases("/etcd", b)
			want, leases := a.movedKeys()
			if r.IntN(3) == 0 {
				c.restore() // a backup of a standby is still a standby
			}
			issued := max(a.Zxid(), c.Zxid())
			c.failOver()
			c.restart()
			c.Tree().Walk("/etcd", "", func(n *znode.Node) bool {
				if s := n.Stat(); s.Czxid <= issued || s.Mzxid > c.Zxid() || n.Origin() != (znode.Origin{}) {
					t.Fatalf("%s has %+v and %+v after zxid %v", n.Path(), s, n.Origin(), issued)
				}
				return true
			})
			a.restore()
			for _, site := range []*cluster{a, c} {
				site.wantMoved(want, leases)
				site.wait(35)
				left, leases := site.movedKeys()
				if len(leases) > 0 {
					t.Fatalf("the leases %x do not expire", leases)
				}
				leased += len(want) - len(left)
			}
		})
	}
	if leased < 100 {
		t.Errorf("only %d leased keys were moved", leased)
	}
}

func TestRestoreOfOlderLevelKeepsLeasedKeys(t *testing.T) {
	c := newCluster(t, 1, feature.MovedLeases-1)
	c.etcd(kv.Op{Kind: kv.Grant, Lease: 7, TTL: 100})
	c.etcd(putKey("token", 7, nil))
	c.wait(60)
	want, leases := c.movedKeys()
	c.restore()
	var b state.Batch
	b.Elected(1) // restarts the TTLs
	c.apply(&b)
	c.wantMoved(want, leases)
}

func TestForcedPromotionDeletesKeysWithoutLease(t *testing.T) {
	source, standby := newCluster(t, 1, state.LevelNewest), newCluster(t, 2, state.LevelNewest)
	source.etcd(kv.Op{Kind: kv.Grant, Lease: 7, TTL: 100})
	for _, key := range []string{"a", "b", "c", "d"} {
		source.etcd(putKey(key, 7, largeValue))
	}
	standby.want("start", standby.mirror(wire.MirrorStart, "/etcd", source.batchWithLeases("/etcd", wire.Checkpoint{Next: "/"})), wire.CodeOK)
	if standby.Tree().Get(space.Keys+"/a") == nil || standby.checkpoint().Complete() {
		t.Fatal("the first batch must end among the keys")
	}
	standby.failOver()
	standby.wantMoved(map[string]movedKey{}, nil)
}

func TestMirrorWithoutLeasesCannotContinueCopyWithLeases(t *testing.T) {
	source, standby := newCluster(t, 1, state.LevelNewest), newCluster(t, 2, state.LevelNewest)
	source.etcd(putKey("a", 0, nil))
	standby.startWithLeases("/etcd", source)
	from := wire.Checkpoint{Zxid: standby.checkpoint().Zxid}
	standby.want("batch", standby.mirror(wire.MirrorApply, "/etcd", source.batch("/etcd", from)), wire.CodeUnimplemented)
}

func TestAddingLeasesResynchronizesOnlyEtcdKeys(t *testing.T) {
	for root, want := range map[string]int64{"/app": 0, "/etcd": 1} {
		source, standby := newCluster(t, 1, state.LevelNewest), newCluster(t, 2, state.LevelNewest)
		source.fill("/app", 1)
		source.etcd(putKey("a", 0, nil))
		standby.mirror(wire.MirrorStart, root, source.batch(root, wire.Checkpoint{Next: "/"}))
		standby.want("batch", standby.mirror(wire.MirrorApply, root, source.batchWithLeases(root, standby.checkpoint())), wire.CodeOK)
		if m := standby.Mirrors()[0]; m.Resyncs != want || !m.Checkpoint.Leases {
			t.Errorf("%s: %d resynchronizations, want %d; checkpoint %+v", root, m.Resyncs, want, m.Checkpoint)
		}
	}
}

// A switch-over waits for a lease, and lets its holder release it, only if a key would stay behind.
func TestFreezeDistinguishesLocksFromLeasedKeys(t *testing.T) {
	for _, test := range []struct {
		level     state.Level
		root, key string
		copied    bool
		holds     bool
	}{
		{state.LevelNewest, "/etcd", "token", true, false},
		{state.LevelNewest, "/etcd", "lock/7", true, true},
		{state.LevelNewest, "/etcd", "token", false, true},
		{feature.MovedLeases - 1, "/etcd", "token", true, true},
		{state.LevelNewest, "/etcd/keys", "token", true, true},
	} {
		for _, release := range []kv.Op{{Kind: kv.Revoke, Lease: 7}, {Kind: kv.Delete, Span: kv.Span{Key: test.key}}} {
			c := newCluster(t, 1, test.level)
			c.etcd(kv.Op{Kind: kv.Grant, Lease: 7, TTL: 86400})
			c.etcd(putKey("first", 7, nil))
			c.etcd(putKey(test.key, 7, nil))
			freeze := wire.MirrorCommand{Action: wire.MirrorFreeze, Path: test.root, WaitMS: 60_000,
				Successor: wire.Successor{Cluster: wire.Cluster{2}, Path: "/etcd", Leases: test.copied}}
			holds := c.send(wire.Request{Kind: wire.Mirror, Mirror: &freeze}) == wire.CodeNotEmpty
			if holds {
				freeze.Force = true
				c.want("freeze", c.send(wire.Request{Kind: wire.Mirror, Mirror: &freeze}), wire.CodeOK)
			}
			c.restart()
			c.etcd(release)
			if released := c.Tree().Get(space.Keys+"/"+keyspace.Name(test.key)) == nil; holds != test.holds || released != test.holds {
				t.Errorf("%+v: the freeze waits: %t; %v releases the key: %t", test, holds, release.Kind, released)
			}
		}
	}
}

func TestFailoverKeepsLargestLease(t *testing.T) {
	testkit.SkipSlow(t)
	source, standby := newCluster(t, 1, state.LevelNewest), newCluster(t, 2, state.LevelNewest)
	source.etcd(kv.Op{Kind: kv.Grant, Lease: 7, TTL: 86400})
	for i := range znode.MaxEphemeralsPerOwner {
		source.etcd(putKey(fmt.Sprint(znode.MaxEphemeralsPerOwner-i), 7, nil))
	}
	want, leases := source.movedKeys()
	standby.startWithLeases("/etcd", source)
	standby.failOver()
	standby.restart()
	standby.wantMoved(want, leases)
	source.restore()
	source.wantMoved(want, leases)
	if len(want) != znode.MaxEphemeralsPerOwner {
		t.Errorf("the source has %d keys", len(want))
	}
}
