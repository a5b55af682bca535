package recipes

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// A Term describes an election's leader and its value.
type Term struct {
	Zxid    client.Zxid      // term number and fencing token; 0 if there is no leader
	Value   []byte           // proclaimed value, or nil if empty; the caller may modify it
	Path    string           // leader's node
	Session client.SessionID // leader's session

	// At is the transaction that produced this state. For the first reported Term, and for the
	// first after a gap, At is instead the zxid at which the state was read, which may be later.
	At client.Zxid

	// Missed reports whether terms or values may have been skipped since the previous Term.
	Missed bool
}

// termTracker derives an election's leader from its nodes and their events, without contacting the
// service.
//
// The leader is the candidate with the lowest czxid, which normally also has the lowest sequence
// number. Sequence numbers restart if the election node is deleted, but zxids never do.
type termTracker struct {
	path string
	line []candidate // sorted by term

	last   *Term // latest term reported; nil until the first
	missed bool  // the candidates were reloaded after a gap, so terms may have been skipped
}

type candidate struct {
	path  string
	value []byte
	stat  client.Stat
}

// compare orders candidates by term. Terms are equal only if the nodes were moved or copied.
func (c candidate) compare(other candidate) int {
	return cmp.Or(cmp.Compare(c.stat.Czxid, other.stat.Czxid), compareContenders(c.path, other.path))
}

// load reads all candidates from the service and returns the zxid of that snapshot.
func (s *termTracker) load(ctx context.Context, c *client.Client, options ...client.ReadOption) (client.Zxid, error) {
	var at client.Zxid
	s.line = nil
	for entry, err := range readTree(ctx, c, s.path, 1, append(options, client.WithZxid(&at))...) {
		switch {
		case errors.Is(err, client.ErrNoNode):
			return at, nil
		case err != nil:
			return 0, err
		}
		s.insert(candidate{entry.Path, entry.Data, entry.Stat})
	}
	return at, nil
}

// loadFirst is like load, but reads only the first candidate if there are many.
func (s *termTracker) loadFirst(ctx context.Context, c *client.Client) (client.Zxid, error) {
	for c.Level() != client.Stale { // the loop needs monotonic reads, which Stale reads are not
		var listed, at client.Zxid
		parent, _, err := c.Exists(ctx, s.path, linearizable, client.WithZxid(&listed))
		if err != nil || parent.NumChildren <= linePage {
			break
		}
		line, err := sampleLine(ctx, c, s.path, "", local)
		if err != nil || len(line.names) == 0 {
			break
		}
		path := nodepath.Join(s.path, line.names[0])
		first, err := c.Get(ctx, path, local, client.WithZxid(&at))
		if errors.Is(err, client.ErrNoNode) {
			continue
		} else if err != nil || first.Stat.Czxid > listed { // the election may have been recreated
			break
		}
		s.line = []candidate{{path, first.Data, first.Stat}}
		return at, nil
	}
	return s.load(ctx, c, freshest(c))
}

// apply updates the candidates for an event from a watch set with [client.Recursive] and
// [client.WithNode].
func (s *termTracker) apply(e *client.Event) {
	switch e.Type {
	case client.EventCreated, client.EventDataChanged:
		s.insert(candidate{e.Path, e.Data, e.Stat})
	case client.EventDeleted:
		s.remove(e.Path)
	}
}

func (s *termTracker) insert(c candidate) {
	name, below := strings.CutPrefix(c.path, nodepath.Join(s.path, ""))
	if !below || strings.Contains(name, "/") || !isContender(name) {
		return
	}
	s.remove(c.path)
	at, _ := slices.BinarySearchFunc(s.line, c, candidate.compare)
	s.line = slices.Insert(s.line, at, c)
}

func (s *termTracker) remove(path string) {
	s.line = slices.DeleteFunc(s.line, func(c candidate) bool { return c.path == path })
}

// leader returns the leader as of transaction at, whose events must all have been applied. It also
// reports whether the result should be delivered: the term or value changed, or a leader may have
// been missed.
func (s *termTracker) leader(at client.Zxid) (Term, bool) {
	now := Term{At: at, Missed: s.missed}
	var since client.Zxid
	if len(s.line) > 0 {
		first := s.line[0]
		now.Zxid, now.Value, now.Path, now.Session = first.stat.Czxid, first.value, first.path, client.SessionID(first.stat.Owner)
		since = first.stat.Mzxid
	}
	missed := s.missed
	s.missed = false
	if s.last != nil && s.last.Zxid == now.Zxid && s.last.Path == now.Path && since <= s.last.At {
		// The state is the same as last reported. Terms only increase, so if the same leader is
		// still in place, there was no other leader in between. But if there was no leader before a
		// gap and there is none now, a leader may have come and gone during the gap.
		if !missed || now.Zxid != 0 {
			return *s.last, false
		}
	}
	s.last = &now
	return now, true
}
