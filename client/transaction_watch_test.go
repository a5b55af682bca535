package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// grouped is a transaction watch whose groups a test writes as lines: "2 Created /a, Created /a/1".
type grouped struct {
	*TransactionWatch
	start Zxid
}

func group(t *testing.T, s *service, c *Client, path string) grouped {
	t.Helper()
	w, err := c.WatchTransactions(t.Context(), path, Recursive())
	if err != nil {
		t.Fatal(err)
	}
	return grouped{w, s.newest()}
}

// tells demands that the next calls of Next return these transactions.
func (g grouped) tells(t *testing.T, want ...string) {
	t.Helper()
	for _, line := range want {
		events, err := g.Next(t.Context())
		if err != nil {
			t.Fatalf("%v, want %q", err, line)
		}
		parts := make([]string, len(events))
		for i, e := range events {
			parts[i] = fmt.Sprint(e.Type, " ", e.Path)
			if e.Zxid != events[0].Zxid {
				t.Errorf("events of %v and %v in one group", events[0].Zxid, e.Zxid)
			}
		}
		if got := fmt.Sprint(uint64(events[0].Zxid-g.start), " ", strings.Join(parts, ", ")); got != line {
			t.Errorf("got %q, want %q", got, line)
		}
	}
}

// However many events are waiting, and wherever the connection breaks, each transaction comes whole.
func TestTransactionWatchReturnsWholeTransactions(t *testing.T) {
	for broken := range 8 {
		inBubble(t, func(t *testing.T, s *service, c *Client) {
			w := group(t, s, c, "/")
			s.script(func() { s.onFrame = cutBefore(broken) })
			s.set("/a", "")
			s.transact(create("/a/1"), create("/b"), create("/a/2"))
			w.tells(t, "1 Created /a")
			s.set("/a", "set")
			w.tells(t, "2 Created /a/1, Created /b, Created /a/2", "3 DataChanged /a")
			s.transact(create("/c"), create("/d"))
			w.tells(t, "4 Created /c, Created /d")
		})
	}
}

// If the rest of a transaction is lost, so is its beginning: the gap stands for all of it.
func TestTransactionWatchReturnsNoPartBeforeAGap(t *testing.T) {
	inBubble(t, func(t *testing.T, s *service, c *Client) {
		w := group(t, s, c, "/")
		s.set("/a", "")
		synctest.Wait()
		s.script(func() {
			s.onFrame = cutBefore(3)
			s.onHello = func(string, *wire.Hello) answer {
				s.horizon = s.zxid
				return proceed
			}
		})
		s.transact(create("/b"), create("/c"), create("/d"))
		synctest.Wait()
		if n := len(w.watch.C()); n != 4 {
			t.Fatalf("%d events have come, want those of /a, /b, /c and the gap", n)
		}
		w.tells(t, "1 Created /a", "2 Gap /")
		s.set("/f", "")
		w.tells(t, "3 Created /f")
	})
}

func TestTransactionWatchLosesNothingWhenAContextEnds(t *testing.T) {
	inBubble(t, func(t *testing.T, s *service, c *Client) {
		w := group(t, s, c, "/")
		ctx, cancel := context.WithCancel(t.Context())
		s.script(func() {
			s.onRequest = func(*peer, *wire.Request) answer {
				s.onRequest = nil
				cancel() // Next has taken the events, and asks whether there are more
				return ignore
			}
		})
		s.transact(create("/a"), create("/b"))
		synctest.Wait()
		for range 2 {
			var wait *WaitError
			if events, err := w.Next(ctx); !errors.As(err, &wait) || !errors.Is(err, context.Canceled) {
				t.Fatalf("got %v, %v", events, err)
			}
		}
		w.tells(t, "1 Created /a, Created /b")
		if events, err := w.Next(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("nothing has happened: got %v, %v", events, err)
		}
	})
}

func TestTransactionWatchEndsAfterTheLastTransaction(t *testing.T) {
	inBubble(t, func(t *testing.T, s *service, c *Client) {
		expired, closed := group(t, s, c, "/"), group(t, s, c, "/")
		s.transact(create("/a"), create("/b"))
		if err := c.Sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		closed.Close()
		s.expire(session.ID(c.Session().ID))
		s.cut()
		synctest.Wait()
		for w, reason := range map[grouped]error{expired: ErrSessionExpired, closed: ErrClosed} {
			w.tells(t, "1 Created /a, Created /b")
			for range 2 {
				if events, err := w.Next(t.Context()); !errors.Is(err, reason) {
					t.Errorf("got %v, %v; want %v", events, err, reason)
				}
			}
		}
	})
}
