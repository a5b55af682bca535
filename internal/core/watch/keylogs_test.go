package watch

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/znode"
)

// retentionModel applies random transactions to a ring that retains keys, and checks these rules:
//
//  1. The ring yields exactly the key changes after each keyspace's floor.
//  2. It stays within its size.
//  3. A key change is dropped only if key changes take over half of that size, a client has compacted
//     it, its namespace is deleted, there is a break, or a snapshot has no space for it.
//  4. Other changes are evicted for space only if they and the recent key changes take over half.
//  5. Nothing older than the ring outlives its namespace.
type retentionModel struct {
	*testing.T
	rng   *rand.Rand
	tree  *znode.Tree
	ring  *Ring
	zxid  znode.Zxid
	nowMS int64
	aged  znode.Zxid // the newest transaction that is too old for the ring

	changes  [][]znode.Change      // by zxid
	optional map[string]znode.Zxid // by dir: rule 3 protects only the later changes
	deleted  map[string]znode.Zxid // by dir: when the namespace was deleted
	counts   map[string]int
}

var modelDirs = []string{"/etcd/keys", "/namespaces/a/etcd/keys", "/namespaces/b/etcd/keys"}

func retainingRing(maxBytes int64) *Ring {
	r := NewRing(maxBytes, RingAgeMS)
	r.RetainKeys()
	return r
}

func changesKeyIn(dir string) func(znode.Change) bool {
	return func(c znode.Change) bool {
		space, isKey := keyspace.Of(c.Path)
		return isKey && space.Keys == dir && causesEvents(c)
	}
}

// heldKeyBytes returns the weight of the key changes that the ring has, with those of one more transaction.
func (m *retentionModel) heldKeyBytes(next []znode.Change) (bytes int64) {
	for _, log := range m.ring.keys.byDir {
		bytes += log.archivedBytes + log.recentBytes
	}
	for _, c := range next {
		if _, isKey := keyspace.Of(c.Path); isKey {
			bytes += keyChangeBytes + versionsWeight(c.Old, c.New)
		}
	}
	return bytes
}

func (m *retentionModel) apply(ops ...znode.Op) bool {
	before := m.tree.Get(ops[0].Path)
	_, changes, err := m.tree.Apply(znode.Txn{Zxid: m.zxid + 1}, ops, nil, nil)
	if err != nil {
		return false
	}
	m.zxid++
	m.changes = append(m.changes, changes)
	crowded, floor := m.heldKeyBytes(changes) > m.ring.maxBytes/2, max(m.ring.Floor(), m.aged)
	if ops[0].Kind == znode.OpSetACL {
		m.ring.AppendACLs(m.zxid, []*znode.Node{before}, m.nowMS)
	} else {
		m.ring.Append(m.zxid, changes, m.nowMS)
	}
	if crowded {
		m.counts["crowded"]++
		m.acceptFloors()
	}
	const transactionBytesMax = 4000
	if m.ring.Floor() > floor && m.ring.Bytes()-m.ring.ArchivedBytes() < m.ring.maxBytes/2-transactionBytesMax {
		m.Fatalf("the archive has squeezed the ring to %d of %d bytes", m.ring.bytes, m.ring.maxBytes)
	}
	return true
}

// acceptFloors exempts what the logs have lost so far from rule 3.
func (m *retentionModel) acceptFloors() {
	for _, dir := range modelDirs {
		floor := m.ring.keys.floor
		if log := m.ring.keys.byDir[dir]; log != nil {
			floor = log.floor
		}
		m.optional[dir] = max(m.optional[dir], floor)
	}
}

func (m *retentionModel) put(path string, data []byte) {
	op := znode.Op{Kind: znode.OpSet, Path: path, Data: data}
	if m.tree.Get(path) == nil {
		op.Kind, op.Flags = znode.OpCreate, znode.CreateParents
	}
	m.apply(op)
}

func (m *retentionModel) write() {
	dir := modelDirs[min(m.rng.IntN(3), m.rng.IntN(3))]
	key, value := fmt.Sprint(dir, "/k", m.rng.IntN(3)), make([]byte, m.rng.IntN(200))
	switch roll := m.rng.IntN(100); {
	case roll < 25:
		m.put(key, value)
	case roll < 30:
		m.apply(znode.Op{Kind: znode.OpSet, Path: key, Data: value}, znode.Op{Kind: znode.OpDeleteTree, Path: dir + "/k0"})
	case roll < 32:
		m.apply(znode.Op{Kind: znode.OpDeleteTree, Path: dir})
	case roll < 35:
		m.apply(znode.Op{Kind: znode.OpSetACL, Path: key, ACL: journalACLs[m.rng.IntN(len(journalACLs))]})
	case roll < 38: // these are not keys
		m.put([]string{key + "/child", dir + "/a b"}[m.rng.IntN(2)], value)
	case roll < 39:
		revision := m.zxid - min(m.zxid, znode.Zxid(m.rng.IntN(40)))
		m.optional[dir] = max(m.optional[dir], max(revision, 1)-1)
		m.put(keyspace.Space{Keys: dir}.Compacted(), fmt.Append(nil, uint64(revision)))
	case roll < 40:
		if m.apply(znode.Op{Kind: znode.OpDeleteTree, Path: "/namespaces/a"}) {
			m.deleted[modelDirs[1]], m.optional[modelDirs[1]] = m.zxid, m.zxid
			for _, other := range modelDirs { // one without a log shares the floor
				if m.ring.keys.byDir[other] == nil {
					m.optional[other] = m.zxid
				}
			}
		}
	default:
		m.put(keyspace.Space{Keys: dir}.Lease(1), nil)
	}
}

// restart loads a snapshot. The ring may change while it is saved, and either side may be a release
// or a server that does not retain keys.
func (m *retentionModel) restart() {
	var records []znode.Record
	m.tree.Walk("/", "", func(n *znode.Node) bool {
		records = append(records, n.Record())
		return true
	})
	zxid, whole := m.zxid, m.rng.IntN(2) == 0
	saver, capacity := m.ring.Save(zxid, m.nowMS), m.ring.maxBytes
	saver.IncludeHeads()
	saver.count = m.rng.Int64N(30)
	if !whole {
		saver.Limit(m.rng.Int64N(4000))
		capacity = m.rng.Int64N(2 * capacity)
	}
	if whole || m.rng.IntN(4) > 0 {
		saver.IncludeKeys()
	}
	tree := loadTree(m.T, records)
	loader, withoutKeys := NewLoader(tree, zxid, capacity, m.nowMS), NewLoader(tree, zxid, capacity, m.nowMS)
	loader.IncludeKeys()
	for more := true; more; {
		for range m.rng.IntN(3) * m.rng.IntN(2) {
			if !whole {
				m.write()
			}
		}
		var block []byte
		block, more = saver.Append(nil, 1+m.rng.IntN(300))
		needsMore, err := loader.Add(block)
		check(m.T, "Add", err, nil)
		check(m.T, "the loader needs more", needsMore, more)
		_, err = withoutKeys.Add(block)
		check(m.T, "Add without keys", err, nil)
	}
	check(m.T, "done without keys", withoutKeys.done, true)
	m.tree, m.zxid, m.changes = tree, zxid, m.changes[:zxid+1]
	for _, dir := range modelDirs {
		m.optional[dir] = min(m.optional[dir], zxid)
		if m.deleted[dir] > zxid {
			m.deleted[dir] = 0
		}
	}
	m.ring.Load(loader)
	if !whole {
		m.acceptFloors()
	}
}

func loadTree(t *testing.T, records []znode.Record) *znode.Tree {
	loader := znode.NewLoader()
	for _, r := range records {
		if err := loader.Add(r); err != nil {
			t.Fatal(err)
		}
	}
	tree, err := loader.Finish()
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

func (m *retentionModel) act() {
	switch roll := m.rng.IntN(200); {
	case roll < 4:
		m.nowMS, m.aged = m.nowMS+2*RingAgeMS, m.zxid
		m.ring.Trim(m.nowMS)
	case roll < 8:
		m.restart()
	case roll < 9:
		m.put("/other", nil)
		root := []string{"/", "/other", "/namespaces/b"}[m.rng.IntN(3)]
		m.ring.Break(root, m.zxid)
		for _, dir := range modelDirs {
			if nodepath.Overlap(root, dir) {
				m.optional[dir] = m.zxid
			}
		}
	default:
		m.write()
	}
}

func (m *retentionModel) check() {
	r, recorded := m.ring, journal{zxid: m.zxid, changes: m.changes}
	check(m.T, "within the size", r.Bytes() <= r.maxBytes, true)
	var archived, recent int64
	for _, log := range r.keys.byDir {
		for at := log.first; at < log.end; at++ {
			if c := log.at(at); c.zxid <= r.Floor() {
				archived += c.weight()
			} else {
				recent += keyChangeBytes
			}
		}
		check(m.T, "the largest archive is first", log.archivedBytes <= r.keys.bySize[0].archivedBytes, true)
	}
	check(m.T, "bytes", r.Bytes(), r.bytes+archived+recent)
	for _, dir := range modelDirs {
		floor, isKey := r.KeysFloor(dir), changesKeyIn(dir)
		check(m.T, dir+" keeps what it must", r.CoversKeys(dir, max(m.optional[dir], r.Start(dir))), true)
		from := znode.Zxid(m.rng.Uint64N(uint64(m.zxid) + 1))
		if head := r.heads.byDir[dir].zxid; head > 0 && m.rng.IntN(4) == 0 {
			from = head - 1
		}
		if !r.CoversKeys(dir, from) {
			from = max(from, floor)
		}
		got := describeChanges(r.KeysSince(dir, from), isKey)
		check(m.T, dir, got, describeChanges(recorded.since(from), isKey))
		if r.ArchivedSince(dir, from) > 0 && got != "" {
			m.counts["archive reads"]++
		}
		if log := r.keys.byDir[dir]; log != nil && log.first < log.end {
			check(m.T, "the log follows the namespace's deletion", log.at(log.first).zxid > m.deleted[dir], true)
		}
	}
}

func TestKeyRetentionModel(t *testing.T) {
	counts := map[string]int{}
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &retentionModel{
				T: t, rng: rand.New(rand.NewPCG(seed, 0)), tree: znode.NewTree(), ring: retainingRing(int64(1+seed%8) * 4000),
				changes: make([][]znode.Change, 1), optional: map[string]znode.Zxid{}, deleted: map[string]znode.Zxid{}, counts: counts,
			}
			for range 400 {
				m.act()
				m.check()
			}
		})
	}
	if min(counts["crowded"], counts["archive reads"]) < 1000 {
		t.Errorf("the model covers too little: %v", counts)
	}
}

func (h *keyHistory) set(path string, times int) {
	for range times {
		h.apply(znode.Op{Kind: znode.OpSet, Path: path, Data: make([]byte, 100)})
	}
}

func TestBusyKeyspaceFillsRingAndSparesQuietOne(t *testing.T) {
	h := keyHistory{T: t, tree: znode.NewTree(), ring: retainingRing(100_000)}
	quiet, busy := h.createKey("quiet", 1), h.createKey("", 1)
	h.set(quiet+"/k0", 5)
	h.set(busy+"/k1", 2000)
	check(t, "covers the quiet keyspace", h.ring.CoversKeys(quiet, 0), true)
	check(t, "the archives are small", h.ring.ArchivedBytes() < 5000, true)

	saver, loader := h.ring.Save(h.zxid, 0), NewLoader(h.tree, h.zxid, 100_000, 0)
	saver.Limit(10_000)
	saver.IncludeKeys()
	loader.IncludeKeys()
	values, _ := saver.Append(nil, math.MaxInt)
	_, err := loader.Add(values)
	check(t, "Add", err, nil)
	h.ring.Load(loader)
	check(t, "covers it after a restart", h.ring.CoversKeys(quiet, 0), true)
	check(t, "the busy keyspace is not saved twice", len(values) < 12_000, true)
}

func TestCompactionAndBreakFreeArchive(t *testing.T) {
	for name, free := range map[string]func(*keyHistory){
		"compaction": func(h *keyHistory) { h.apply(znode.Op{Kind: znode.OpCreate, Path: "/etcd/compacted"}) },
		"break":      func(h *keyHistory) { h.ring.Break("/etcd", h.zxid) },
	} {
		h := keyHistory{T: t, tree: znode.NewTree(), ring: retainingRing(RingBytes)}
		h.set(h.createKey("", 1)+"/k0", 10)
		h.ring.Trim(2 * RingAgeMS)
		check(t, "archived", h.ring.ArchivedBytes() > 0, true)
		free(&h)
		h.ring.Trim(2 * RingAgeMS)
		check(t, "archived after a "+name, h.ring.ArchivedBytes(), 0)
	}
}

// The manual advises deleting the nodes, letting the history expire, and then deleting the namespace.
func TestDeletedNamespaceLeavesNoExpiredKeys(t *testing.T) {
	for _, ring := range []*Ring{NewRing(RingBytes, RingAgeMS), retainingRing(RingBytes)} {
		h := keyHistory{T: t, tree: znode.NewTree(), ring: ring}
		dir := h.createKey("team", 1)
		h.apply(znode.Op{Kind: znode.OpDeleteTree, Path: nodepath.Parent(dir)})
		h.createKey("", 1)
		ring.Trim(2 * RingAgeMS)
		check(t, "covers the deleted key", ring.CoversKeys(dir, 1), true)
		h.apply(znode.Op{Kind: znode.OpDelete, Path: "/namespaces/team"})
		check(t, "covers it without the namespace", ring.CoversKeys(dir, 1), false)
		check(t, "changes", describeChanges(ring.KeysSince(dir, 0), changesKeyIn(dir)), "")
	}
}

func TestArchivedVersionsFollowNewestACLAfterLoad(t *testing.T) {
	h := keyHistory{T: t, tree: znode.NewTree(), ring: retainingRing(RingBytes)}
	dir, private := h.createKey("", 1), journalACLs[2]
	for _, last := range []znode.Op{{Kind: znode.OpDelete}, {Kind: znode.OpSet}} {
		last.Path = dir + "/k0"
		h.set(last.Path, 3)
		before := h.tree.Get(last.Path)
		h.apply(znode.Op{Kind: znode.OpSetACL, Path: last.Path, ACL: private})
		h.ring.AppendACLs(h.zxid, []*znode.Node{before}, 0)
		h.apply(last)
		if last.Kind == znode.OpDelete {
			h.apply(znode.Op{Kind: znode.OpCreate, Path: last.Path})
		}
	}
	saver, loader := h.ring.Save(h.zxid, 0), NewLoader(h.tree, h.zxid, RingBytes, 0)
	saver.count = 0
	saver.IncludeKeys()
	loader.IncludeKeys()
	values, _ := saver.Append(nil, math.MaxInt)
	_, err := loader.Add(values)
	check(t, "Add", err, nil)
	h.ring.Load(loader)
	check(t, "covers the key", h.ring.CoversKeys(dir, 0), true)
	for zxid, changes := range h.ring.KeysSince(dir, 0) {
		for c := range changes {
			if c.New != nil && !slices.Equal(c.New.Newest().ACL(), private) {
				t.Errorf("the version of %v is not protected", zxid)
			}
		}
	}
}

func TestArchiveChargesFollowTheHeap(t *testing.T) {
	for _, valueBytes := range []int{0, 100, 1000} {
		h := keyHistory{T: t, tree: znode.NewTree(), ring: retainingRing(2 << 20)}
		key := h.createKey("", 1) + "/" + strings.Repeat("k", 40)
		for range 5000 {
			h.apply(znode.Op{Kind: znode.OpCreate, Path: key, Data: make([]byte, valueBytes)})
			h.apply(znode.Op{Kind: znode.OpSet, Path: key, Data: make([]byte, valueBytes)})
			h.apply(znode.Op{Kind: znode.OpDelete, Path: key})
			h.ring.Trim(2 * RingAgeMS)
		}
		if charged, retained := h.ring.Bytes(), retainedBytes(&h.ring); int64(retained) > charged+charged/20 {
			t.Errorf("values of %d bytes: %d bytes are retained, and %d charged", valueBytes, retained, charged)
		}
		runtime.KeepAlive(h.tree)
	}
}
