package transport

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus/readindex"
)

// readQuestion is the query of package readindex.
type readQuestion struct {
	number uint64 // unique on its connection
	from   uint64 // the sender
	moves  uint64 // how many times the sender's address has changed, according to the sender
}

func (q readQuestion) appendTo(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, q.number)
	b = binary.LittleEndian.AppendUint64(b, q.from)
	return binary.LittleEndian.AppendUint64(b, q.moves)
}

func decodeReadQuestion(b []byte) (readQuestion, error) {
	if len(b) != 24 {
		return readQuestion{}, frameError(fmt.Sprintf("malformed read index request of %d bytes", len(b)))
	}
	return readQuestion{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:]), binary.LittleEndian.Uint64(b[16:])}, nil
}

// appendReadAnswer appends a response: the query number, the term and, from a leader, the index and
// the voters. Each is a uint64.
func appendReadAnswer(b []byte, number uint64, a readindex.Answer) []byte {
	b = binary.LittleEndian.AppendUint64(b, number)
	b = binary.LittleEndian.AppendUint64(b, a.Term)
	if !a.Leads || len(a.Voters) == 0 || len(a.Voters) > readVotersMax {
		return b
	}
	b = binary.LittleEndian.AppendUint64(b, a.Index)
	for _, id := range a.Voters {
		b = binary.LittleEndian.AppendUint64(b, id)
	}
	return b
}

// decodeReadAnswer is the inverse of appendReadAnswer. It rejects duplicate or unsorted voters.
func decodeReadAnswer(b []byte) (number uint64, a readindex.Answer, err error) {
	n := len(b) / 8
	if len(b)%8 != 0 || n != 2 && n < 4 || n > 3+readVotersMax {
		return 0, a, frameError(fmt.Sprintf("malformed read index response of %d bytes", len(b)))
	}
	at := func(i int) uint64 { return binary.LittleEndian.Uint64(b[8*i:]) }
	a.Term = at(1)
	if n > 2 {
		a.Leads, a.Index = true, at(2)
	}
	for i := 3; i < n; i++ {
		if i > 3 && at(i) <= at(i-1) {
			return 0, a, frameError("read index response lists voters out of order")
		}
		a.Voters = append(a.Voters, at(i))
	}
	return at(0), a, nil
}

// admits reports whether Raft messages from a replica are currently accepted. moves is the number
// of address changes that the replica reports, which must match the address book. admits returns an
// error if the connection should be closed.
func (c *inboundConn) admits(from, moves uint64) (bool, error) {
	t := c.t
	sender, _ := t.cfg.Book.Entry(from)
	refusal := t.cfg.Refuse(from, false)
	switch {
	case refusal == ErrUndecided || sender.Moves != moves || !t.released.Load():
		return false, nil
	case refusal != nil:
		return false, frameError(refusal.Error())
	}
	if err := t.admit(from, c.level); err != nil {
		return false, err
	}
	return true, nil
}

// readQuestion handles a read index query. It serves the peers whose Raft messages are accepted,
// since Raft would confirm their reads too. Others get an empty response, which confirms nothing.
func (c *inboundConn) readQuestion(payload []byte) error {
	q, err := decodeReadQuestion(payload)
	if err != nil {
		return err
	}
	var answer readindex.Answer
	if admitted, err := c.admits(q.from, q.moves); err != nil {
		return err
	} else if admitted {
		answer = c.t.cfg.ReadIndex()
	}
	c.answer = sealFrame(appendReadAnswer(append(c.answer[:0], make([]byte, frameHeaderBytes)...), q.number, answer), frameReadAnswer)
	c.conn.SetWriteDeadline(time.Now().Add(frameTimeout))
	_, err = c.conn.Write(c.answer)
	return err
}
