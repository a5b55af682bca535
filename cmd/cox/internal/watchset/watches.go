package watchset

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

const (
	// watchesMax limits the number of watches, because selecting over them takes linear time.
	watchesMax = 10_000

	// newestZxidMax is the timeout for asking the server for its latest zxid, which cox does when a
	// watch's channel is full.
	newestZxidMax = 300 * time.Millisecond

	// burstPoll is how often cox checks whether a burst of watch events has ended, and burstMax is
	// the longest it waits for that. The client delivers a few hundred thousand events per second,
	// and buffers at most a few thousand.
	burstPoll = time.Millisecond
	burstMax  = time.Second
)

// Set holds the session's persistent watches and its one-shot watches that have not fired.
// Nothing reads them while a command runs. Pending events are printed before the command's result,
// because the servers send an event before any response that reflects the change. Between commands,
// Relay prints events as they arrive.
type Set struct {
	client   *client.Client // the session's client; nil if there is none
	list     []Watch
	Silent   bool      // events are not printed, after "printwatches off"
	Deadline time.Time // when a single command with -w stops waiting; zero means never
}

// A Watch is an event source, with the kind and path by which removewatches finds it.
type Watch struct {
	eventSource
	Kind   Kind
	Path   string
	Values bool           // its events have data
	Out    *render.Output // output of the command that set it
}

// eventSource is what one-shot and persistent watches have in common.
type eventSource interface {
	C() <-chan client.Event
	Err() error
	Close()
}

// Kind is the scope and lifetime of a watch.
type Kind uint8

const (
	Data       Kind = iota // one-shot: the node itself
	Children               // one-shot: its children
	Persistent             // the node and its children
	Recursive              // the whole subtree
)

func (w Watch) persistent() bool { return w.Kind >= Persistent }

// watchEvent is an event of a watch, or its end.
type watchEvent struct {
	watch Watch
	event client.Event
	ended bool
}

// CheckRoom returns an error if the watch limit has been reached.
func (s *Set) CheckRoom() error {
	if len(s.list) >= watchesMax {
		return fmt.Errorf("watch limit (%d) reached; remove some with removewatches, or all with connect", len(s.list))
	}
	return nil
}

// Reset forgets all watches, because the session has changed to that of cl, which may be nil.
func (s *Set) Reset(cl *client.Client) { s.client, s.list = cl, nil }

// Keep records the one-shot watch that a read of path has set, with the output for its event. It
// ignores nil.
func (s *Set) Keep(w *client.Watch, kind Kind, path string, out *render.Output) {
	if w != nil {
		s.list = append(s.list, Watch{eventSource: w, Kind: kind, Path: path, Out: out})
	}
}

// AddPersistent sets the persistent watch that w describes, in place of any other at its path. With
// resume, it continues where that one stopped, so that no event is lost.
func (s *Set) AddPersistent(ctx context.Context, w Watch, resume bool, options []client.WatchOption) (err error) {
	// Print pending events first, because the new watch may replace the one that holds them.
	s.Flush()
	earlier := slices.IndexFunc(s.list, func(old Watch) bool { return old.persistent() && old.Path == w.Path })
	if earlier < 0 {
		if err := s.CheckRoom(); err != nil {
			return err
		}
	} else if old, ok := s.list[earlier].eventSource.(*client.PersistentWatch); ok && resume {
		options = append(options, client.Since(old.Zxid()))
	}
	if w.eventSource, err = s.client.AddWatch(ctx, w.Path, options...); err != nil {
		return err
	}
	if earlier < 0 {
		s.list = append(s.list, w)
		return nil
	}
	s.list[earlier].Close()
	s.list[earlier] = w
	return nil
}

// Remove prints the pending events, closes the watches at path, and returns their number. If kinds
// are given, it closes only those.
func (s *Set) Remove(path string, kinds ...Kind) (removed int) {
	s.Flush()
	s.list = slices.DeleteFunc(s.list, func(w Watch) bool {
		if w.Path != path || len(kinds) > 0 && !slices.Contains(kinds, w.Kind) {
			return false
		}
		w.Close()
		removed++
		return true
	})
	return removed
}

// Flush prints the pending events.
func (s *Set) Flush() { s.print(s.readEvents(nil)) }

// readEvents appends all pending events to read, and removes the watches that have ended.
func (s *Set) readEvents(read []watchEvent) []watchEvent {
	s.list = slices.DeleteFunc(s.list, func(w Watch) bool {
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
func (w Watch) read(read *[]watchEvent) bool {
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
func (s *Set) readBurst(w Watch, p *client.PersistentWatch, read *[]watchEvent) bool {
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
func (s *Set) newestZxid() (z client.Zxid) {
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

// Relay prints watch events and session state changes as they arrive, until stop is closed.
// above wraps each print, so that it does not disturb the prompt. reportState prints the session's
// state if it has changed, and returns a channel that is closed at the next change.
func (s *Set) Relay(stop <-chan struct{}, above func(print func()), reportState func() <-chan struct{}) {
	for {
		cases := []reflect.SelectCase{
			{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(stop)},
			{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(reportState())},
		}
		first := len(cases) // the index of the first watch
		for _, w := range s.list {
			cases = append(cases, reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(w.C())})
		}
		i, value, ok := reflect.Select(cases)
		switch {
		case i == 0:
			return
		case i >= first:
			w := s.list[i-first]
			event, _ := value.Interface().(client.Event)
			if !w.persistent() || !ok {
				s.list = slices.Delete(s.list, i-first, i-first+1)
			}
			read := s.readEvents([]watchEvent{{w, event, !ok}})
			if !s.Silent {
				above(func() { s.print(read) })
			}
		}
	}
}

// Await prints events until every watch has fired or ctx is done. It is used by a single
// command with -w. If the deadline passes, it returns the path of a watch that has not fired.
func (s *Set) Await(ctx context.Context) (pending string, _ error) {
	var timeout <-chan time.Time
	if !s.Deadline.IsZero() {
		timeout = time.After(time.Until(s.Deadline))
	}
	for len(s.list) > 0 {
		w := s.list[0]
		select {
		case e, ok := <-w.C():
			s.list = s.list[1:]
			if !ok {
				return "", w.Err()
			}
			s.print([]watchEvent{{w, e, false}})
		case <-timeout:
			return w.Path, nil
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
	return "", nil
}

// print prints events in the order of their transactions, then which watches have ended and why.
func (s *Set) print(events []watchEvent) {
	if s.Silent {
		return
	}
	slices.SortStableFunc(events, func(a, b watchEvent) int { return cmp.Compare(a.position(), b.position()) })
	for _, e := range events {
		r := NewEventRecord(e.event, e.watch.Values)
		if e.ended {
			r = newWatchEndRecord(e.watch)
		}
		if err := e.watch.Out.Print(r); err != nil {
			e.watch.Out.Note("%v", err)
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
