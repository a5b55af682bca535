package transport

import (
	"context"
	"encoding/binary"
	"time"
)

// entryHeadBytes is the size of the header that precedes the entry in a frameEntry.
const entryHeadBytes = 16

// handover is the payload of a frameEntry or framePipelined.
type handover struct {
	from  uint64 // the sender
	moves uint64 // how many times the sender's address has changed, according to the sender
	entry []byte
}

func (h handover) appendTo(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, h.from)
	b = binary.LittleEndian.AppendUint64(b, h.moves)
	return append(b, h.entry...)
}

// decodeHandover is the inverse of appendTo. The entry aliases b.
func decodeHandover(b []byte) (handover, error) {
	if len(b) <= entryHeadBytes {
		return handover{}, frameError("an entry without content")
	}
	return handover{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:]), b[entryHeadBytes:]}, nil
}

// EntrySender forwards entries to other servers, on one connection per server. There is no
// response: the sender sees the entry in the log. It is safe for concurrent use.
type EntrySender struct {
	lost chan struct{} // unbuffered: tells a blocked write to abort and release mu

	mu    ioLock
	links sideLinks // guarded by mu
	term  uint64    // term of the latest entry sent; guarded by mu
}

// NewEntrySender returns an EntrySender whose connections close with ctx or with the transport.
func (t *Transport) NewEntrySender(ctx context.Context) *EntrySender {
	return &EntrySender{lost: make(chan struct{}), links: t.newSideLinks(ctx)}
}

// Send forwards an entry to the given member, which leads term and must support feature levels. It
// returns false if there is no connection yet, or if the write takes longer than limit.
func (s *EntrySender) Send(id, term uint64, name string, entry []byte, limit time.Duration) bool {
	return s.send(id, term, name, frameEntry, entry, func(l *link, frame []byte) error {
		l.conn.SetWriteDeadline(time.Now().Add(limit))
		_, err := l.conn.Write(frame)
		return err
	})
}

// SendPipelined is like Send for an entry of any size that must not overtake earlier ones. It
// blocks while the connection is congested, until cancel is closed or Lost is called.
func (s *EntrySender) SendPipelined(id, term uint64, name string, entry []byte, cancel <-chan struct{}) bool {
	return s.send(id, term, name, framePipelined, entry, func(l *link, frame []byte) error {
		written := make(chan struct{})
		defer close(written)
		defer time.AfterFunc(abortAfter, func() {
			select {
			case <-cancel:
			case <-s.lost:
			case <-written:
				return
			}
			abort(l.conn)
		}).Stop()
		return l.write(frame)
	})
}

func (s *EntrySender) send(id, term uint64, name string, kind frameKind, entry []byte, write func(*link, []byte) error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &s.links
	if term != s.term {
		s.term = term
		// Reconnect in a new term. The member may have restarted, and the first entry written to a
		// stale connection would be lost.
		l.closeAll()
	}
	if !l.Ready(id, name) {
		return false
	}
	self, _ := l.t.cfg.Book.Entry(l.t.cfg.Replica)
	h := handover{l.t.cfg.Replica, self.Moves, entry}
	l.frame = sealFrame(h.appendTo(append(l.frame[:0], make([]byte, frameHeaderBytes)...)), kind)
	p := l.peers[id]
	p.link.used = time.Now()
	err := write(p.link.link, l.frame)
	if cap(l.frame) > keepBytes {
		l.frame = nil
	}
	if err != nil {
		l.failed(id)
		return false
	}
	p.pause = 0
	return true
}

// Lost reports that an entry did not reach the log. The connection may be dead, so it is closed and
// reopened after a pause.
func (s *EntrySender) Lost(id uint64) {
	signal(s.lost)
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.links.peers[id]; p != nil && p.link != nil {
		s.links.failed(id)
	}
}

// Discard drops the entries and Raft proposals that have not reached a former leader yet.
func (s *EntrySender) Discard(id uint64) {
	if p := s.links.t.peerOf(id); p != nil {
		p.data.discardProposals()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.links.peers[id]; p != nil && p.link != nil {
		p.close()
	}
}

// entry passes a forwarded entry to take, if Raft messages from its sender are accepted.
func (c *inboundConn) entry(payload []byte, take func(from uint64, entry []byte) bool) error {
	h, err := decodeHandover(payload)
	if err != nil {
		return err
	}
	if admitted, err := c.admits(h.from, h.moves); !admitted {
		return err
	}
	if !take(h.from, h.entry) {
		return frameError("entry did not originate from its sender")
	}
	return nil
}
