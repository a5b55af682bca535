package zookeeper

import (
	"fmt"
	"testing"

	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func addWatch(path string, mode int32) jute.Request {
	return jute.Request{Op: jute.OpAddWatch, Path: path, WatchMode: mode}
}

func set(path string) jute.Request {
	return jute.Request{Op: jute.OpSetData, Path: path, Version: -1}
}

// A read sets a watch that fires once. What is absent can only be watched by an exists.
func TestReadsSetWatches(t *testing.T) {
	s := newServer(t)
	c, other := s.connect(), s.connect()
	other.make("/a", "/a/b")
	c.do(jute.Request{Op: jute.OpGetData, Path: "/a", Watch: true})
	c.do(jute.Request{Op: jute.OpGetChildren, Path: "/a", Watch: true})
	c.do(jute.Request{Op: jute.OpExists, Path: "/c", Watch: true})
	c.do(jute.Request{Op: jute.OpGetData, Path: "/d", Watch: true})
	for range 2 {
		other.do(set("/a"))
	}
	other.make("/a/c", "/a/d", "/c", "/d")
	if got := c.notifications(); got != "changed /a, children /a, created /c" {
		t.Error(got)
	}
}

// Several watches of a connection see a change, and the client is notified of it once: a multi that sets a node twice makes two changes.
func TestOneNotificationForEachChange(t *testing.T) {
	s := newServer(t)
	c, other := s.connect(), s.connect()
	other.make("/a")
	c.do(jute.Request{Op: jute.OpGetData, Path: "/a", Watch: true})
	for _, path := range []string{"/a", "/"} {
		for _, mode := range []int32{jute.WatchModePersistent, jute.WatchModeRecursive} {
			if r := c.do(addWatch(path, mode)); r.Code != jute.CodeOK { // CuratorCache needs the body that Decode checks
				t.Fatal(r.Code)
			}
		}
	}
	other.do(multi(set("/a"), set("/a")))
	if got := c.notifications(); got != "changed /a, changed /a" {
		t.Error(got)
	}
	other.do(jute.Request{Op: jute.OpDelete, Path: "/a", Version: -1})
	if got := c.notifications(); got != "deleted /a, children /" {
		t.Error(got)
	}
}

func TestWatchesAreRemovedByPathAndType(t *testing.T) {
	s := newServer(t)
	c, other := s.connect(), s.connect()
	other.make("/a")
	for _, test := range []struct {
		watchType int32
		add       []jute.Request
	}{
		{jute.WatchTypeData, []jute.Request{{Op: jute.OpGetData, Path: "/a", Watch: true}}},
		{jute.WatchTypeChildren, []jute.Request{{Op: jute.OpGetChildren2, Path: "/a", Watch: true}}},
		{jute.WatchTypePersistent, []jute.Request{addWatch("/a", jute.WatchModePersistent)}},
		{jute.WatchTypeRecursive, []jute.Request{addWatch("/a", jute.WatchModeRecursive), addWatch("/a", jute.WatchModeRecursive)}},
		{jute.WatchTypeAny, []jute.Request{{Op: jute.OpExists, Path: "/a", Watch: true}, addWatch("/a", jute.WatchModeRecursive), addWatch("/a", jute.WatchModePersistent)}},
	} {
		ask := func(op jute.Op, want jute.Code) {
			t.Helper()
			if got := c.do(jute.Request{Op: op, Path: "/a", WatchType: test.watchType}).Code; got != want {
				t.Errorf("%v of type %d: %v, want %v", op, test.watchType, got, want)
			}
		}
		ask(jute.OpRemoveWatches, jute.CodeNoWatcher)
		ask(jute.OpCheckWatches, jute.CodeNoWatcher)
		for _, r := range test.add {
			c.do(r)
		}
		ask(jute.OpCheckWatches, jute.CodeOK)
		ask(jute.OpCheckWatches, jute.CodeOK) // it only asks
		ask(jute.OpRemoveWatches, jute.CodeOK)
		ask(jute.OpRemoveWatches, jute.CodeNoWatcher)
		other.do(set("/a"))
		if got := c.notifications(); got != "" {
			t.Errorf("after the watches of type %d were removed: %s", test.watchType, got)
		}
	}
	if s.table.Len() != 0 {
		t.Errorf("%d watches are left", s.table.Len())
	}
}

// During an outage every watched node changes. The client is notified of each change, and the watches on nodes that have not changed are set.
func TestWatchesAreSetAgainAfterAnOutage(t *testing.T) {
	s := newServer(t)
	c, other := s.connect(), s.connect()
	other.make("/data", "/gone", "/children", "/same", "/tree", "/node")
	since := s.state.Zxid()
	other.do(set("/data"))
	other.do(jute.Request{Op: jute.OpDelete, Path: "/gone", Version: -1})
	other.make("/absent", "/children/x", "/tree/a", "/tree/a/b")
	other.do(set("/node"))
	other.do(set("/node"))

	c = c.reconnect(since)
	c.send(&jute.Request{Op: jute.OpSetWatches2, Since: since, DataPaths: []string{"/data", "/gone", "/same"}, ExistPaths: []string{"/absent", "/later"},
		ChildPaths: []string{"/children", "/gone", "/same"}, PersistentPaths: []string{"/node"}, RecursivePaths: []string{"/tree"}})
	if got := c.notifications(); got != "changed /data, deleted /gone, created /absent, children /children, created /tree/a, created /tree/a/b, changed /node, changed /node, answer" {
		t.Error(got)
	}
	other.do(set("/same"))
	other.make("/later", "/same/x", "/tree/c")
	other.do(set("/node"))
	if got := c.notifications(); got != "changed /same, created /later, children /same, created /tree/c, changed /node" {
		t.Error(got)
	}
}

// A client may have far more watches than the server looks at under one lock, and more may have happened than fits into one answer.
func TestManyWatchesAreSetAgainInSteps(t *testing.T) {
	s := newServer(t)
	c, other := s.connect(), s.connect()
	other.make("/changed")
	since := s.state.Zxid()
	for range 50 {
		other.do(set("/changed"))
	}
	c = c.reconnect(since)
	c.room = 1
	r := jute.Request{Op: jute.OpSetWatches2, Xid: 7, Since: since, PersistentPaths: []string{"/changed"}}
	for i := range 3 * catchUpMax {
		path := fmt.Sprintf("/absent%d", i)
		switch i % 2 {
		case 0:
			r.ExistPaths = append(r.ExistPaths, path)
		default:
			r.DataPaths = append(r.DataPaths, path)
		}
	}
	c.send(&r)
	if got, want := len(c.frames()), len(r.DataPaths)+50+1; got != want {
		t.Errorf("%d frames, want %d", got, want)
	}
	if got, want := s.table.Len(), len(r.ExistPaths)+1; got != want {
		t.Errorf("%d watches are set, want %d", got, want)
	}
}

// A notification that changes may be missing ends the connection: caches read everything again after a reconnect, and nothing else makes them.
func TestAGapEndsTheConnection(t *testing.T) {
	s := newServer(t)
	c, other := s.connect(), s.connect()
	other.make("/a")
	c.do(addWatch("/a", jute.WatchModePersistent))
	lookup := func(path string) (znode.Stat, bool) { return s.state.Tree().Get(path).Stat(), true }
	zxid := s.state.Zxid()
	s.table.Resync(zxid, zxid+1, lookup, lookup, func(c *connection, n watch.Notification) { c.next(c.client.Told(c.out, &n)) })
	if got := c.notifications(); got != "" || !c.closed {
		t.Errorf("%q, closed: %v", got, c.closed)
	}
}

func TestAWatchBeyondTheLimitIsRefused(t *testing.T) {
	s := newServer(t)
	s.table.Max = 1
	c := s.connect()
	if err := s.table.Add(c, wire.WatchData, "/x"); err != nil {
		t.Fatal(err)
	}
	for _, r := range []jute.Request{{Op: jute.OpExists, Path: "/", Watch: true}, addWatch("/", 0)} {
		if got := c.do(r).Code; got != jute.CodeSystemError {
			t.Errorf("%v: %v", r.Op, got)
		}
	}
}

func TestRejectedSetWatchesClosesTheConnection(t *testing.T) {
	two := []string{"/", "/zookeeper/config"}
	for name, r := range map[string]jute.Request{
		"data":       {Op: jute.OpSetWatches, DataPaths: two},
		"exists":     {Op: jute.OpSetWatches, ExistPaths: []string{"/a", "/b"}},
		"children":   {Op: jute.OpSetWatches, ChildPaths: two},
		"persistent": {Op: jute.OpSetWatches2, PersistentPaths: two},
		"recursive":  {Op: jute.OpSetWatches2, RecursivePaths: two},
	} {
		s := newServer(t)
		s.table.Max = 1
		c := s.connect()
		c.send(&r)
		if got := c.notifications(); got != "" || !c.closed {
			t.Errorf("%s: got %q, closed: %t", name, got, c.closed)
		}
	}
}

// A client that is disconnected between two batches of setWatches must still learn what the second
// batch has missed.
func TestSetWatchesDoesNotAdvanceTheClientsZxid(t *testing.T) {
	s := newServer(t)
	c, other := s.connect(), s.connect()
	other.make("/first", "/second")
	seen := s.state.Zxid()
	other.do(set("/second"))
	c = c.reconnect(seen)
	seen = c.do(jute.Request{Op: jute.OpSetWatches, Since: seen, DataPaths: []string{"/first"}}).Zxid
	c = c.reconnect(seen)
	c.send(&jute.Request{Op: jute.OpSetWatches, Since: seen, DataPaths: []string{"/first", "/second"}})
	if got := c.notifications(); got != "changed /second, answer" {
		t.Error(got)
	}
}
