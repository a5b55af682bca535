package state

import (
	"slices"

	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A sole voter has no peer that could tell it that it runs on an old copy of its data. It therefore
// skips zxids at every restart, to a value that a lost newer copy has not reached (rule H-7):
//
//	The clock                        The zxid continues at
//	is before 2020 or after 2049     the next one
//	gives a higher zxid              that zxid: long if the current one is long, and otherwise short
//	gives none that is higher        the previous restart's, plus 100 per millisecond since then
//
// The last row restores the protection after a clock that was ahead has been corrected. No row
// changes the era or turns short zxids into long ones.
//
// A skip is not a break in history: only positions inside the skipped range become invalid.
const (
	// skipsMax is the most ranges that are recorded. To make room, the two oldest are merged, which
	// also invalidates the positions between them.
	skipsMax = 1024

	clockCeilingMS = 2_524_608_000_000 // 2050-01-01, shortly before short zxids get a 15th digit
)

// restarts records the skips. Its constants are part of feature level 17.
type restarts struct {
	skips  watch.Skips // immutable
	zxid   znode.Zxid  // the zxid at which the latest restart continued
	timeMS int64       // the wall clock at that restart, or 0 if there was none
}

func (r *restarts) appendTo(b []byte) []byte {
	b = wire.AppendInt(wire.AppendUint(wire.AppendArray(b, 3), uint64(r.zxid)), r.timeMS)
	b = wire.AppendArray(b, len(r.skips))
	for _, skip := range r.skips {
		b = wire.AppendUint(wire.AppendUint(wire.AppendArray(b, 2), uint64(skip.From)), uint64(skip.To))
	}
	return b
}

func decodeRestarts(d *wire.Decoder) restarts {
	d.Array(3, 3)
	r := restarts{zxid: znode.Zxid(d.Uint()), timeMS: d.Int()}
	for range d.Array(0, skipsMax) {
		d.Array(2, 2)
		r.skips = append(r.skips, watch.Skip{From: znode.Zxid(d.Uint()), To: znode.Zxid(d.Uint())})
	}
	return r
}

// Restarted adds the command that a sole voter proposes before it admits clients after a restart.
// It has no effect unless [State.SkipsAtRestart] is true.
func (b *Batch) Restarted() { b.begin(commandRestarted, 0) }

// SkipsAtRestart reports whether [Batch.Restarted] can skip zxids. During a take-over, the zxids are
// ZooKeeper's.
func (s *State) SkipsAtRestart() bool { return s.has(feature.RestartSkips) && s.serves() }

// Skips returns the ranges of zxids that restarts have skipped. The list is immutable.
func (s *State) Skips() watch.Skips { return s.marks.restarts.skips }

func (s *State) restarted(nowMS int64) {
	if !s.SkipsAtRestart() || nowMS < clockFloorMS || nowMS >= clockCeilingMS {
		return
	}
	r := &s.marks.restarts
	from, to := max(s.zxid, kv.FirstRevision), shortZxid(nowMS)
	if from >= clockFloorMS*zxidsPerMS {
		to = from - from%zxidEra + znode.Zxid(nowMS*zxidsPerMS)
	}
	if to <= from && r.timeMS != 0 && r.timeMS < nowMS {
		to = r.zxid + znode.Zxid((nowMS-r.timeMS)*shortZxidsPerMS)
	}
	if to > from {
		r.skips = append(slices.Clip(r.skips), watch.Skip{From: from, To: to})
		if len(r.skips) > skipsMax {
			r.skips[1].From = r.skips[0].From
			r.skips = r.skips[1:]
		}
		s.zxid = to // not skipTo: earlier etcd revisions remain this cluster's own
	}
	r.zxid, r.timeMS = s.zxid, nowMS
}
