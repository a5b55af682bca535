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

// watches holds the session's persistent watches and its one-shot watches that have not fired.
// Nothing reads them while a command runs. Pending events are printed before the command's result,
// because the servers send an event before any response that reflects the change. Between commands,
// relayEvents prints events as they arrive.
type watches struct {
	list     []watch
	silent   bool      // events are not printed, after "printwatches off"
	deadline time.Time // when a single command with -w stops waiting; zero means never
}

// A watch is an event source, with the kind and path by which removewatches finds it.
type watch struct {
	eventSource
	kind   watchKind
	path   string
	values bool           // its events have data
	out    *render.Output // output of the command that set it
}

// eventSource is what one-shot and persistent watches have in common.
type eventSource interface {
	C() <-chan client.Event
	Err() error
	Close()
}

// watchKind is the scope and lifetime of a watch.
type watchKind uint8

const (
	dataWatch       watchKind = iota // one-shot: the node itself
	childWatch                       // one-shot: its children
	persistentWatch                  // the node and its children
	recursiveWatch                   // the whole subtree
)

func (w watch) persistent() bool { return w.kind >= persistentWatch }

// watchEvent is an event of a watch, or its end.
type watchEvent struct {
	watch watch
	event client.Event
	ended bool
}

// checkRoom returns an error if the watch limit has been reached.
func (w *watches) checkRoom() error {
	if len(w.list) >= watchesMax {
		return fmt.Errorf("watch limit (%d) reached; remove some with removewatches, or all with connect", len(w.list))
	}
	return nil
}

// keepWatch records the watch that a read has set. It ignores nil.
func (c *call) keepWatch(w *client.Watch, kind watchKind) {
	if w != nil {
		c.shell.watches.list = append(c.shell.watches.list, watch{eventSource: w, kind: kind, path: c.Args[0], out: c.out})
	}
}

// printEvents prints the pending events.
func (s *shell) printEvents() { s.print(s.readEvents(nil)) }

// readEvents appends all pending events to read, and removes the watches that have ended.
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

// read appends the events buffered in w's channel to *read, and reports whether w has ended.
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

// readBurst reads the events that did not fit in a persistent watch's channel, and reports whether
// the watch has ended. It reads until the watch's zxid catches up with the server's, which is the
// only sign that no more events are pending. It polls for that, because the watch's zxid advances
// shortly after an event is delivered.
func (s *shell) readBurst(w watch, p *client.PersistentWatch, read *[]watchEvent) bool {
	poll := time.NewTicker(burstPoll)
	defer poll.Stop()
	giveUp := time.After(burstMax)
	for newest := s.newestZxid(); p.Zxid() < newest; {
		select {
		case e, ok := <-w.C():
			*read = append(*read, watchEvent{w, e, !ok})
			if !ok {
				return true
			}
		case <-poll.C:
		case <-giveUp:
			return false // the rest is printed later
		}
	}
	return w.read(read)
}

// newestZxid returns the latest transaction that the server has applied, or 0 if the server does
// not respond quickly. Events from later transactions need not be printed yet.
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

// relayEvents prints watch events and session state changes as they arrive, until stop is closed.
// above wraps each print, so that it does not disturb the prompt.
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

// awaitWatches prints events until every watch has fired or ctx is done. It is used by a single
// command with -w.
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

// position returns e's sort key: its zxid, or the maximum for the end of a watch.
func (e *watchEvent) position() client.Zxid {
	if e.ended {
		return ^client.Zxid(0)
	}
	return e.event.Zxid
}

// reportState prints the session's state if it has changed since the last call, and returns a
// channel that is closed at the next change. It does nothing and returns nil unless the shell is
// interactive and has a session.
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
		// Ignore a flush error. If the terminal is gone, reading the next line reports it.
		_ = s.out.Flush()
	})
	return changed
}
