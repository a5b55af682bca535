package state

import (
	"cmp"
	"slices"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// Order constrains when an entry takes effect. A server with several entries in flight needs it,
// because the log may lose, duplicate and reorder them. It is ignored below [feature.Pipelined].
type Order uint8

// The values are part of the log format.
const (
	// OrderNone entries always take effect. Their server has no other entry in flight.
	OrderNone Order = iota
	// OrderFirst entries always take effect, and may be followed by an OrderNext entry.
	OrderFirst
	// OrderNext entries are skipped unless the server's entry with the previous number has taken
	// effect.
	OrderNext
)

// A position records the latest entry of one server that has taken effect, for checking [Order]. It
// is also used for a server's latest etcd write.
type position struct {
	server session.Server
	boot   session.Boot
	number uint64
}

const positionFields = 4 // fields in a snapshot record, including the section number

// positions holds one position per server, sorted by server ID.
type positions []position

// admit reports whether the entry with header h takes effect, and records it if so. Duplicates are
// admitted: their commands are idempotent and repeat the recorded replies.
func (ps *positions) admit(h Header) bool {
	if h.Order == OrderNone {
		return true
	}
	if h.Order != OrderFirst {
		var last position
		if i, found := ps.find(h.Server); found {
			last = (*ps)[i]
		}
		if h.Boot != last.boot || h.Number > last.number+1 {
			return false
		}
	}
	ps.advance(position{h.Server, h.Boot, h.Number})
	return true
}

func (ps positions) find(server session.Server) (int, bool) {
	return slices.BinarySearchFunc(ps, server, func(p position, s session.Server) int { return cmp.Compare(p.server, s) })
}

// advance records next if it is later than the position of its server, and reports whether it was.
func (ps *positions) advance(next position) bool {
	i, found := ps.find(next.server)
	if !found {
		*ps = slices.Insert(*ps, i, next)
	} else if last := &(*ps)[i]; next.boot > last.boot || next.boot == last.boot && next.number > last.number {
		*last = next
	} else {
		return false
	}
	return true
}

func (p position) appendTo(b []byte) []byte {
	return wire.AppendUint(wire.AppendUint(wire.AppendUint(b, uint64(p.server)), uint64(p.boot)), p.number)
}

func decodePosition(d *wire.Decoder) position {
	return position{session.Server(d.Uint()), session.Boot(d.Uint()), d.Uint()}
}
