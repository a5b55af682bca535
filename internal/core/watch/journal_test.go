package watch

import (
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func check[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s:\ngot  %v\nwant %v", what, got, want)
	}
}

// A journal applies random transactions to a tree and its ring, and forgets nothing.
type journal struct {
	rng     *rand.Rand
	tree    *znode.Tree
	ring    *Ring
	zxid    znode.Zxid
	changes [][]znode.Change         // by zxid; Old and New are the same if only the ACL was set
	nodes   []map[string]*znode.Node // by zxid and path
}

var (
	journalDirs  = []string{keyspace.At(keyspace.Root("")).Keys, keyspace.At(keyspace.Root("team")).Keys}
	journalPaths = []string{"/a", "/a/b", "/a/c", journalDirs[0] + "/k1", journalDirs[0] + "/k2", journalDirs[1] + "/k1"}
	publicACL    = access.List{{Perms: access.All, ID: access.Anyone}}
	journalACLs  = []access.List{
		publicACL,
		{{Perms: access.All &^ access.Read, ID: access.Anyone}},
		{{Perms: access.All, ID: access.ID{Scheme: access.SASL, Name: "user"}}},
	}
)

// withJournals calls f with journals of 40 transactions, whose rings hold from none to all of them.
func withJournals(t *testing.T, f func(*testing.T, *journal)) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			j := &journal{rng: rand.New(rand.NewPCG(seed, 0)), tree: znode.NewTree(), ring: NewRing(int64(seed)*500, RingAgeMS)}
			j.changes, j.nodes = append(j.changes, nil), append(j.nodes, nil)
			for range 40 {
				j.write()
			}
			f(t, j)
		})
	}
}

// write applies one transaction, and returns the changes that cause events.
func (j *journal) write() []znode.Change {
	for {
		ops := make([]znode.Op, 1+j.rng.IntN(2))
		for i := range ops {
			kind := []znode.OpKind{znode.OpCreate, znode.OpSet, znode.OpDeleteTree}[j.rng.IntN(3)]
			ops[i] = znode.Op{Kind: kind, Path: journalPaths[j.rng.IntN(len(journalPaths))], Data: make([]byte, 64*j.rng.IntN(3)), Flags: znode.CreateParents}
		}
		if j.rng.IntN(8) == 0 {
			ops[0].ACL = journalACLs[j.rng.IntN(len(journalACLs))]
			if ops[0].Kind != znode.OpCreate {
				ops[0].Kind, ops = znode.OpSetACL, ops[:1]
			}
		}
		before := j.tree.Get(ops[0].Path)
		_, changes, err := j.tree.Apply(znode.Txn{Zxid: j.zxid + 1}, ops, nil, nil)
		if err != nil {
			continue
		}
		j.zxid++
		j.changes = append(j.changes, changes)
		if ops[0].Kind == znode.OpSetACL {
			j.changes[j.zxid] = []znode.Change{{Type: znode.DataChanged, Path: before.Path(), Old: before, New: before}}
			j.ring.AppendACLs(j.zxid, []*znode.Node{before}, 0)
		} else {
			j.ring.Append(j.zxid, changes, 0)
		}
		nodes := map[string]*znode.Node{}
		for _, path := range journalPaths {
			nodes[path] = j.tree.Get(path)
		}
		j.nodes = append(j.nodes, nodes)
		return changes
	}
}

func (j *journal) lookup(path string) (znode.Stat, bool) {
	if n := j.tree.Get(path); n != nil {
		return n.Stat(), true
	}
	return znode.Stat{}, false
}

// since is the model of [Ring.Since].
func (j *journal) since(zxid znode.Zxid) iter.Seq2[znode.Zxid, iter.Seq[znode.Change]] {
	return func(yield func(znode.Zxid, iter.Seq[znode.Change]) bool) {
		for z := zxid + 1; z <= j.zxid; z++ {
			if !yield(z, slices.Values(j.changes[z])) {
				return
			}
		}
	}
}

// version identifies the contents of a node, which may be nil.
type version struct {
	stat  znode.Stat
	bytes int
}

func versionOf(n *znode.Node) version {
	if n == nil {
		return version{}
	}
	return version{n.Stat(), len(n.Data())}
}

func describeChanges(all iter.Seq2[znode.Zxid, iter.Seq[znode.Change]], include func(znode.Change) bool) string {
	var text strings.Builder
	for zxid, changes := range all {
		for c := range changes {
			if include(c) {
				fmt.Fprintln(&text, zxid, c, versionOf(c.Old), versionOf(c.New))
			}
		}
	}
	return text.String()
}

func causesEvents(c znode.Change) bool { return c.Old != c.New }

// checkRing checks that r holds everything after its floor, and each keyspace's last change before.
func (j *journal) checkRing(t *testing.T, r *Ring) {
	t.Helper()
	everything := func(znode.Change) bool { return true }
	check(t, "Since", describeChanges(r.Since(r.Floor()), everything), describeChanges(j.since(r.Floor()), everything))
	for _, dir := range journalDirs {
		isKey := func(c znode.Change) bool { return causesEvents(c) && nodepath.Parent(c.Path) == dir }
		head := r.Floor()
		for head > 1 && !slices.ContainsFunc(j.changes[head], isKey) {
			head--
		}
		from := max(head, 1) - 1
		check(t, "covers the head", r.CoversKeys(dir, from), true)
		check(t, "covers more", from > 0 && r.CoversKeys(dir, from-1), false)
		for _, zxid := range []znode.Zxid{from, head, j.zxid - 1} {
			check(t, "KeysSince", describeChanges(r.KeysSince(dir, zxid), isKey), describeChanges(j.since(zxid), isKey))
		}
		for _, changes := range r.KeysSince(dir, from) { // an iterator that continues panics
			for range changes {
				break
			}
			break
		}
	}
}

func TestRingMatchesJournal(t *testing.T) {
	withJournals(t, func(t *testing.T, j *journal) {
		j.checkRing(t, j.ring)
		for zxid := znode.Zxid(1); zxid <= j.zxid; zxid++ {
			changes, held := j.ring.Changes(zxid)
			check(t, "held", held, zxid > j.ring.Floor())
			want := j.changes[zxid]
			if !held || !causesEvents(want[0]) {
				want = nil
			}
			check(t, "Changes", fmt.Sprint(slices.Collect(changes)), fmt.Sprint(want))
			for range changes {
				break
			}
		}
		for range 30 {
			j.write()
			if n, floor := j.tree.Get("/a"), j.ring.Floor(); n != nil && n.Stat().Czxid <= floor {
				check(t, "PzxidAtFloor", j.ring.PzxidAtFloor(n), j.nodes[floor]["/a"].Stat().Pzxid)
			} else if n != nil {
				check(t, "a later node is above the floor", j.ring.PzxidAtFloor(n) > floor, true)
			}
		}
	})
}

func TestLoadedRingMatchesJournal(t *testing.T) {
	withJournals(t, func(t *testing.T, j *journal) {
		saver, loader := j.ring.Save(j.zxid, 0), NewLoader(j.tree, j.zxid, j.rng.Int64N(10_000), 0)
		saver.IncludeHeads()
		saver.Limit(j.rng.Int64N(8000))
		for more := true; more; {
			var block []byte
			block, more = saver.Append(nil, 1)
			needsMore, err := loader.Add(block)
			check(t, "error", err, nil)
			check(t, "the loader needs more", needsMore, more)
			check(t, "the block has about one change", len(block) < 500, true)
		}
		loaded := NewRing(RingBytes, RingAgeMS)
		loaded.Load(loader)
		j.checkRing(t, loaded)
		check(t, "newest", loaded.newest, j.zxid)
	})
}

func TestPastMatchesJournal(t *testing.T) {
	withJournals(t, func(t *testing.T, j *journal) {
		for zxid := j.ring.Floor(); zxid <= j.zxid; zxid++ {
			past, _ := j.ring.Past(j.tree, "/a", zxid, j.zxid)
			var current []*znode.Node
			var want, got []version
			for _, path := range []string{"/a/b", "/a/c"} {
				check(t, path, versionOf(past.Get(j.tree, path)), versionOf(j.nodes[zxid][path]))
				if n := j.tree.Get(path); n != nil {
					current = append(current, n)
				}
				if n := j.nodes[zxid][path]; n != nil {
					want = append(want, versionOf(n))
				}
			}
			for n := range past.Rewind(slices.Values(current), "/a") {
				got = append(got, versionOf(n))
			}
			if !slices.Equal(got, want) {
				t.Fatalf("rewound to %v: got %v, want %v", zxid, got, want)
			}
			for range past.Rewind(slices.Values(current), "/a") {
				break
			}
		}
	})
}

func TestUnrestrictedMatchesJournal(t *testing.T) {
	private := func(n *znode.Node) bool { return n != nil && n.ACL() != nil && !slices.Equal(n.ACL(), publicACL) }
	withJournals(t, func(t *testing.T, j *journal) {
		want := true
		for zxid := j.zxid; zxid > 0; zxid-- {
			for _, c := range j.changes[zxid] {
				if nodepath.Parent(c.Path) == "/a" && (private(c.Old) || private(c.New)) {
					want = false
				}
			}
			check(t, "Unrestricted", j.ring.Unrestricted("/a/b", zxid), want)
		}
		j.ring.Reset(50)
		check(t, "at a snapshot", j.ring.Unrestricted("/a/b", 50), false)
		check(t, "after a snapshot", j.ring.Unrestricted("/a/b", 51), true)
		check(t, "keys before a snapshot", j.ring.CoversKeys(journalDirs[0], 49), false)
	})
}

// An inbox records everything that a server uses of each watcher's notifications.
type inbox map[int][]string

func (in inbox) deliver(w int, n Notification) {
	text := fmt.Sprint(n.Event.Zxid, n.Event.Type, n.Event.Path, n.Bytes())
	if n.Event.Type != wire.EventChildrenChanged {
		text += n.Subject.ACL().String()
	}
	if n.Node != nil && n.Options&wire.WithStat != 0 {
		text += fmt.Sprint(n.Stat())
	}
	in[w] = append(in[w], text)
}

func TestRestoredOneShotWatchesMatchLiveOnes(t *testing.T) {
	withJournals(t, func(t *testing.T, j *journal) {
		j.ring.Resize(RingBytes)
		connected, since, list := NewTable[int](), j.zxid, List{History: j.ring}
		for _, path := range journalPaths {
			check(t, "Add", connected.Add(0, wire.WatchData, path), nil)
			if j.tree.Get(path) == nil {
				list.Exist = append(list.Exist, path)
				continue
			}
			check(t, "Add", connected.Add(0, wire.WatchChild, path), nil)
			list.Data, list.Child = append(list.Data, path), append(list.Child, path)
		}
		want := inbox{}
		for range 10 {
			changes := j.write()
			connected.Fire(j.zxid, changes, want.deliver)
			restored, got := NewTable[int](), inbox{}
			check(t, "CatchUp", restored.CatchUp(0, since, list, j.lookup, func(w int, n Notification) {
				got.deliver(w, n)
				check(t, "number", n.Change, uint64(len(got[w])))
			}), nil)
			check(t, "events", fmt.Sprint(got), fmt.Sprint(want))
			for _, path := range journalPaths {
				for _, kind := range []wire.WatchKind{wire.WatchData, wire.WatchChild} {
					check(t, "still watched", restored.Has(0, kind, path), connected.Has(0, kind, path))
				}
			}
		}
	})
}

func TestPostponedAndReplayedEventsMatchLiveOnes(t *testing.T) {
	withJournals(t, func(t *testing.T, j *journal) {
		j.ring.Resize(RingBytes)
		prompt, late, resumed := NewTable[int](), NewTable[int](), NewTable[int]()
		late.Backlog.Postpone = true
		want, postponed, replayed := inbox{}, inbox{}, inbox{}
		add := func(table *Table[int], w int, spec wire.WatchSpec) {
			r, err := table.Begin(w, []wire.WatchSpec{spec})
			check(t, "Begin", err, nil)
			check(t, "Step", table.Step(r, j.ring, j.zxid, math.MaxInt, replayed.deliver), true)
		}
		var specs []wire.WatchSpec
		for w := range 6 { // each joins while the others are behind
			spec := wire.WatchSpec{
				ID: 1, Path: "/a", Mode: wire.WatchMode(1 + j.rng.IntN(2)), Since: j.zxid + znode.Zxid(j.rng.IntN(2)),
				Options: []wire.WatchOptions{0, wire.WithStat, wire.WithData}[j.rng.IntN(3)],
			}
			specs = append(specs, spec)
			add(prompt, w, spec)
			add(late, w, spec)
			for range 3 {
				changes := j.write()
				prompt.Fire(j.zxid, changes, want.deliver)
				late.Fire(j.zxid, changes, nil)
			}
		}
		for w, spec := range specs {
			add(resumed, w, spec)
			buffer := make([]Notification, 2)
			for n, more := 0, true; more; {
				n, more = late.Take(w, buffer)
				for _, event := range buffer[:n] {
					postponed.deliver(w, event)
					check(t, "has a node to check the ACL of", event.Subject != nil, true)
				}
				_, behind := late.Backlog.Oldest(w)
				check(t, "more", more, behind)
			}
		}
		check(t, "postponed", fmt.Sprint(postponed), fmt.Sprint(want))
		check(t, "replayed", fmt.Sprint(replayed), fmt.Sprint(want))
		check(t, "bytes left", late.Backlog.Bytes(), 0)
		check(t, "weight left", late.Backlog.Weight(), 0)
	})
}
