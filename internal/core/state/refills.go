package state

import (
	"github.com/coxswain-io/coxswain/internal/schema/tokenbucket"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// The cluster clock runs while a token bucket refills. Otherwise a bucket would not refill between
// the runs of a cron job that is the cluster's only client.
//
// State.refillsUntil is replicated and only grows, so it also covers deleted buckets. Until that
// time, State.refilling lists the buckets that exist. Apply never reads that list.

// trackRefills raises s.refillsUntil to the time at which every token bucket that the current write
// has reserved tokens from will be full again.
func (s *State) trackRefills() {
	for i := range s.results {
		if s.results[i].Kind == znode.OpReserve {
			b, _ := tokenbucket.Parse(s.results[i].Data)
			s.refillsUntil = max(s.refillsUntil, session.Clock(b.FullMS()))
		}
	}
}

// isRefilling reports whether some bucket is not full yet.
func (s *State) isRefilling() bool {
	if s.sessions.Clock() >= s.refillsUntil {
		return false
	}
	for _, fullAt := range s.refilling {
		if s.sessions.Clock() < fullAt {
			return true
		}
	}
	return false
}

// followRefilling updates s.refilling after a transaction.
func (s *State) followRefilling(changes []znode.Change) {
	if s.sessions.Clock() >= s.refillsUntil {
		s.refilling = nil
		return
	}
	for i := range changes {
		delete(s.refilling, changes[i].Path)
		if changes[i].New != nil {
			s.addRefilling(changes[i].New)
		}
	}
}

// findRefilling builds s.refilling for a restored state.
func (s *State) findRefilling() {
	if s.sessions.Clock() >= s.refillsUntil {
		return
	}
	s.tree.Walk("/", "", func(n *znode.Node) bool {
		s.addRefilling(n)
		return true
	})
}

// addRefilling adds n to s.refilling if it is a bucket that the cluster refills.
func (s *State) addRefilling(n *znode.Node) {
	b, valid := tokenbucket.Parse(n.Data())
	if !valid || b.Cluster == 0 {
		return
	}
	if s.refilling == nil {
		s.refilling = map[string]session.Clock{}
	}
	s.refilling[n.Path()] = session.Clock(b.FullMS())
}
