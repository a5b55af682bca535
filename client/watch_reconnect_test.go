package client

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestWatchesComeBackAfterAReconnect(t *testing.T) {
	inBubble(t, func(t *testing.T, s *service, c *Client) {
		for _, path := range []string{"/same", "/set", "/gone", "/kids", "/kids/k", "/quiet"} {
			s.set(path, "")
		}
		same, set, gone := watchData(t, c, "/same"), watchData(t, c, "/set"), watchData(t, c, "/gone")
		born, unborn := watchData(t, c, "/born"), watchData(t, c, "/unborn")
		kids, quiet := watchChildren(t, c, "/kids"), watchChildren(t, c, "/quiet")
		closed := watchData(t, c, "/kids")
		var seen Zxid
		s.script(func() { seen = s.zxid })

		s.script(func() { s.onDial = func(string) error { return errRefused } })
		s.cut()
		closed.Close()
		s.set("/set", "1")
		s.remove("/gone")
		s.set("/born", "")
		s.set("/kids/l", "")
		from := 0
		s.script(func() { s.onDial, from = nil, len(s.requests) })
		got := make(chan error)
		go func() { _, err := c.Get(t.Context(), "/same"); got <- err }()
		fired(t, set, EventDataChanged)
		fired(t, gone, EventDeleted)
		fired(t, born, EventCreated)
		fired(t, kids, EventChildrenChanged)
		if err := <-got; err != nil {
			t.Error(err)
		}
		for _, w := range []*Watch{same, unborn, quiet} {
			standing(t, w)
		}
		if r := s.requests[from]; r.Kind != wire.SetWatches || r.Since != seen || len(r.DataPaths) != 3 || len(r.ExistPaths) != 2 || len(r.ChildPaths) != 2 {
			t.Errorf("the first request is %+v, the client had seen %v", r, seen)
		}

		s.set("/same", "1")
		s.set("/unborn", "")
		s.set("/quiet/x", "")
		fired(t, same, EventDataChanged)
		fired(t, unborn, EventCreated)
		fired(t, quiet, EventChildrenChanged)
	})
}

// A connection that breaks while watches are being set again must not make the client forget since when it has not watched.
func TestBrokenReregistrationLosesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T, s *service, c *Client) {
		s.set("/a", "")
		w := watchData(t, c, "/a")
		s.script(func() { s.onDial = func(string) error { return errRefused } })
		s.cut()
		s.set("/a", "changed while nobody watched")
		broken := 0
		s.script(func() {
			s.onDial = nil
			s.onRequest = func(_ *peer, r *wire.Request) answer {
				if r.Kind == wire.SetWatches && broken < 3 {
					broken++
					return hangUp
				}
				return proceed
			}
		})
		fired(t, w, EventDataChanged)
	})
}

// The same when a part was set again, with replies and an event, before the connection broke.
func TestHalfAReregistrationLosesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T, s *service, c *Client) {
		const n = wire.WatchPathsPerFrameMax + 10
		s.set("/0000", "")
		s.set("/9999", "")
		first, last := watchData(t, c, "/0000"), watchData(t, c, "/9999")
		for i := 1; i < n; i++ {
			watchData(t, c, fmt.Sprintf("/%04d", i))
		}
		s.script(func() { s.onDial = func(string) error { return errRefused } })
		s.cut()
		s.set("/0000", "changed while nobody watched")
		s.set("/9999", "changed while nobody watched")
		chunks := 0
		s.script(func() {
			s.onDial = nil
			s.onRequest = func(_ *peer, r *wire.Request) answer {
				if r.Kind != wire.SetWatches {
					return proceed
				}
				chunks++
				if chunks == 2 || chunks == 4 {
					return hangUp
				}
				return proceed
			}
		})
		fired(t, first, EventDataChanged)
		fired(t, last, EventDataChanged)
	})
}

func TestManyWatchesAreSetAgainInChunks(t *testing.T) {
	inBubble(t, func(t *testing.T, s *service, c *Client) {
		const n = 10_000
		list := make([]*Watch, n)
		for i := range list {
			list[i] = watchData(t, c, fmt.Sprintf("/%05d", i))
		}
		from := 0
		s.script(func() { from = len(s.requests) })
		s.cut()
		if err := c.Sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		chunks, paths := 0, 0
		for _, r := range s.requests[from:] {
			if r.Kind == wire.SetWatches {
				chunks++
				paths += len(r.ExistPaths)
				if r.Since != s.requests[from].Since {
					t.Errorf("chunks from %v and %v", r.Since, s.requests[from].Since)
				}
			}
		}
		if chunks < 3 || paths != n {
			t.Errorf("%d paths in %d requests", paths, chunks)
		}
		s.set("/09999", "")
		fired(t, list[n-1], EventCreated)
	})
}

func TestWatchThatCannotBeSetAgainEndsWithTheReason(t *testing.T) {
	inBubble(t, func(t *testing.T, s *service, c *Client) {
		w := watchData(t, c, "/a")
		s.script(func() {
			s.onRequest = func(p *peer, r *wire.Request) answer {
				if r.Kind != wire.SetWatches {
					return proceed
				}
				p.out <- wire.AppendFailureReply(nil, r.Xid, wire.CodeTooMany, s.zxid, &znode.Error{Detail: "no room"})
				return ignore
			}
		})
		s.cut()
		if _, ok := <-w.C(); ok || !errors.Is(w.Err(), ErrTooMany) || w.Err().Error() != "too many: /a (no room)" {
			t.Errorf("got %v", w.Err())
		}
		if _, err := c.Get(t.Context(), "/"); err != nil || watched(c).once != 0 {
			t.Errorf("%v, %d watches are remembered", err, watched(c).once)
		}
	})
}

// Whatever breaks, a watch that was returned is followed by an event when its node changes.
func TestRandomFaultsSwallowNoEvent(t *testing.T) {
	testkit.SkipSlow(t)
	for seed := range uint64(12) {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 2))
			s := newService("one:1", "two:1")
			c := connect(t, s)
			faults := 100
			s.script(func() {
				s.onRequest = func(_ *peer, r *wire.Request) answer {
					if faults == 0 || rng.IntN(4) != 0 {
						return proceed
					}
					faults--
					return []answer{hangUp, loseReply}[rng.IntN(2)]
				}
			})
			const paths = 6
			done := make(chan int)
			for i := range paths {
				go func() {
					path, seen := fmt.Sprintf("/%d", i), 0
					defer func() { done <- seen }()
					for range 30 {
						var w *Watch
						stat, there, err := c.Exists(t.Context(), path, WithWatch(&w))
						if err != nil {
							t.Errorf("seed %d: %v", seed, err)
							return
						}
						s.script(func() {}) // nobody else is changing it now
						if there {
							s.set(path, "")
						} else {
							s.set(path, "first")
						}
						event, ok := <-w.C()
						if !ok || event.Zxid <= stat.Mzxid {
							t.Errorf("seed %d: %s: %v %v %v", seed, path, event, ok, w.Err())
							return
						}
						seen++
					}
				}()
			}
			for range paths {
				if n := <-done; n != 30 {
					t.Errorf("seed %d: %d events", seed, n)
				}
			}
		})
	}
}

func TestWatchLivesOnWhileASessionIsSuspended(t *testing.T) {
	inBubble(t, func(t *testing.T, s *service, c *Client) {
		w := watchData(t, c, "/a")
		s.script(func() { s.onDial = func(string) error { return errRefused } })
		s.cut()
		pass(time.Minute)
		standing(t, w)
		if state, _ := c.State(); state != Suspended {
			t.Errorf("the session is %v", state)
		}
		s.script(func() { s.onDial = nil })
		s.set("/a", "")
		fired(t, w, EventCreated)

	})
}
