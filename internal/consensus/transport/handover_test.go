package transport

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus/addressbook"
)

// taking starts a server that takes entries, and hands it one of server 2. It returns the entries that the log gets.
func taking(t *testing.T, change ...func(*Config)) (to *Transport, taken chan string) {
	taken = make(chan string, 10)
	to, addr := confirming(t, 1, append(change, func(c *Config) {
		c.TakeEntry = func(from uint64, entry []byte) bool {
			taken <- string(entry)
			return from == 2 && string(entry) != "of another server"
		}
	})...)
	tr, _ := bareTransport(t, listen(t), nil, 2, nil, nil)
	sender := tr.NewEntrySender(t.Context())
	if sender.Send(1, 5, addr, []byte("too early"), time.Minute) {
		t.Error("sent before there was a connection")
	}
	waitFor(t, "a connection for entries", func() bool { return sender.Send(1, 5, addr, []byte("entry"), time.Minute) })
	sender.Send(1, 5, addr, []byte("of another server"), time.Minute)
	return to, taken
}

func TestAnEntryIsHandedOver(t *testing.T) {
	to, taken := taking(t)
	if got := <-taken; got != "entry" {
		t.Errorf("the log got %q", got)
	}
	if got := <-taken; got != "of another server" {
		t.Errorf("the log got %q", got)
	}
	waitFor(t, "the end of the connection", func() bool { return to.framesRefused.Get() == 1 })
}

// Whoever may send no Raft messages hands over nothing either.
func TestEntriesAreTakenOnlyFromMembers(t *testing.T) {
	for name, change := range map[string]func(*Config, *atomic.Bool){
		"of a server that was removed": func(c *Config, asked *atomic.Bool) {
			c.Refuse = func(uint64, bool) error { asked.Store(true); return errors.New("removed") }
		},
		"before the members are known": func(c *Config, asked *atomic.Bool) {
			c.Refuse = func(uint64, bool) error { asked.Store(true); return ErrUndecided }
		},
		"of a release that does not know the feature level": func(c *Config, asked *atomic.Bool) {
			c.Admit = func(uint64, uint64) error { asked.Store(true); return errors.New("too old") }
		},
		"of a server at an address that was given up": func(c *Config, asked *atomic.Bool) {
			addrs := twoMembers(t)
			c.Book = addressbook.New(map[uint64]addressbook.Entry{2: {Name: addrs[1], Addr: addrs[2], Moves: 1}}, nil)
			c.Refuse = func(uint64, bool) error { asked.Store(true); return nil }
		},
	} {
		t.Run(name, func(t *testing.T) {
			var asked atomic.Bool
			to, taken := taking(t, func(c *Config) { change(c, &asked) })
			waitFor(t, "the decision", asked.Load)
			to.Close() // waits for the connection
			if len(taken) > 0 {
				t.Errorf("the log got %q", <-taken)
			}
		})
	}
}

func TestAConnectionThatLosesEntriesIsMadeAgain(t *testing.T) {
	_, addr := confirming(t, 1)
	tr, _ := bareTransport(t, listen(t), nil, 2, nil, nil)
	sender := tr.NewEntrySender(t.Context())
	send := func() bool { return sender.Send(1, 5, addr, []byte("entry"), time.Minute) }
	waitFor(t, "a connection", send)
	sender.Lost(1)
	if send() {
		t.Error("sent on the connection that has lost an entry")
	}
	waitFor(t, "another connection", send)
}

// A leader of a new term may be a server that was started again. The first entry on the old connection would be lost.
func TestEachTermHasItsOwnConnection(t *testing.T) {
	_, addr := confirming(t, 1)
	tr, _ := bareTransport(t, listen(t), nil, 2, nil, nil)
	sender := tr.NewEntrySender(t.Context())
	send := func(term uint64) bool { return sender.Send(1, term, addr, []byte("entry"), time.Minute) }
	waitFor(t, "a connection", func() bool { return send(5) })
	if !send(5) || send(6) {
		t.Error("the connection does not belong to its term")
	}
	waitFor(t, "another connection", func() bool { return send(6) })
}

func TestSendPipelinedAbortsBlockedWrite(t *testing.T) {
	blocked, release := make(chan struct{}), make(chan struct{})
	defer close(release)
	_, addr := confirming(t, 1, func(c *Config) {
		c.TakePipelined = func(uint64, []byte) bool {
			close(blocked)
			<-release
			return false
		}
	})
	tr, _ := bareTransport(t, listen(t), nil, 2, nil, nil)
	sender := tr.NewEntrySender(t.Context())
	waitFor(t, "a connection", func() bool { return sender.SendPipelined(1, 5, addr, []byte("entry"), nil) })
	<-blocked
	link := sender.links.peers[1].link // only the abort can end the write
	link.stall = time.Hour
	resetUserTimeout(link.conn, time.Hour)
	large := make([]byte, 2*entryBytesMax)
	waitFor(t, "an aborted write", func() bool { return !sender.SendPipelined(1, 5, addr, large, blocked) })
}
