package main

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

// watches are the watches of the shell's session: one-shot ones that have not fired, and persistent ones. While a command runs nobody
// reads from them. Its answer is printed after the events, because the servers send an event before any answer that shows the change.
// Between commands relayEvents prints events as they come.
type watches struct {
	list     []watch
	silent   bool      // printwatches off
	deadline time.Time // of a single command with -w; zero: none
}

// watch is a watch with what removewatches knows it by.
type watch struct {
	eventSource
	kind   watchKind
	path   string
	values bool           // its events have data
	out    *render.Output // of the command that has set it
}

// eventSource is what one-shot and persistent watches have in common.
type eventSource interface {
	C() <-chan client.Event
	Err() error
	Close()
}

// watchKind is what a watch looks at.
type watchKind uint8

const (
	dataWatch       watchKind = iota // one-shot: the node itself
	childWatch                       // one-shot: its children
	persistentWatch                  // the node and its children
	recursiveWatch                   // the node and all below
)

func (w watch) persistent() bool { return w.kind >= persistentWatch }

// watchEvent is an event of a watch, or its end.
type watchEvent struct {
	watch watch
	event client.Event
	ended bool
}

// checkRoom returns an error if no other watch may be set.
func (w *watches) checkRoom() error {
	if len(w.list) >= watchesMax {
		return fmt.Errorf("watch limit (%d) reached; remove some with removewatches, or all with connect", len(w.list))
	}
	return nil
}

// keepWatch keeps the watch that a read has set; nil is none.
func (c *call) keepWatch(w *client.Watch, kind watchKind) {
	if w != nil {
		c.shell.watches.list = append(c.shell.watches.list, watch{eventSource: w, kind: kind, path: c.Args[0], out: c.out})
	}
}

// printEvents prints the events that have come.
func (s *shell) printEvents() { s.print(s.readEvents(nil)) }

// readEvents adds all events that have come to those already read, and forgets the watches that have ended.
func (s *shell) readEvents(read []watchEvent) []watchEvent {
	s.watches.list = slices.DeleteFunc(s.watches.list, func(w watch) bool {
		p, persistent := w.eventSource.(*client.PersistentWatch)
		full := persistent && len(w.C()) == cap(w.C())
		ended := w.read(&read)
		if full && !ended {
			ended = s.readBurst(w, p, &read)
		}
		return ended
	})
	return read
}

// read reads what is in the channel, and reports whether the watch has ended.
func (w watch) read(read *[]watchEvent) bool {
	for {
		select {
		case e, ok := <-w.C():
			*read = append(*read, watchEvent{w, e, !ok})
			if !ok || !w.persistent() {
				return true
			}
		default:
			return false
		}
	}
}

// readBurst reads the events that did not fit into the channel of a persistent watch, and reports whether the watch has ended. The last
// of them is recognised by the watch's zxid only, which is updated a little later: so it is polled.
func (s *shell) readBurst(w watch, p *client.PersistentWatch, read *[]watchEvent) bool {
	poll := time.NewTicker(burstPoll)
	defer poll.Stop()
	giveUp := time.After(burstMax)
	for newest := s.newestZxid(); p.Zxid() < newest; {
		select {
		case e, ok := <-w.C():
			if *read = append(*read, watchEvent{w, e, !ok}); !ok {
				return true
			}
		case <-poll.C:
		case <-giveUp:
			return false // the rest is printed later
		}
	}
	return w.read(read)
}

// newestZxid returns the newest transaction that the server has applied, 0 if it does not answer quickly. Events of later transactions
// need not be printed yet.
func (s *shell) newestZxid() (z client.Zxid) {
	if s.client == nil {
		return 0
	}
	ctx, cancel := context.WithTimeout(context.Background(), newestZxidMax)
	defer cancel()
	if err := s.client.Ping(ctx, client.AtLevel(client.Session), client.WithZxid(&z)); err != nil {
		return 0
	}
	return z
}

// relayEvents prints events and changes of the session as they come, until stop is closed. above does the printing.
func (s *shell) relayEvents(stop <-chan struct{}, above func(print func())) {
	for {
		cases := []reflect.SelectCase{
			{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(stop)},
			{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(s.reportState(above))},
		}
		first := len(cases) // the index of the first watch
		for _, w := range s.watches.list {
			cases = append(cases, reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(w.C())})
		}
		i, value, ok := reflect.Select(cases)
		switch {
		case i == 0:
			return
		case i >= first:
			w := s.watches.list[i-first]
			event, _ := value.Interface().(client.Event)
			if !w.persistent() || !ok {
				s.watches.list = slices.Delete(s.watches.list, i-first, i-first+1)
			}
			read := s.readEvents([]watchEvent{{w, event, !ok}})
			if !s.watches.silent {
				above(func() { s.print(read) })
			}
		}
	}
}

// awaitWatches prints events until every watch has fired or ctx ends. A single command with -w does that.
func (s *shell) awaitWatches(ctx context.Context) error {
	var timeout <-chan time.Time
	if !s.watches.deadline.IsZero() {
		timeout = time.After(time.Until(s.watches.deadline))
	}
	for len(s.watches.list) > 0 {
		w := s.watches.list[0]
		select {
		case e, ok := <-w.C():
			s.watches.list = s.watches.list[1:]
			if !ok {
				return w.Err()
			}
			s.print([]watchEvent{{w, e, false}})
		case <-timeout:
			return &waitTimeoutError{w.path, "the watch has not fired", exitFailed}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// print prints events in the order of their transactions, then which watches have ended and why.
func (s *shell) print(events []watchEvent) {
	if s.watches.silent {
		return
	}
	slices.SortStableFunc(events, func(a, b watchEvent) int { return cmp.Compare(a.position(), b.position()) })
	for _, e := range events {
		r := newEventRecord(e.event, e.watch.values)
		if e.ended {
			r = newWatchEndRecord(e.watch)
		}
		if err := e.watch.out.Print(r); err != nil {
			e.watch.out.Note("%v", err)
		}
	}
}

// position orders events by their transactions, and ends after all events.
func (e *watchEvent) position() client.Zxid {
	if e.ended {
		return ^client.Zxid(0)
	}
	return e.event.Zxid
}

// reportState prints, in the interactive shell, the state of the session if it has changed since the last call. It returns a channel that
// is closed at the next change.
func (s *shell) reportState(above func(print func())) <-chan struct{} {
	if s.mode != interactive || s.client == nil {
		return nil
	}
	state, changed := s.client.State()
	if state == s.reported {
		return changed
	}
	s.reported = state
	above(func() {
		switch state {
		case client.Suspended:
			s.out.PrintSentence("session suspended: the connection to %s is lost, looking for a server", s.server())
		case client.Connected:
			s.out.PrintSentence("session connected to %s", s.server())
		case client.Expired:
			s.out.PrintSentence("session expired: its ephemeral nodes and watches are gone; connect opens a new one")
		}
		_ = s.out.Flush() // if the terminal is gone, reading the next line returns the error
	})
	return changed
}
