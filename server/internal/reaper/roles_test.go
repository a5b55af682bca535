package reaper

import (
	"fmt"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/schema/tokenbucket"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func set(path, data string) znode.Op {
	return znode.Op{Kind: znode.OpSet, Path: path, Data: []byte(data)}
}

func setACL(path string, acl access.List) znode.Op {
	return znode.Op{Kind: znode.OpSetACL, Path: path, ACL: acl}
}

// The container /c keeps its role through everything that happens before its last child goes.
// beforeRoles is the last feature level at which containers have no roles.
const beforeRoles state.Level = 15

func TestRoleDecidesRemoval(t *testing.T) {
	child := create("/c/child", znode.ModePersistent)
	protected := child
	protected.ACL = readOnly
	explicit := znode.Op{Kind: znode.OpCreate, Path: "/c", Mode: znode.ModeContainer, Data: []byte("mine")}
	imported := explicit
	imported.Provisional = true
	ifAbsent := znode.Op{Kind: znode.OpCreate, Path: "/c", Flags: znode.CreateIfAbsent}
	touch := znode.Op{Kind: znode.OpCreate, Path: "/c/child", Mode: znode.ModePersistentTTL, TTLMS: 60_000}
	move := func(from, to string) znode.Op { return znode.Op{Kind: znode.OpMoveTree, Path: from, To: to} }
	for name, test := range map[string]struct {
		ops    []znode.Op
		stays  bool
		doubt  bool // level 15 does not record enough to decide, so the raise keeps the node
		recent bool // it stays only if the operations ran at level 17
	}{
		"bare parent":                {ops: []znode.Op{child}},
		"parent with data":           {ops: []znode.Op{child, set("/c", "x")}, stays: true},
		"parent with data again":     {ops: []znode.Op{child, set("/c", "x"), set("/c", "")}},
		"parent with an ACL":         {ops: []znode.Op{child, setACL("/c", readOnly)}, stays: true},
		"parent created if absent":   {ops: []znode.Op{child, ifAbsent}, stays: true, recent: true},
		"explicit created if absent": {ops: []znode.Op{explicit, child, ifAbsent}},
		"protected parent":           {ops: []znode.Op{protected}},
		"imported":                   {ops: []znode.Op{imported, child}},
		"imported and updated":       {ops: []znode.Op{imported, child, set("/c", "x")}, stays: true},
		"explicit":                   {ops: []znode.Op{explicit, child}},
		"explicit and updated":       {ops: []znode.Op{explicit, child, set("/c", "x")}, doubt: true},
		"PersistentTtlNode":          {ops: []znode.Op{explicit, touch, set("/c", "x")}},
	} {
		for event, happen := range map[string]func(*site) *site{
			"nothing":  func(s *site) *site { return s },
			"snapshot": (*site).clone,
			"failover": func(s *site) *site { return s.failOver(true) },
			"move": func(s *site) *site {
				s.must(s.multi(0, move("/c", "/d"), move("/d", "/c")))
				return s
			},
			"raise": func(s *site) *site {
				var b state.Batch
				b.Raise(beforeRoles, state.LevelNewest, state.ClusterID{1})
				s.apply(&b)
				return s
			},
		} {
			level := state.LevelNewest
			if event == "raise" {
				level = beforeRoles
			}
			s := newSite(t, level)
			s.must(s.multi(0, test.ops...))
			s = happen(s)
			want := test.stays && !(test.recent && event == "raise") || test.doubt && event == "raise"
			if got := s.st.Tree().Get("/c").Stat().Kind; (got == znode.Persistent) != want {
				t.Errorf("%s, after %s: the kind is %v", name, event, got)
			}
			s.must(s.multi(0, remove("/c/child")))
			s.run(3000)
			if s.exists("/c") != want {
				t.Errorf("%s, after %s: want stays = %t", name, event, want)
			}
		}
	}
}

func TestKeptParentGoesOnceItsDataIsCleared(t *testing.T) {
	s := newSite(t, state.LevelNewest)
	s.must(s.multi(0, create("/a/c/child", znode.ModePersistent), set("/a/c", "x"), remove("/a/c/child")))
	s.run(3000)
	s.must(s.multi(0, set("/a/c", "")))
	s.run(3000)
	if s.exists("/a") {
		t.Error("the parents stay")
	}
}

// finish leaves empty queues, each in a transaction of its own.
func (s *site) finish(parent string, n int) {
	for i := range n {
		item := fmt.Sprint(parent, "/", i, "/items/500-0000000000")
		s.must(s.multi(0, create(item, znode.ModePersistent), remove(item)))
	}
}

func creates(prefix string, n int) (ops []znode.Op) {
	for i := range n {
		ops = append(ops, create(fmt.Sprint(prefix, i), znode.ModePersistent))
	}
	return ops
}

func TestWriteEvictsLongestIdleQueuesOfItsQuota(t *testing.T) {
	s := newSite(t, state.LevelNewest)
	s.setQuota(access.Quota{Path: "/app", Nodes: access.Limit{Hard: 41}})
	s.finish("/app-other", 1)
	s.finish("/app", 20)
	s.must(s.multi(0, creates("/app/data-", 6)...))
	s.wantQueues("/app", 20, 17)
	if code := s.multi(0, creates("/app/more-", 35)...); code != wire.CodeQuotaExceeded {
		t.Fatalf("a write that cannot fit returned %v", code)
	}
	s.wantQueues("/app", 20, 17)
	s.must(s.multi(0, creates("/app/more-", 34)...))
	s.wantQueues("/app", 20, 0)
	s.wantQueues("/app-other", 1, 1)
}

func TestWriteEvictsMoreQueuesThanOneWindow(t *testing.T) {
	for name, op := range map[string]znode.Op{
		"set":  {Kind: znode.OpSet, Path: "/data", Data: make([]byte, znode.MaxDataBytes)},
		"copy": {Kind: znode.OpCopyTree, Path: "/large", To: "/copy"},
	} {
		s := newSite(t, state.LevelNewest)
		s.must(s.multi(0, create("/data", znode.ModePersistent), create("/large", znode.ModePersistent)))
		s.must(s.multi(0, znode.Op{Kind: znode.OpSet, Path: "/large", Data: make([]byte, znode.MaxDataBytes)}))
		s.finish("/replies", 3000)
		s.capacity = s.st.Footprint()
		if code := s.multi(0, op); code != wire.CodeOK || s.st.Footprint() > s.capacity+1000 {
			t.Errorf("%s: got %v, and %d bytes of %d are used", name, code, s.st.Footprint(), s.capacity)
		}
	}
}

func TestWriteLeavesQueueThatZooKeeperClientWatches(t *testing.T) {
	s := newSite(t, state.LevelNewest)
	s.Timing.GraceMS = 60_000
	s.setQuota(access.Quota{Path: "/app", Nodes: access.Limit{Hard: 5}})
	s.finish("/app", 2)
	var b state.Batch
	b.Watching("/app/0/items")
	s.apply(&b)
	s.must(s.multi(0, creates("/app/data-", 2)...))
	for _, want := range []wire.Code{wire.CodeQuotaExceeded, wire.CodeOK} {
		s.run(35_000)
		if code := s.multi(0, create("/app/more", znode.ModePersistent)); code != want {
			t.Errorf("after %d ms: got %v, want %v", s.now, code, want)
		}
	}
}

func TestMovedQueueLetsTTLNodeExpire(t *testing.T) {
	l := newLeader(t, state.LevelNewest)
	l.finish("/q")
	l.run(3000)
	l.write(-2000, znode.Op{Kind: znode.OpCreate, Path: "/job", Mode: znode.ModePersistentTTL, TTLMS: 1000})
	l.write(0, znode.Op{Kind: znode.OpMoveTree, Path: "/q", To: "/job/q"})
	l.run(4000)
	if l.exists("/job") {
		t.Error("the TTL node stays")
	}
}

func TestEtcdAndMirrorWritesEvictQueues(t *testing.T) {
	for name, write := range map[string]func(*site){
		"/etcd/keys/k": func(s *site) {
			var b state.Batch
			put := kv.Op{Kind: kv.Put, Span: kv.Span{Key: "k"}}
			b.Etcd(s.entries+1, 1, &access.Identity{}, keyspace.Root(""), put.Append(nil))
			s.apply(&b)
		},
		"/standby": func(s *site) {
			s.send(0, wire.Request{Kind: wire.Mirror, Mirror: &wire.MirrorCommand{Action: wire.MirrorStart, Path: "/standby", Batch: wire.MirrorBatch{
				Source: wire.Cluster{2}, Path: "/", From: wire.Checkpoint{Next: "/"}, To: wire.Checkpoint{Zxid: 1},
				Deltas: []znode.Delta{{Op: znode.DeltaPut, Record: znode.Record{Path: "/"}}},
			}}})
		},
	} {
		s := newSite(t, state.LevelNewest)
		s.finish("/replies", 10)
		s.capacity = s.st.Footprint()
		if write(s); !s.exists(name) || s.exists("/replies/0") || !s.exists("/replies/9") {
			t.Errorf("%s: the nodes are %q", name, s.export())
		}
	}
}

func TestImportedEmptyQueueStays(t *testing.T) {
	s := newSite(t, state.LevelNewest)
	items := znode.Op{Kind: znode.OpCreate, Path: "/items", Mode: znode.ModeContainer, Provisional: true}
	s.must(s.multi(0, items, znode.Op{Kind: znode.OpRaise, Path: items.Path, Counters: &znode.Counters{Sequence: 7}}))
	s.run(3000)
	if !s.exists(items.Path) {
		t.Error("the queue is gone")
	}
}

// Level 15 kept the container's last queue, and thereby the container.
func TestRaiseKeepsContainerWithSettingsAboveQueues(t *testing.T) {
	for name, app := range map[string]znode.Op{
		"data": {Data: []byte("settings")},
		"ACL":  {ACL: access.List{{Perms: access.All &^ access.Admin, ID: readOnly[0].ID}}},
	} {
		s := newSite(t, beforeRoles)
		app.Kind, app.Path, app.Mode = znode.OpCreate, "/app", znode.ModeContainer
		s.must(s.multi(0, app))
		s.finish("/app", 1)
		s.raise()
		s.freeBytes = 0
		s.run(3000)
		if !s.exists("/app") || s.exists("/app/0") {
			t.Errorf("%s: the nodes are %q, want only the container", name, s.export())
		}
	}
}

func (s *site) raise() {
	var b state.Batch
	b.Raise(beforeRoles, state.LevelNewest, state.ClusterID{1})
	s.apply(&b)
}

func TestLoadedLimiterGoesBesideZooKeeperPort(t *testing.T) {
	l := newLeader(t, state.LevelNewest)
	bucket := tokenbucket.Bucket{Rate: 1, Burst: 1, Level: 1}
	l.write(-2*znode.ContainerUnusedMS, znode.Op{Kind: znode.OpCreate, Path: "/limiter", Data: bucket.Encode(), Provisional: true})
	l.Timing.ZooKeeperPort, l.restored = true, 1
	if deleted := l.sweep(); deleted != 1 {
		t.Errorf("%d nodes were deleted, want the idle limiter", deleted)
	}
}

// One caller takes 100 seconds' worth of tokens, and another then takes them as they are refilled.
func TestLimiterStaysUntilItsLargestBurstHasRefilled(t *testing.T) {
	for _, c := range []struct{ rate, burst, later int64 }{{1, 1, 50}, {1, 100, 50}, {600, 1, 1200}, {2000, 1, 2000}} {
		l := newLeader(t, state.LevelNewest)
		take := func(ms, tokens, burst int64) {
			full := tokenbucket.Bucket{Rate: float64(c.rate), Burst: burst, Level: float64(burst), DrawsMS: 1}
			request := tokenbucket.WithLimit(tokenbucket.Reserve(tokenbucket.Call{Tokens: tokens, PatienceMS: 10}), full.Rate, burst)
			l.commit(znode.Txn{ClockMS: ms, TimeMS: ms},
				znode.Op{Kind: znode.OpCreate, Path: "/limiter", Data: full.Encode(), Flags: znode.CreateIfAbsent, Provisional: true},
				znode.Op{Kind: znode.OpReserve, Path: "/limiter", Data: request})
		}
		const startMS, refillMS, lingerMS = 100_000, 100_000, 60_000
		take(startMS, 100*c.rate, 100*c.rate)
		for i := range c.later {
			take(startMS+1000*(i+1)/c.rate, 1, c.burst)
		}
		goneMS := startMS + refillMS + 1000*c.later/c.rate + lingerMS
		if n := l.st.Tree().Get("/limiter"); n.ExpiredIfChildless(goneMS) || !n.ExpiredIfChildless(goneMS+100) {
			t.Errorf("%+v: the limiter does not expire a minute after it has refilled", c)
		}
	}
}
