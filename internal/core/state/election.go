package state

import (
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// election is the latest leader change recorded in the state. It is zero below [feature.Heads].
type election struct {
	term        uint64
	kv.Election // its clock is padded; see paddedClock
}

// fields returns the number of fields in e's snapshot record, including the section number.
func (e election) fields() int {
	if e.ImportedAt != 0 {
		return 4
	}
	return 3
}

func (e election) appendTo(b []byte) []byte {
	b = wire.AppendInt(wire.AppendUint(b, e.term), e.ClockMS)
	if e.ImportedAt != 0 {
		b = wire.AppendUint(b, uint64(e.ImportedAt))
	}
	return b
}

// decode reads a snapshot record that has the given number of fields, and returns how many of them
// it knows.
func (e *election) decode(d *wire.Decoder, fields int) int {
	*e = election{d.Uint(), kv.Election{ClockMS: d.Int()}}
	if known := e.fields(); fields <= known {
		return known
	}
	e.ImportedAt = znode.Zxid(d.Uint())
	return 4
}

// Elected adds a command that records the start of a leader's term, which restarts the TTLs of etcd
// leases (rule M-12). It has no effect unless [State.AwaitsElected] is true for term.
func (b *Batch) Elected(term uint64) {
	b.begin(commandElected, 1)
	b.commands = wire.AppendUint(b.commands, term)
}

// AwaitsElected reports whether the leader of term must add [Batch.Elected] before it advances the
// clock or reaps nodes.
func (s *State) AwaitsElected(term uint64) bool {
	return s.has(feature.Heads) && term > s.election.term
}

func (s *State) elected(term uint64) {
	if s.AwaitsElected(term) {
		s.election = election{term, kv.Election{ClockMS: int64(s.paddedClock())}}
	}
}

// Reprieved reports whether n is an etcd lease that must not expire yet, because the latest leader
// election restarted its TTL and that TTL is still running.
func (s *State) Reprieved(n *znode.Node) bool {
	deadline, restarted := kv.LeaseDeadline(n, s.election.Election)
	return restarted && int64(s.sessions.Clock()) <= deadline
}
