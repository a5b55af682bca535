package session

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A Stream is a persistent watch. The session restores it on each connection, resuming from its
// position.
type Stream struct {
	// Set by the caller.
	User    any // opaque value for the caller
	Path    string
	Mode    wire.WatchMode
	Options wire.WatchOptions

	ID       wire.WatchID // identifies the watch to the service
	position position     // progress of the received events
	live     bool         // set on the current connection, with missed events replayed
	added    bool         // the service has accepted the watch at least once, or it has ended
	end      error        // why the watch ended; nil while it is active
}

// streams are the persistent watches that have not ended.
type streams struct {
	watches map[wire.WatchID]*Stream
	lastID  wire.WatchID // IDs are never reused

	// complete is the zxid through which all events have arrived, for every watch that is live on
	// the current connection. A reply with zxid z advances it to z, and an event of transaction z
	// to z-1. The watches share one value, so that the cost per frame does not depend on their
	// number. Each watch copies it when the connection closes.
	complete znode.Zxid
}

// Since starts the watch after transaction z rather than when the service sets it. It must be
// called before [Session.AddStream].
func (st *Stream) Since(z znode.Zxid) { st.position = position{known: true, complete: z} }

// Added reports whether the service has accepted the watch at least once, or the watch has ended.
func (st *Stream) Added() bool { return st.added }

// End returns why the watch has ended, or nil if it is active.
func (st *Stream) End() error { return st.end }

// Skip records that the caller dropped events through z. Any remaining events of z are dropped too.
func (st *Stream) Skip(z znode.Zxid) { st.position.reached(z) }

// Rewind records that the caller has dropped the events after z. The watch must have ended.
func (st *Stream) Rewind(z znode.Zxid) { st.position.complete = z }

// Complete returns the zxid through which all of a watch's events have arrived.
func (s *Session) Complete(st *Stream) znode.Zxid {
	if st.live {
		return max(st.position.complete, s.streams.complete)
	}
	return st.position.complete
}

// Watched returns the number of one-shot and persistent watches. One-shot watches with the same
// kind and path count once. The server's limit applies to the sum.
func (s *Session) Watched() (once, persistent int) {
	return len(s.watches.table), len(s.streams.watches)
}

// AddStream starts a persistent watch. If there is no connection, the watch is set on the next one.
func (s *Session) AddStream(st *Stream, now time.Time) {
	s.at(now)
	s.streams.lastID++
	st.ID = s.streams.lastID
	if s.streams.watches == nil {
		s.streams.watches = map[wire.WatchID]*Stream{}
	}
	s.streams.watches[st.ID] = st
	if s.link.up {
		s.launch(s.streams.addStreams([]*Stream{st}))
	}
}

// RemoveStream ends a persistent watch because of err.
func (s *Session) RemoveStream(st *Stream, err error, now time.Time) {
	s.at(now)
	if st.end != nil {
		return
	}
	s.endStream(st, err)
	if s.link.up {
		s.launch(request(&wire.Request{Kind: wire.RemoveWatch, WatchKind: wire.WatchPersistent, Path: st.Path, WatchID: st.ID}))
	}
}

// endStream ends a persistent watch because of err.
func (s *Session) endStream(st *Stream, err error) {
	st.position.complete = s.Complete(st)
	st.end, st.live, st.added = err, false, true
	delete(s.streams.watches, st.ID)
	s.ready.Streams = append(s.ready.Streams, st)
}

// notify handles an event of a persistent watch.
func (t *streams) notify(r *Ready, e *wire.Event) {
	st := t.watches[e.Watch]
	if st == nil {
		return // the watch was closed, but the service has not learned that yet
	}
	event := Event{st, *e}
	if e.Type == wire.EventGap {
		from, ok := st.position.missed(e.From, e.Zxid)
		if !ok {
			return
		}
		event.From, event.Path = from, st.Path
	} else if !st.position.accepts(e.Zxid) {
		return
	}
	r.Events = append(r.Events, event)
}

// addStreams returns a request that sets the watches in list on the current connection, each
// resuming from its position.
func (t *streams) addStreams(list []*Stream) *Call {
	r := wire.Request{Kind: wire.AddWatches, WatchList: make([]wire.WatchSpec, len(list))}
	for i, st := range list {
		st.position.resume()
		r.WatchList[i] = wire.WatchSpec{
			ID: st.ID, Mode: st.Mode, Options: st.Options, Path: st.Path, FromNow: !st.position.known, Since: st.position.complete,
		}
	}
	cl := request(&r)
	cl.adds = list
	cl.replays = slices.ContainsFunc(r.WatchList, func(spec wire.WatchSpec) bool { return !spec.FromNow })
	return cl
}

// streamsAdded handles the reply to an AddWatches request. Any replayed events have arrived before
// it. If the server rejected the request, the watches end with an error, so that events are never
// lost silently.
func (s *Session) streamsAdded(cl *Call, f *wire.ServerFrame) {
	s.replayed(cl)
	for _, st := range cl.adds {
		switch {
		case st.end != nil:
		case f.Code == wire.CodeOK:
			st.live = true
			st.position.reached(f.Zxid)
			if !st.added {
				st.added = true
				s.ready.Streams = append(s.ready.Streams, st)
			}
		default:
			s.endStream(st, &WatchRejected{Rejection{f.Code, detail(f)}})
		}
	}
	cl.adds = nil
}

// restore returns requests that set all watches again on a new connection.
func (t *streams) restore() (chunks []*Call) {
	t.complete = 0 // no events have arrived on this connection
	list := slices.SortedFunc(maps.Values(t.watches), func(a, b *Stream) int { return cmp.Compare(a.ID, b.ID) })
	for len(list) > 0 {
		n := chunkOf(len(list), func(i int) int { return len(list[i].Path) })
		if i := slices.IndexFunc(list[:n], func(st *Stream) bool { return !st.added }); i >= 0 {
			// Send a watch that no server has accepted yet in a request of its own, because a
			// rejection ends all watches in the request.
			n = max(i, 1)
		}
		chunks = append(chunks, t.addStreams(list[:n:n]))
		list = list[n:]
	}
	return chunks
}

// interrupt records that the connection has ended. No watch is live afterward, and each keeps its
// position.
func (t *streams) interrupt() {
	for _, st := range t.watches {
		if st.live {
			st.live = false
			st.position.reached(t.complete)
		}
	}
}
