package server

import (
	"testing"

	"github.com/coxswain-io/coxswain/internal/service/measure"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/wire"
)

// openStale connects without a session.
func openStale(t testing.TB, s *Server) *peer {
	t.Helper()
	// Until then, an empty server rejects stale readers, even if it is ready.
	testkit.Eventually(t, "the server has data or knows its age", func() bool {
		return s.replica.zxid() != 0 || s.freshness.ageMS() != wire.AgeUnknown
	})
	p := connect(t, s)
	w := p.hello(wire.Hello{Version: wire.StaleVersion, TimeoutMS: sessionMS})
	if w.Code != wire.CodeOK || w.Version != wire.StaleVersion || w.SessionID != 0 || w.TimeoutMS != sessionMS {
		t.Fatalf("welcome %+v", w)
	}
	return p
}

func TestWithoutASessionAClientCanOnlyRead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t)
		writer := open(t, s)
		writer.ask(create("/a"))
		writer.want("1 OK")

		p := openStale(t, s)
		p.ask(get("/a", wire.Session, false))                                // 1
		p.ask(get("/none", wire.Session, false))                             // 2
		p.ask(wire.Request{Kind: wire.List, Path: "/", Level: wire.Session}) // 3
		p.ask(wire.Request{Kind: wire.Ping})                                 // 4
		p.want("age", "1 OK", "age", "2 NoNode /none", "age", "3 OK", "4 OK")
		p.ask(create("/b"))                                                                                                 // 5
		p.ask(wire.Request{Kind: wire.CloseSession})                                                                        // 6
		p.ask(get("/a", wire.Session, true))                                                                                // 7
		p.ask(get("/a", wire.Linearizable, false))                                                                          // 8
		p.ask(wire.Request{Kind: wire.Get, Path: "/a", Level: wire.AtLeast, AtLeast: 1})                                    // 9
		p.ask(wire.Request{Kind: wire.Sync})                                                                                // 10
		p.ask(wire.Request{Kind: wire.SetWatches, DataPaths: []string{"/a"}})                                               // 11
		p.ask(wire.Request{Kind: wire.AddWatches, WatchList: []wire.WatchSpec{{ID: 1, Mode: wire.Persistent, Path: "/a"}}}) // 12
		p.ask(wire.Request{Kind: wire.Ephemerals, Path: "/", Level: wire.Session})                                          // 13
		p.want("5 BadArguments", "6 BadArguments", "7 BadArguments", "8 BadArguments", "9 BadArguments", "10 BadArguments", "11 BadArguments",
			"12 BadArguments", "13 BadArguments")
		p.ask(get("/a", wire.Session, false)) // 14: the connection goes on
		p.want("age", "14 OK")
	})
}

func TestStaleReadsAreTimedFromTheirArrival(t *testing.T) {
	reported := make(chan measure.Operation, 1)
	s := startOne(t, overTCP(t), func(c *Config) { c.Traced = func(o measure.Operation) { reported <- o } })
	p := openStale(t, s)
	sent, read := measure.Now(), get("/", wire.Session, false)
	p.send(wire.AppendTracedRequest(nil, read.Kind, 1, 0, 0, wire.AppendRequestBody(nil, &read), wire.Trace{ID: [16]byte{1}, Flags: 1}))
	p.want("age", "1 OK")
	if o, most := <-reported, measure.Now()-sent; o.Took <= 0 || o.Took > most {
		t.Errorf("it took %v, and the client had the answer after %v", o.Took, most)
	}
}

// Long replies wait until the client has read those before them, as on other connections.
func TestStaleReadsOfMuchDataAreAllAnswered(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t)
		writer := open(t, s)
		writer.ask(create("/big", make([]byte, wire.DataMax)...))
		writer.want("1 OK")
		p := openStale(t, s)
		const reads = 40
		go func() {
			for range reads {
				p.ask(get("/big", wire.Session, false))
			}
		}()
		for i := range reads {
			if age, reply := p.next(), p.next(); age != "age" || reply == "closed" {
				t.Fatalf("reply %d: %s, %s", i+1, age, reply)
			}
		}
	})
}

// A server that is loading a snapshot has no nodes for a moment. It must not say that there are none.
func TestAServerWithoutItsNodesAnswersNoStaleReads(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t)
		p := openStale(t, s)
		s.replica.mu.Lock()
		s.replica.st.emptied = true
		s.replica.mu.Unlock()
		p.ask(get("/a", wire.Session, false))
		p.want("goodbye NoQuorum", "closed")
		s.replica.mu.Lock()
		s.replica.st.emptied = false
		s.replica.mu.Unlock()
	})
}
