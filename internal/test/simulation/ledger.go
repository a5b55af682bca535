package simulation

import (
	"bytes"
	"fmt"
	"io"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus"
)

// ledger is the sequence of commands as each was first applied.
type ledger struct {
	commands  []consensus.Entry
	appliedAt []time.Time
	positions map[uint64]int // of the first command of each log index
}

// record checks that a replica applies e at a position, and appends e if it is new. A negative
// position stands for the first command of e's log index. It returns the position.
func (l *ledger) record(position int, e consensus.Entry) (_ int, added bool, err error) {
	first, known := l.positions[e.Index]
	end := len(l.commands)
	if position < 0 {
		if position = first; !known {
			position = end
		}
	}
	if position < end {
		if was := l.commands[position]; was.Index != e.Index || !bytes.Equal(was.Cmd, e.Cmd) {
			err = fmt.Errorf("applies %.30q at index %d, where another applied %.30q at index %d", e.Cmd, e.Index, was.Cmd, was.Index)
		}
		return position, false, err
	}
	if end > 0 && e.Index < l.commands[end-1].Index {
		return position, false, fmt.Errorf("applies an entry at index %d, where others have none", e.Index)
	}
	if !known {
		l.positions[e.Index] = end
	}
	l.commands = append(l.commands, consensus.Entry{Index: e.Index, Cmd: bytes.Clone(e.Cmd)})
	l.appliedAt = append(l.appliedAt, time.Now())
	return position, true, nil
}

// longestPause returns the longest time since from in which no new command was applied.
func (l *ledger) longestPause(from time.Time) (longest time.Duration) {
	next := time.Now()
	for i := len(l.appliedAt) - 1; i >= 0 && l.appliedAt[i].After(from); i-- {
		longest, next = max(longest, next.Sub(l.appliedAt[i])), l.appliedAt[i]
	}
	return max(longest, next.Sub(from))
}

// witness checks and delays what the log passes to a machine.
type witness struct {
	consensus.Machine
	node *node
	next int // position in the ledger; negative after a snapshot
}

// Apply implements consensus.Machine.
func (w *witness) Apply(entries []consensus.Entry) {
	if len(entries) == 0 {
		return
	}
	n, c := w.node, w.node.cluster
	if n.tampered { // its log is not the cluster's, and it is about to exit
		w.Machine.Apply(entries)
		return
	}
	last := entries[len(entries)-1].Index
	if !c.restored {
		c.raft.Applies(n.id, last)
		n.running.checkAnswer()
	}
	for n.hungApply > 0 {
		time.Sleep(pollEvery)
	}
	time.Sleep(n.applyTime + time.Duration(len(entries))*n.commandTime)
	if position, known := c.ledger.positions[last]; known && n.lag > 0 {
		time.Sleep(time.Until(c.ledger.appliedAt[position].Add(n.lag)))
	}
	for _, e := range entries {
		c.trace.add("apply", e.Cmd[:min(len(e.Cmd), traceBytes)], n.id, e.Index)
		position, added, err := c.ledger.record(w.next, e)
		if err != nil {
			c.fail("P9: server %d %v", n.id, err)
		}
		if w.next = position + 1; added {
			c.decided(e.Cmd)
			c.signal(applied, n.id)
		}
	}
	n.applied = last
	w.Machine.Apply(entries)
}

// Recover implements consensus.Machine.
func (w *witness) Recover(r io.Reader) error {
	n, c := w.node, w.node.cluster
	c.note("snapshot loaded", n.id)
	if n.running.ready {
		n.loads++
		c.count("snapshot loaded while serving")
	}
	c.signal(loading, n.id)
	w.next = -1
	return w.Machine.Recover(io.MultiReader(delay(c.about(snapshotTime)), r))
}

// delay is an empty reader that takes its time.
type delay time.Duration

func (d delay) Read([]byte) (int, error) {
	time.Sleep(time.Duration(d))
	return 0, io.EOF
}

// Snapshot implements consensus.Machine.
func (w *witness) Snapshot() (consensus.Snapshot, error) {
	s, err := w.Machine.Snapshot()
	return slowSnapshot{s, w.node}, err
}

// slowSnapshot lets the state change before it is written.
type slowSnapshot struct {
	consensus.Snapshot
	node *node
}

func (s slowSnapshot) WriteTo(w io.Writer, stop <-chan struct{}) error {
	n, c := s.node, s.node.cluster
	c.signal(saving, n.id)
	before := n.applied
	time.Sleep(c.about(snapshotTime))
	if n.applied > before {
		c.count("snapshot written behind the state")
	}
	return s.Snapshot.WriteTo(w, stop)
}
