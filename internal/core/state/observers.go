package state

import (
	"math"
	"slices"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// observers lists the non-voting servers. Snapshots share the list, so it is copied on write.
type observers struct {
	changes uint64 // how many times the servers list has changed
	servers []session.Server
}

// Observe adds a command that marks server as an observer (a non-voting member), or removes that
// mark. It takes effect only if changes equals the count that [State.Observes] returns, so it is
// safe to retry. It requires [feature.Observers].
func (b *Batch) Observe(changes uint64, server session.Server, observes bool) {
	b.begin(commandObserve, 3)
	b.commands = wire.AppendUint(b.commands, changes)
	b.commands = wire.AppendUint(b.commands, uint64(server))
	b.commands = wire.AppendBool(b.commands, observes)
}

// Observes reports whether a server, member or not, is marked as an observer. It also returns the
// number of changes to the marks so far.
func (s *State) Observes(server session.Server) (observes bool, changes uint64) {
	return slices.Contains(s.observers.servers, server), s.observers.changes
}

// observe applies a [Batch.Observe] command.
func (s *State) observe(changes uint64, server session.Server, observes bool) {
	if was, now := s.Observes(server); changes != now || observes == was {
		return
	}
	s.observers.changes++
	if observes {
		s.observers.servers = append(slices.Clone(s.observers.servers), server)
	} else {
		s.observers.servers = slices.DeleteFunc(slices.Clone(s.observers.servers), func(other session.Server) bool { return other == server })
	}
}

// appendTo appends the observers to b, for snapshots and digests.
func (o *observers) appendTo(b []byte) []byte {
	b = wire.AppendArray(wire.AppendUint(b, o.changes), len(o.servers))
	for _, server := range o.servers {
		b = wire.AppendUint(b, uint64(server))
	}
	return b
}

// decodeObservers reads what appendTo has written.
func decodeObservers(d *wire.Decoder) observers {
	o := observers{changes: d.Uint()}
	for range d.Array(0, math.MaxInt) {
		o.servers = append(o.servers, session.Server(d.Uint()))
	}
	return o
}
