package gateway

import (
	"crypto/sha256"
	"sync"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/service/budget"
)

// watched is a recipe that tracks some state, such as a [recipes.Discovery].
type watched interface {
	Done() <-chan struct{}
	Err() error
	Close()
}

// snapshots is the source of a [feed] whose followers (event streams) need only the latest state.
// Each state is encoded once per filter, by the first follower that asks for it.
type snapshots struct {
	watched
	holder *budget.Holder
	load   func() snapshot
	// reportsErrors is set if events say why the state is out of date. Otherwise the stream ends
	// then, so that its client does not rely on that state.
	reportsErrors bool
	// current reports whether the state is up to date. node is the stat that a read of the followed
	// node returned at zxid, and the state must be at least that new. current may wait for the
	// state to catch up.
	current func(r *request, node client.Stat, zxid client.Zxid) bool

	mu        sync.Mutex
	state     snapshot
	encoded   map[instanceFilter]*encoding // encodings of state; nil before the first load
	bytes     int                          // size of state and its encodings
	followers map[instanceFilter]int
}

// snapshot is one immutable state.
type snapshot struct {
	value   func(instanceFilter) any
	bytes   int
	err     error // why the state may be out of date
	changed <-chan struct{}
}

// An encoding is a line of JSON. Followers detect changes by its digest, so they need not retain
// the data.
type encoding struct {
	data   []byte
	digest [sha256.Size]byte
}

func (s *snapshots) close() { s.Close() }

// use registers a follower that uses filter, until done is called. The cached encoding for a filter
// is dropped when its last follower is done.
func (s *snapshots) use(filter instanceFilter) (done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.followers[filter]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.followers[filter]--
		if s.followers[filter] > 0 {
			return
		}
		if e := s.encoded[filter]; e != nil {
			s.bytes -= cap(e.data)
			_ = s.holder.Charge(feedBytes+s.bytes, budget.Always)
		}
		delete(s.followers, filter)
		delete(s.encoded, filter)
	}
}

// latest returns the encoding of the current state, a channel that is closed when the state
// changes, and the reason that the state may be stale, if any.
func (s *snapshots) latest(filter instanceFilter) (_ *encoding, changed <-chan struct{}, stale, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.encoded == nil || isClosed(s.state.changed) {
		s.state, s.encoded = s.load(), map[instanceFilter]*encoding{}
		s.bytes = s.state.bytes
	}
	e := s.encoded[filter]
	if e == nil {
		data := encodeJSON(s.state.value(filter))
		if err := s.holder.Charge(feedBytes+s.bytes+cap(data), budget.Restore); err != nil {
			return nil, nil, nil, err
		}
		e = &encoding{data, sha256.Sum256(data)}
		s.encoded[filter], s.bytes = e, s.bytes+cap(data)
	}
	return e, s.state.changed, s.state.err, nil
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// followLatest streams the latest state of the node at path from a shared feed. If no existing feed
// can be used, it calls open with a stat of the node that was read beforehand.
func (r *request) followLatest(path, kind string, filter instanceFilter, open func(*client.Client, client.Stat) (*snapshots, error)) error {
	// A local read is enough, because [request.follow] has just made a linearizable read.
	var zxid client.Zxid
	node, _, err := r.client.Exists(r.ctx, path, client.AtLevel(client.Session), client.WithZxid(&zxid))
	if err != nil {
		return err
	}
	return subscribe(r, subscription[*snapshots]{
		path: path, kind: kind,
		open: func(reader *client.Client, holder *budget.Holder) (*snapshots, error) {
			if err := holder.Charge(feedBytes+r.subtreeBytes(path), r.priority()); err != nil {
				return nil, err
			}
			if err := r.expectSubtree(path); err != nil {
				return nil, err
			}
			s, err := open(reader, node)
			if err == nil {
				s.holder, s.followers = holder, map[instanceFilter]int{}
			}
			return s, err
		},
		join:  func(s *snapshots) bool { return !isClosed(s.Done()) && s.current(r, node, zxid) },
		serve: func(s *snapshots, seat *seat) error { return r.streamLatest(s, seat, filter) },
	})
}
