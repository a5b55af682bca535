package watch

import "github.com/coxswain-io/coxswain/znode"

// A Departure is the deletion of an ephemeral or TTL node.
type Departure struct {
	Path        string
	Czxid, Zxid znode.Zxid // the transactions that created and deleted it
	AtMS        int64      // when it was appended, on the caller's clock

	// OffsetMS is the commit time of a recent write minus the time at which that write was appended.
	// It shows whether the server was lagging or replaying its log. It is 0 if unknown.
	OffsetMS int64
}

// A DepartureScan reads the departures after a zxid in steps, between which the lock can be released.
type DepartureScan struct {
	After    znode.Zxid // the last transaction that was read
	offsetMS int64
}

// Step reads whole transactions until it has passed limit changes, and reports whether more follow.
func (s *DepartureScan) Step(r *Ring, limit int) (found []Departure, more bool) {
	var write *entry
	for at := r.after(s.After); at != r.end; at++ {
		e := r.at(at)
		if more = limit <= 0 && e.zxid != s.After; more {
			break
		}
		s.After = e.zxid
		limit--
		switch {
		case e.aclOnly():
		case e.new != nil:
			write = e
		case e.old.Kind() == znode.Ephemeral || e.old.Kind() == znode.TTL:
			s.measure(write)
			found = append(found, Departure{e.path, e.old.Stat().Czxid, e.zxid, e.atMS, s.offsetMS})
		}
	}
	s.measure(write)
	return found, more
}

func (s *DepartureScan) measure(write *entry) {
	if write != nil {
		s.offsetMS = write.new.Stat().MtimeMS - write.atMS
	}
}
