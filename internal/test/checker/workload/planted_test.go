package workload_test

import (
	"fmt"
	"net"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/checker/history"
	"github.com/coxswain-io/coxswain/internal/test/checker/tap"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// TestCheckerFindsPlantedFaults breaks one guarantee at a time between a client and a correct
// cluster. The checker must name that guarantee.
func TestCheckerFindsPlantedFaults(t *testing.T) {
	h, err := simulate(t, *seed, func(s *site) {
		plant(s, func() (up, down tap.Rewrite) { return tap.Pass, tap.Pass })
	})
	if judge(t, h); err != nil {
		t.Fatal("without a planted fault:", err)
	}
	for _, planted := range []struct {
		name  string
		fault func() (up, down tap.Rewrite) // for one connection
		want  string
	}{
		{"write applied twice", applyTwice, `P[138]:`},
		{"acknowledged write lost", loseWrite, `P[138]:`},
		{"cached read", answerOld, `P[12]:`},
		{"local read", answerLocally, `P1:`},
		{"event lost", loseEvent, `P6a:`},
		{"event repeated", tellTwice, `P6b:`},
		{"events swapped", delayEvent(wire.EventFrame), `sent after an event`},
		{"event after its response", delayEvent(wire.Reply), `sent after a response`},
	} {
		t.Run(planted.name, func(t *testing.T) {
			t.Parallel()
			var found string
			for seed := range uint64(50) { // a fault can be unobservable, such as repeating a failed write
				h, err := simulate(t, seed, func(s *site) { plant(s, planted.fault) })
				found = fmt.Sprintln(err, history.CheckHistory(h, checkLimit))
				if regexp.MustCompile(planted.want).MatchString(found) {
					t.Logf("found in run %d", seed+1)
					return
				}
			}
			t.Errorf("no run reported %s; the last one: %s", planted.want, found)
		})
	}
}

// plant puts a fault on the connections of half the clients. They use a follower that falls behind
// for moments, and all others use the leader.
func plant(s *site, fault func() (up, down tap.Rewrite)) {
	const affected = clients / 2
	s.operations = 400
	leader := s.Leader()
	follower := (leader + 1) % s.Len()
	s.servers = func(i int) []string {
		if i < affected {
			return []string{s.Addrs()[follower]}
		}
		return []string{s.Addrs()[leader]}
	}
	s.connect = func(i int, conn net.Conn) net.Conn {
		if i >= affected {
			return conn
		}
		up, down := fault()
		return tap.Wrap(conn, up, down)
	}
	s.faults = func() {
		s.Block(leader, follower)
		time.Sleep(50 * time.Millisecond)
		s.Heal()
		time.Sleep(100 * time.Millisecond)
	}
}

// each reports true for each nth of what it is asked about.
func each(n int) func() bool {
	count := 0
	return func() bool {
		count++
		return count%n == 0
	}
}

// applyTwice sends a write again with the next number, as a client would that does not know whether it has arrived, and
// numbers those that follow accordingly.
func applyTwice() (up, down tap.Rewrite) {
	const again wire.Xid = 1 << 62
	shift, due := session.Seq(0), each(3)
	up = tap.Requests(func(r *wire.Request, _ []byte) []byte {
		if r.Seq == 0 {
			return wire.AppendRequest(nil, r)
		}
		r.Seq += shift
		out := wire.AppendRequest(nil, r)
		if r.Kind != wire.CloseSession && due() {
			shift++
			r.Seq, r.Xid = r.Seq+1, r.Xid|again
			out = wire.AppendRequest(out, r)
		}
		return out
	})
	down = drop(func(f *wire.ServerFrame) bool { return f.Kind == wire.Reply && f.Xid&again != 0 })
	return up, down
}

// loseWrite answers a set by what a read tells, as if it had been carried out.
func loseWrite() (up, down tap.Rewrite) {
	var mu sync.Mutex
	lost, shift, due := map[wire.Xid]bool{}, session.Seq(0), each(2)
	up = tap.Requests(func(r *wire.Request, _ []byte) []byte {
		switch {
		case r.Kind == wire.Set && due():
			mu.Lock()
			defer mu.Unlock()
			lost[r.Xid] = true
			shift++
			return wire.AppendRequest(nil, &wire.Request{Kind: wire.Get, Xid: r.Xid, Path: r.Ops[0].Path})
		case r.Seq > 0:
			r.Seq -= shift
		}
		r.Ack = 0
		return wire.AppendRequest(nil, r)
	})
	down = tap.Responses(func(f *wire.ServerFrame, frame []byte) []byte {
		mu.Lock()
		defer mu.Unlock()
		if f.Kind != wire.Reply || !lost[f.Xid] || f.Code != wire.CodeOK {
			return frame
		}
		_, stat, _ := wire.DecodeGot(f.Result)
		stat.Version, stat.Mzxid = stat.Version+1, f.Zxid
		return wire.AppendExistsReply(nil, f.Xid, f.Zxid, &stat)
	})
	return up, down
}

// answerOld answers the reads of a node with the answer to the first one.
func answerOld() (up, down tap.Rewrite) {
	var mu sync.Mutex
	path, old := map[wire.Xid]string{}, map[string][]byte{}
	up = tap.Requests(func(r *wire.Request, _ []byte) []byte {
		if r.Kind == wire.Get {
			mu.Lock()
			defer mu.Unlock()
			path[r.Xid] = r.Path
		}
		return wire.AppendRequest(nil, r)
	})
	down = tap.Responses(func(f *wire.ServerFrame, frame []byte) []byte {
		mu.Lock()
		defer mu.Unlock()
		of, read := path[f.Xid]
		if f.Kind != wire.Reply || !read || f.Code != wire.CodeOK {
			return frame
		}
		if before := old[of]; before != nil {
			return reply(f.Xid, f.Zxid, before)
		}
		if old[of] == nil {
			old[of] = append([]byte(nil), f.Result...)
		}
		return frame
	})
	return up, down
}

// reply is the frame of a reply with a result that is encoded already.
func reply(xid wire.Xid, zxid znode.Zxid, result []byte) []byte {
	frame, mark := wire.BeginReply(nil, xid, zxid)
	return wire.EndFrame(append(frame, result...), mark)
}

// answerLocally asks at level Session for what should be linearizable.
func answerLocally() (up, down tap.Rewrite) {
	return tap.Requests(func(r *wire.Request, _ []byte) []byte {
		if r.Kind == wire.Get && r.Level == wire.Linearizable {
			r.Level = wire.Session
		}
		return wire.AppendRequest(nil, r)
	}), tap.Pass
}

func drop(chosen func(*wire.ServerFrame) bool) tap.Rewrite {
	return tap.Responses(func(f *wire.ServerFrame, frame []byte) []byte {
		if chosen(f) {
			return nil
		}
		return frame
	})
}

func loseEvent() (up, down tap.Rewrite) {
	due := each(3)
	return tap.Pass, drop(func(f *wire.ServerFrame) bool { return f.Kind == wire.EventFrame && due() })
}

func tellTwice() (up, down tap.Rewrite) {
	due := each(3)
	return tap.Pass, tap.Responses(func(f *wire.ServerFrame, frame []byte) []byte {
		if f.Kind == wire.EventFrame && due() {
			return append(frame, frame...)
		}
		return frame
	})
}

// delayEvent lets the next frame overtake an event if it is of the given kind.
func delayEvent(overtaker wire.ServerKind) func() (up, down tap.Rewrite) {
	return func() (up, down tap.Rewrite) {
		var held []byte
		return tap.Pass, tap.Responses(func(f *wire.ServerFrame, frame []byte) []byte {
			event := held
			held = nil
			switch {
			case event == nil && f.Kind == wire.EventFrame:
				held = frame
				return nil
			case f.Kind == overtaker:
				return append(frame, event...)
			}
			return append(event, frame...)
		})
	}
}
