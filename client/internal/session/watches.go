package session

import (
	"cmp"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Watch is a one-shot watch. It is set by a read ([Call].Watch), and ends with its first event.
type Watch struct {
	User  any // opaque value for the caller
	Key   WatchKey
	Event wire.Event // the event that fired; Zxid is 0 if the watch ended without one
	Err   error      // why the watch ended without an event; otherwise nil

	ended bool
}

// A WatchKey identifies a watch at the server, which treats all watches of one kind on one path as
// a single watch.
type WatchKey struct {
	Kind wire.WatchKind // 0 means no watch
	Path string
}

// watched holds the watches that share a key.
type watched struct {
	watches  []*Watch
	arming   int  // reads in flight that will set the watch
	atServer bool // the watch is set on the current connection
	absent   bool // the node was absent when the watch was set
}

// watches are the one-shot watches.
type watches struct {
	table map[WatchKey]*watched
	// complete is the zxid through which all events have arrived. It advances only while all
	// watches are set on the current connection.
	complete znode.Zxid
}

// Ended reports whether the watch has fired or has ended without an event.
func (w *Watch) Ended() bool { return w.ended }

// WatchRejected is the error of a watch that the service has rejected.
type WatchRejected struct{ Rejection }

// RemoveWatch ends a watch without an event, because of err.
func (s *Session) RemoveWatch(w *Watch, err error, now time.Time) {
	s.at(now)
	if w.ended {
		return
	}
	w.finish(&s.ready, err)
	if e := s.watches.table[w.Key]; e != nil {
		e.watches = slices.DeleteFunc(e.watches, func(other *Watch) bool { return other == w })
		s.release(w.Key)
	}
}

func (w *Watch) finish(r *Ready, err error) {
	w.ended, w.Err = true, err
	r.Watches = append(r.Watches, w)
}

// arming records that a read which will set the watch for key is in flight. Until it completes, no
// request to remove that watch is sent, because it would cancel the new watch.
func (t *watches) arming(key WatchKey) {
	e := t.table[key]
	if e == nil {
		e = &watched{}
		if t.table == nil {
			t.table = map[WatchKey]*watched{}
		}
		t.table[key] = e
	}
	e.arming++
}

// fire delivers an event to all matching watches, which ends them.
func (t *watches) fire(r *Ready, event *wire.Event) {
	if event.Type == wire.EventChildrenChanged {
		t.fireKey(r, WatchKey{wire.WatchChild, event.Path}, event)
		return
	}
	t.fireKey(r, WatchKey{wire.WatchData, event.Path}, event)
	if event.Type == wire.EventDeleted {
		t.fireKey(r, WatchKey{wire.WatchChild, event.Path}, event)
	}
}

func (t *watches) fireKey(r *Ready, key WatchKey, event *wire.Event) {
	e := t.table[key]
	if e == nil {
		return
	}
	for _, w := range e.watches {
		w.Event = *event
		w.finish(r, nil)
	}
	e.watches, e.atServer = nil, false
	if e.arming == 0 {
		delete(t.table, key)
	}
}

// endAll ends all watches because of err.
func (t *watches) endAll(r *Ready, err error) {
	for key, e := range t.table {
		for _, w := range e.watches {
			w.finish(r, err)
		}
		delete(t.table, key)
	}
}

// armed handles the reply to a read that requested a watch, and records the watch if the server has
// set it.
func (s *Session) armed(cl *Call, code wire.Code) {
	if cl.Arms.Kind == 0 {
		return
	}
	e := s.watches.table[cl.Arms]
	if absent := code == wire.CodeNoNode && cl.Kind == wire.Exists; code == wire.CodeOK || absent {
		e.atServer, e.absent = true, absent
		if cl.Watch != nil {
			e.watches = append(e.watches, cl.Watch)
		}
	}
	s.disarm(cl)
}

// disarm records that a read which requested a watch is no longer in flight.
func (s *Session) disarm(cl *Call) {
	if cl.Arms.Kind == 0 {
		return
	}
	s.watches.table[cl.Arms].arming--
	s.release(cl.Arms)
}

// release forgets key if it has no watches and no pending reads left, and then asks the server to
// remove its watch.
func (s *Session) release(key WatchKey) {
	e := s.watches.table[key]
	if len(e.watches) > 0 || e.arming > 0 {
		return
	}
	delete(s.watches.table, key)
	if e.atServer && s.link.up {
		s.launch(request(&wire.Request{Kind: wire.RemoveWatch, WatchKind: key.Kind, Path: key.Path}))
	}
}

// restoreWatches puts requests that restore all watches at the front of the queue, for a new
// connection. One-shot watches go first; the server fires those whose nodes changed after
// watches.complete. Persistent watches follow, each resuming from its own position.
func (s *Session) restoreWatches() {
	t := &s.watches
	keys := make([]WatchKey, 0, len(t.table))
	for key, e := range t.table {
		e.atServer = len(e.watches) > 0
		if e.atServer {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, func(a, b WatchKey) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Kind, b.Kind))
	})
	var chunks []*Call
	for len(keys) > 0 {
		n := chunkOf(len(keys), func(i int) int { return len(keys[i].Path) })
		chunks = append(chunks, t.restore(keys[:n:n]))
		keys = keys[n:]
	}
	s.link.restoring = len(chunks)
	s.queue.prepend(append(chunks, s.streams.restore()...))
}

// chunkOf returns how many of n watches fit in one request. size returns a path's length in bytes.
func chunkOf(n int, size func(i int) int) int {
	bytes := 0
	for i := range n {
		bytes += size(i)
		if i == wire.WatchPathsPerFrameMax || i > 0 && bytes > wire.WatchBytesPerFrameMax {
			return i
		}
	}
	return n
}

// restore returns a request that sets the watches of keys again.
func (t *watches) restore(keys []WatchKey) *Call {
	r := wire.Request{Kind: wire.SetWatches, Since: t.complete}
	for _, key := range keys {
		list := &r.DataPaths
		switch {
		case key.Kind == wire.WatchChild:
			list = &r.ChildPaths
		case t.table[key].absent:
			list = &r.ExistPaths
		}
		*list = append(*list, key.Path)
	}
	cl := request(&r)
	cl.restores = keys
	return cl
}

// watchesRestored handles the reply to a request that restores watches. A rejection ends the
// watches so that events are never lost silently.
func (s *Session) watchesRestored(cl *Call, f *wire.ServerFrame) {
	s.link.restoring--
	if f.Code == wire.CodeOK {
		return
	}
	for _, key := range cl.restores {
		e := s.watches.table[key]
		if e == nil {
			continue
		}
		for _, w := range e.watches {
			w.finish(&s.ready, &WatchRejected{Rejection{f.Code, detail(f)}})
		}
		e.watches, e.atServer = nil, false
		s.release(key)
	}
}
