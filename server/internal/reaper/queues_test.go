package reaper

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/znode"
)

var readOnly = access.List{{Perms: access.Read, ID: access.ID{Scheme: access.World, Name: "anyone"}}}

func create(path string, mode znode.Mode) znode.Op {
	return znode.Op{Kind: znode.OpCreate, Path: path, Mode: mode, Flags: znode.CreateContainers}
}

func remove(path string) znode.Op { return znode.Op{Kind: znode.OpDelete, Path: path} }

// finish leaves an empty queue at path, which has been idle for less time than all others.
func (l *leader) finish(path string) {
	item := path + "/items/500-0000000000"
	l.zxid++
	l.write(0, create(item, znode.ModePersistent), remove(item))
}

// finishQueues finishes n queues below parent. Their names do not sort in that order.
func (l *leader) finishQueues(parent string, n int) {
	for i := range n {
		l.finish(fmt.Sprint(parent, "/", i))
	}
}

func (l *leader) exists(path string) bool { return l.st.Tree().Get(path) != nil }

// wantQueues checks that of n finished queues below parent, exactly the newest kept remain.
func (l *leader) wantQueues(parent string, n, kept int) {
	l.Helper()
	for i := range n {
		if got := l.exists(fmt.Sprint(parent, "/", i)); got != (i >= n-kept) {
			l.Fatalf("queue %d of %d exists: %t; want the newest %d", i, n, got, kept)
		}
	}
}

func (l *leader) setQuota(q access.Quota) {
	l.st.Tree().SetQuotas([]access.Quota{q})
	l.spares.generation++ // SetQuotas bypasses the log
}

func TestQueueIsRecognizedByItsItems(t *testing.T) {
	const item = "/q/items/500-0000000007"
	persistent := func(path string) znode.Op { return create(path, znode.ModePersistent) }
	for _, test := range []struct {
		children []znode.Op
		kept     bool
	}{
		{[]znode.Op{persistent(item)}, true},
		{[]znode.Op{persistent("/q/items/000-0000000007-retry-0000000003")}, true},
		{[]znode.Op{persistent("/q/items/500-0000000000-delayed-06180339887498948482")}, true},
		{[]znode.Op{persistent(item), persistent("/q/items/job-0000000007")}, true},
		{[]znode.Op{persistent(item), persistent("/q/items/stray")}, true},
		{[]znode.Op{persistent("/q/items/stray"), persistent(item)}, true},
		{[]znode.Op{persistent("/q/items/apple")}, false},
		{[]znode.Op{create("/q/items/lock-0000000007", znode.ModeEphemeral)}, false},
		{[]znode.Op{persistent("/q/items/17/lock-0000000007")}, false},
		{[]znode.Op{persistent("/q/old-items/500-0000000007")}, false},
	} {
		for _, level := range []state.Level{state.LevelFloor, state.LevelNewest} {
			l := newLeader(t, level)
			for _, child := range test.children {
				l.write(0, child, remove(child.Path))
			}
			for _, when := range []string{"before", "after"} {
				l.run(3000)
				if l.exists("/q") != test.kept {
					t.Errorf("level %d, %s, %s a restart: want kept = %t", level, test.children[0].Path, when, test.kept)
				}
				l.restart()
			}
		}
	}
}

func TestForeignItemsMakeNoQueue(t *testing.T) {
	for _, level := range []state.Level{state.LevelFloor, state.LevelNewest} {
		for _, acl := range []access.List{nil, readOnly} {
			l := newLeader(t, level)
			put := create("/q/items/job-0000000007", znode.ModePersistent)
			put.ACL = acl
			l.write(0, put, remove(put.Path))
			l.run(3000)
			if l.exists("/q") {
				t.Errorf("level %d, ACL %v: the container stays", level, acl)
			}
		}
	}
}

func TestTTLNodeExpiresBelowConfiguredContainer(t *testing.T) {
	l := newLeader(t, state.LevelNewest)
	l.write(0, znode.Op{Kind: znode.OpCreate, Path: "/jobs", Mode: znode.ModeContainer, ACL: readOnly})
	l.write(-2000, znode.Op{Kind: znode.OpCreate, Path: "/jobs/7", Mode: znode.ModePersistentTTL, TTLMS: 1000})
	l.finish("/jobs/7/replies")
	l.finish("/jobs/plain")
	l.run(4000)
	if l.exists("/jobs/7") || !l.exists("/jobs/plain") {
		t.Error("want only the TTL node to go")
	}
}

func TestRestoredContainerGoesBelowPersistentNodeWithData(t *testing.T) {
	for _, level := range []state.Level{state.LevelFloor, state.LevelNewest} {
		l := newLeader(t, level)
		l.zxid++
		l.write(0, znode.Op{Kind: znode.OpCreate, Path: "/order", Mode: znode.ModePersistent, Data: []byte("customer")})
		l.write(0, create("/order/items/apple", znode.ModePersistent))
		l.restart()
		l.restored = l.zxid
		l.write(0, remove("/order/items/apple"))
		l.run(3000)
		if l.exists("/order/items") {
			t.Errorf("level %d: the container stays", level)
		}
	}
}

func TestNamespaceKeepsItsNewestQueues(t *testing.T) {
	const queues = 4 * scanMax
	l := newLeader(t, state.LevelNewest)
	l.finish("/namespaces/quiet/idle")
	l.finishQueues("/replies", queues)
	l.run(4000)
	l.wantQueues("/replies", queues, spareQueuesMax)
	if !l.exists("/namespaces/quiet/idle/items") {
		t.Error("another namespace has lost its queue")
	}
}

func TestUseMakesQueueNewest(t *testing.T) {
	const consumer = "/replies/1/consumers/take-0000000000"
	l := newLeader(t, state.LevelNewest)
	l.finishQueues("/replies", spareQueuesMax)
	l.run(3000)
	l.finish("/replies/0")
	l.write(0, create(consumer, znode.ModeEphemeral), remove(consumer), remove("/replies/1/consumers"))
	l.finish("/new")
	l.run(3000)
	if !l.exists("/replies/0") || !l.exists("/replies/1") || l.exists("/replies/2") || !l.exists("/replies/3") {
		t.Error("want only queue 2 to go")
	}
}

func TestDeletedAndPermanentQueuesDisplaceNoOthers(t *testing.T) {
	l := newLeader(t, state.LevelNewest)
	l.finish("/idle")
	for _, then := range []znode.Op{{Kind: znode.OpDeleteTree}, {Kind: znode.OpSet, Data: []byte("keep")}} {
		for i := range spareQueuesMax + 100 {
			then.Path = fmt.Sprint("/replies/", i)
			l.finish(then.Path)
			if then.Kind == znode.OpDeleteTree && i%500 == 0 {
				l.run(2000) // it becomes a spare queue
			}
			l.write(0, then)
		}
	}
	l.run(3000)
	if !l.exists("/idle/items") || len(l.spares.byPath) != 1 {
		t.Errorf("%d spare queues, want only the idle one", len(l.spares.byPath))
	}
}

func TestQueuesTakeAtMostWhatIsFreeInQuota(t *testing.T) {
	const queues = 100 // each has two nodes
	for name, test := range map[string]struct {
		nodes      access.Limit
		data, kept int
	}{
		"ample":                 {access.Limit{Hard: 401}, 0, 100},
		"just too small":        {access.Limit{Hard: 400}, 0, 99},
		"80% data":              {access.Limit{Hard: 101}, 80, 5},
		"full":                  {access.Limit{Hard: 81}, 80, 0},
		"soft":                  {access.Limit{Soft: 101, Hard: 1000}, 80, 5},
		"data above soft limit": {access.Limit{Soft: 50, Hard: 1000}, 80, 100},
		"soft above hard limit": {access.Limit{Soft: 1000, Hard: 101}, 80, 5},
		"no node limit":         {access.Limit{}, 80, 100},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLeader(t, state.LevelNewest)
			l.write(0, create("/app", znode.ModePersistent))
			for i := range test.data {
				l.write(0, create(fmt.Sprint("/app/data-", i), znode.ModePersistent))
			}
			l.finish("/elsewhere")
			l.finishQueues("/app", queues)
			l.run(3000)
			l.setQuota(access.Quota{Path: "/app", Nodes: test.nodes, Bytes: access.Limit{Hard: 1}})
			l.run(3000)
			l.wantQueues("/app", queues, test.kept)
			if !l.exists("/elsewhere") {
				t.Error("a queue outside the quota is gone")
			}
		})
	}
}

func TestQueuesLeaveAllowanceForLongPaths(t *testing.T) {
	const queues = 300
	l := newLeader(t, state.LevelNewest)
	l.setQuota(access.Quota{Path: "/app", Bytes: access.Limit{Hard: 1}})
	name := strings.Repeat("x", 5000)
	for i := range queues {
		item := fmt.Sprint("/app/", name, i, "/items/500-0000000000")
		l.commit(znode.Txn{}, create(item, znode.ModePersistent), remove(item))
	}
	l.run(3000)
	if use := l.st.Tree().Quotas("/app")[0].Metadata; use.Used > use.Limit/2 || use.Used < use.Limit/3 {
		t.Errorf("the paths use %d of %d bytes, want nearly half", use.Used, use.Limit)
	}
}

// A program with a queue per request must not notice that finished queues stay.
func TestStreamOfQueuesFitsSmallQuota(t *testing.T) {
	l := newLeader(t, state.LevelNewest)
	l.setQuota(access.Quota{Path: "/app", Nodes: access.Limit{Hard: 200}})
	for tick := range 300 {
		if tick%100 == 0 {
			l.run(5000)
		}
		l.finishQueues(fmt.Sprint("/app/", tick), 4) // fails the test if the quota is full
		l.run(100)
	}
}

func TestLongestIdleQueuesOfAllNamespacesYieldClusterCapacity(t *testing.T) {
	l := newLeader(t, state.LevelNewest)
	for _, namespace := range []string{"b", "a"} {
		l.write(0, create("/namespaces/"+namespace, znode.ModePersistent))
		l.finishQueues("/namespaces/"+namespace, 10)
	}
	l.run(3000)
	const items = "/namespaces/a/0/items"
	queueBytes := znode.NodeFootprint(items, 0) + znode.NodeFootprint(strings.TrimSuffix(items, "/items"), 0)
	capacity := l.st.Footprint() + 10*queueBytes
	for range 30 {
		l.freeBytes = capacity - l.st.Footprint()
		l.run(100)
	}
	l.wantQueues("/namespaces/b", 10, 5)
	l.wantQueues("/namespaces/a", 10, 10)
}

func TestQueueWithoutCapacityGoesAfterGrace(t *testing.T) {
	l := newLeader(t, state.LevelFloor)
	l.freeBytes = 0
	l.finish("/q")
	l.sweep()
	l.write(0, emptied("/lock-", 1, 1)...)
	l.run(queueGraceMS)
	if !l.exists("/q/items") {
		t.Error("the queue is gone before its program could delete it")
	}
	l.run(100)
	if left := l.st.Tree().Len(); left != 1 || !l.exists("/lock-0") {
		t.Errorf("%d nodes remain, want only the lock, which waits for the next sweep", left)
	}
}

func TestZooKeeperQueueWithoutCapacityKeepsItsTiming(t *testing.T) {
	l := newLeader(t, state.LevelNewest)
	l.Timing, l.freeBytes = Timing{GraceMS: 60_000}, 0
	l.finish("/q")
	l.Watch(l.st.Tree().Get("/q/items"))
	for _, want := range []bool{true, false} {
		l.run(35_000)
		if l.exists("/q") != want {
			t.Errorf("after %d ms, want exists = %t", l.now, want)
		}
	}
}

func TestQueueInUseStaysWithoutCapacity(t *testing.T) {
	protectedPut := create("/q/items/500-0000000000", znode.ModePersistent)
	protectedPut.ACL = readOnly
	for name, test := range map[string]struct{ before, after []znode.Op }{
		"data in items":    {after: []znode.Op{{Kind: znode.OpSet, Path: "/q/items", Data: []byte("keep")}}},
		"data in queue":    {after: []znode.Op{{Kind: znode.OpSet, Path: "/q", Data: []byte("keep")}}},
		"ACL on items":     {after: []znode.Op{{Kind: znode.OpSetACL, Path: "/q/items", ACL: readOnly}}},
		"ACL on queue":     {after: []znode.Op{{Kind: znode.OpSetACL, Path: "/q", ACL: readOnly}}},
		"consumer":         {after: []znode.Op{create("/q/consumers/take-0000000000", znode.ModeEphemeral)}},
		"Protected put":    {before: []znode.Op{protectedPut, remove(protectedPut.Path)}},
		"persistent queue": {before: []znode.Op{{Kind: znode.OpCreate, Path: "/q", ACL: readOnly}}},
	} {
		l := newLeader(t, state.LevelNewest)
		l.write(0, test.before...)
		l.finish("/q")
		l.finish("/other")
		l.run(3000)
		l.write(0, test.after...)
		l.freeBytes = 0
		l.run(3000)
		if !l.exists("/q/items") || l.exists("/other") {
			t.Errorf("%s: want only the other queue to go", name)
		}
	}
}

func TestQueuesLetTTLNodeExpire(t *testing.T) {
	for name, test := range map[string]struct {
		ttlMS   int64
		beside  []znode.Op
		expires bool
	}{
		"expired":          {ttlMS: 1000, expires: true},
		"not expired":      {ttlMS: 60_000},
		"persistent child": {ttlMS: 1000, beside: []znode.Op{create("/job/keep", znode.ModePersistent)}},
		"busy queue":       {ttlMS: 1000, beside: []znode.Op{create("/job/busy/items/500-0000000000", znode.ModePersistent)}},
		"permanent queue":  {ttlMS: 1000, beside: []znode.Op{{Kind: znode.OpSet, Path: "/job/steps/1", Data: []byte("keep")}}},
	} {
		l := newLeader(t, state.LevelNewest)
		l.write(-2000, znode.Op{Kind: znode.OpCreate, Path: "/job", Mode: znode.ModePersistentTTL, TTLMS: test.ttlMS, Data: []byte("running")})
		l.write(0, create("/job/lock", znode.ModeEphemeral))
		l.finish("/job")
		l.finishQueues("/job/steps", 2)
		l.run(3000)
		l.write(0, slices.Concat(test.beside, []znode.Op{remove("/job/lock")})...)
		l.run(3000)
		if l.exists("/job") == test.expires || l.exists("/job/steps/0") == test.expires {
			t.Errorf("%s: %d nodes remain", name, l.st.Tree().Len())
		}
	}
}
