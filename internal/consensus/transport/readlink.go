package transport

import (
	"context"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus/readindex"
)

// ReadAsker sends the query of package readindex, on one connection per server. Queries may
// overlap: one goroutine starts them while another waits for them, in the same order.
type ReadAsker struct {
	mu sync.Mutex
	sideLinks
	number uint64 // number of the last query
}

// NewReadAsker returns a ReadAsker whose connections close with ctx or with the transport.
func (t *Transport) NewReadAsker(ctx context.Context) *ReadAsker {
	return &ReadAsker{sideLinks: t.newSideLinks(ctx)}
}

// Ready reports whether the member can be queried. If not, it connects in the background.
func (a *ReadAsker) Ready(id uint64, name string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.sideLinks.Ready(id, name)
}

// Ask is Start followed by waiting for the result.
func (a *ReadAsker) Ask(ids []uint64, limit time.Duration) map[uint64]readindex.Answer {
	return a.Start(ids, limit)()
}

// Start queries servers that are ready. The function that it returns waits for their responses,
// and returns nil if one takes longer than limit; that server is then not ready for a while. The
// function need not be called.
func (a *ReadAsker) Start(ids []uint64, limit time.Duration) (wait func() map[uint64]readindex.Answer) {
	number, links := a.send(ids, limit)
	return func() map[uint64]readindex.Answer {
		if links == nil {
			return nil
		}
		answers, deadline := make(map[uint64]readindex.Answer, len(ids)+1), time.Now().Add(limit)
		for i, l := range links {
			l.conn.SetReadDeadline(deadline)
			answer, err := l.answerTo(number)
			a.record(ids[i], l, err)
			if err != nil {
				return nil
			}
			answers[ids[i]] = answer
		}
		return answers
	}
}

// send writes a new query to each server. It returns their links, or nil if a write failed.
func (a *ReadAsker) send(ids []uint64, limit time.Duration) (number uint64, links []*sideLink) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.number++
	self, _ := a.t.cfg.Book.Entry(a.t.cfg.Replica)
	question := readQuestion{a.number, a.t.cfg.Replica, self.Moves}
	a.frame = sealFrame(question.appendTo(append(a.frame[:0], make([]byte, frameHeaderBytes)...)), frameReadQuestion)
	now, links := time.Now(), make([]*sideLink, len(ids))
	for i, id := range ids {
		l := a.peers[id].link
		if l == nil {
			return 0, nil // an earlier query has just failed and closed the connection
		}
		l.used, links[i] = now, l
		l.conn.SetWriteDeadline(now.Add(limit))
		if _, err := l.conn.Write(a.frame); err != nil {
			a.failed(id)
			return 0, nil
		}
	}
	return a.number, links
}

// record notes the outcome of a query on l, unless l has been replaced since.
func (a *ReadAsker) record(id uint64, l *sideLink, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch p := a.peers[id]; {
	case p.link != l:
	case err != nil:
		a.failed(id)
	default:
		p.pause = 0
	}
}

// answerTo reads the response to a query, skipping responses to abandoned earlier ones.
func (l *sideLink) answerTo(question uint64) (readindex.Answer, error) {
	for {
		kind, payload, err := l.frames.next()
		if err != nil {
			return readindex.Answer{}, err
		}
		if kind != frameReadAnswer {
			return readindex.Answer{}, frameError("unexpected frame instead of a read index response")
		}
		number, answer, err := decodeReadAnswer(payload)
		if err != nil || number == question {
			return answer, err
		}
	}
}
