package server

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestPostponedEventsPrecedeWhatFollowsThem(t *testing.T) {
	const watchers, nodes = 8, 2 * promptEventsMax / 8
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t)
		writer := open(t, s)
		writer.done(create("/big"))
		fill := wire.Request{Kind: wire.Multi}
		for i := range nodes - 1 {
			fill.Ops = append(fill.Ops, znode.Op{Kind: znode.OpCreate, Path: fmt.Sprint("/big/", i)})
		}
		writer.done(fill)
		peers := []*peer{writer}
		for range watchers - 1 {
			peers = append(peers, open(t, s))
		}
		for _, p := range peers {
			p.done(watchNow(1, wire.Recursive, "/big", 0))
		}
		reader, pinger, oneShot, idle := peers[1], peers[2], peers[3], peers[4]
		oneShot.done(wire.Request{Kind: wire.Children, Path: "/", Level: wire.Session, Watch: true})

		// eventsBefore counts the persistent watch's events up to the next other frame.
		eventsBefore := func(p *peer, want int) wire.ServerFrame {
			t.Helper()
			for events := 0; ; events++ {
				if f := p.frame(); f.Event.Watch == 0 {
					if events != want {
						t.Fatalf("%+v follows %d events, want %d", f, events, want)
					}
					return f
				}
			}
		}
		resume := suspendTurns(s)
		writer.ask(wire.Request{Kind: wire.Multi, Ops: []znode.Op{{Kind: znode.OpDeleteTree, Path: "/big"}}})
		testkit.Eventually(t, "events are postponed", func() bool { return s.watches.backlog.weight.Load() > 0 })
		reader.ask(get("/", wire.Session, false))
		pinger.ask(wire.Request{Kind: wire.Ping})
		pong := eventsBefore(pinger, promptEventsMax/watchers)

		resume()
		if deleted := eventsBefore(writer, nodes).Zxid; pong.Zxid >= deleted {
			t.Errorf("a pong has zxid %v before all events of %v", pong.Zxid, deleted)
		}
		eventsBefore(reader, nodes)
		eventsBefore(oneShot, nodes)
		for range nodes {
			if e := idle.frame().Event; e.Type != wire.EventDeleted {
				t.Fatalf("an idle watcher got %+v", e)
			}
		}
	})
}

// watchBigTree creates a subtree of nodes whose deletion is mostly postponed, and has p watch it.
func watchBigTree(p *peer, id wire.WatchID, path string) (deletion wire.Request, nodes int) {
	p.done(create(path))
	for batch := range 8 {
		fill := wire.Request{Kind: wire.Multi}
		for i := range promptEventsMax / 4 {
			fill.Ops = append(fill.Ops, znode.Op{Kind: znode.OpCreate, Path: fmt.Sprint(path, "/", batch, "-", i)})
		}
		p.done(fill)
	}
	p.done(watchNow(id, wire.Recursive, path, 0))
	return wire.Request{Kind: wire.Multi, Ops: []znode.Op{{Kind: znode.OpDeleteTree, Path: path}}}, 2*promptEventsMax + 1
}

func TestResponsesAwaitEventsWithoutDelayingApplyOrPings(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t)
		p := open(t, s)
		deletion, nodes := watchBigTree(p, 1, "/big")
		eventsBeforeResponse := func() (events int) {
			for p.frame().Event.Watch != 0 {
				events++
			}
			return events
		}
		resume := suspendTurns(s)
		p.ask(deletion)
		p.ask(create("/big"))
		p.ask(get("/big", wire.Linearizable, false))
		open(t, s).done(create("/unrelated"))
		p.ask(wire.Request{Kind: wire.Ping})
		got := []int{eventsBeforeResponse()}
		resume()
		for range 3 {
			got = append(got, eventsBeforeResponse())
		}
		if want := []int{got[0], nodes - got[0], 1, 0}; got[0] > promptEventsMax || !slices.Equal(got, want) {
			t.Errorf("the pong, both results and the read follow %v events, want %v", got, want)
		}
	})
}

func TestHeldResultPrecedesClose(t *testing.T) {
	for name, end := range map[string]func(*Server, *peer){
		"by the client": func(_ *Server, p *peer) { p.ask(wire.Request{Kind: wire.CloseSession}) },
		"by the state": func(s *Server, _ *peer) {
			s.replica.update(func() { s.replica.closeSessions(wire.CodeNoLease, "") })
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			s := startOne(t)
			p := open(t, s)
			deletion, nodes := watchBigTree(p, 1, "/big")
			resume := suspendTurns(s)
			p.ask(deletion)
			p.frame() // the deletion has been applied
			end(s, p)
			synctest.Wait()
			resume()
			for i := 1; i <= nodes; i++ {
				if f := p.frame(); f.Code != wire.CodeOK || (f.Event.Watch != 0) != (i < nodes) {
					t.Fatalf("frame %d is %+v, want %d events and the result", i, f, nodes)
				}
			}
		})
	}
}

func TestLongBacklogSlowsTheLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t)
		writer := open(t, s)
		writer.done(create("/large"))
		for range 80 {
			open(t, s).done(watchNow(1, wire.Recursive, "/large", wire.WithData))
		}
		defer suspendTurns(s)()
		weightAfter := func(sets int) int64 { // each event weighs as much as its value
			writer.done(wire.Request{Kind: wire.Multi, Ops: slices.Repeat([]znode.Op{{Kind: znode.OpSet, Path: "/large", Data: make([]byte, 900)}}, sets)})
			synctest.Wait()
			return s.watches.backlog.weight.Load()
		}
		first := weightAfter(1000)
		if next := weightAfter(1); first <= backlogWeightMax || next > first {
			t.Errorf("the backlog weighs %d after a burst and %d after one more write", first, next)
		}
		if second := weightAfter(1000); second < first*3/2 {
			t.Errorf("the backlog weighs %d after one burst and %d after two, so the log has waited for most of it", first, second)
		}
	})
}

// Apply must neither deliver all events of one-shot watches, nor the postponed events that a later
// event has to follow.
func TestApplyPostponesOneShotEvents(t *testing.T) {
	const watchers, nodes = 8, 2 * promptEventsMax / 8
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t)
		writer := open(t, s)
		writer.done(create("/big"))
		writer.done(create("/later"))
		var paths []string
		fill := wire.Request{Kind: wire.Multi}
		for i := range nodes {
			paths = append(paths, fmt.Sprint("/big/", i))
			fill.Ops = append(fill.Ops, znode.Op{Kind: znode.OpCreate, Path: paths[i]})
		}
		writer.done(fill)
		var peers []*peer
		for range watchers {
			p := open(t, s)
			for _, path := range append(paths, "/later") {
				p.done(get(path, wire.Session, true))
			}
			peers = append(peers, p)
		}

		resume := suspendTurns(s)
		for _, path := range []string{"/big", "/later"} {
			writer.done(wire.Request{Kind: wire.Multi, Ops: []znode.Op{{Kind: znode.OpDeleteTree, Path: path}}})
		}
		if postponed, want := s.watches.backlog.weight.Load(), int64(watchers*(nodes+1)-promptEventsMax); postponed != want {
			t.Errorf("%d events are postponed, want %d", postponed, want)
		}

		resume()
		slices.Sort(paths)
		slices.Reverse(paths)
		for _, p := range peers {
			for _, path := range append(paths, "/later") {
				if e := p.frame().Event; e.Type != wire.EventDeleted || e.Path != path {
					t.Fatalf("got %+v, want the deletion of %s", e, path)
				}
			}
		}
		if left := s.Status().Watches; left != 0 {
			t.Errorf("%d watches are left", left)
		}
	})
}
