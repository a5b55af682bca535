package server

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/internal/standby"
	"github.com/coxswain-io/coxswain/wire"
)

// standbyShare is how much more of the memory for data a cluster with a standby may fill, as a divisor.
// That is three quarters of the limit in all, which stays below [criticalShare].
const standbyShare = 8

// standbyFloor returns the size that the data may reach on account of a standby, or 0 without one. A
// source accepts writes until its own measurement says that it is full. With the same threshold, its
// standby would be full too, and could neither take the last of them nor free memory to resume.
func (r *resources) standbyFloor(data uint64) uint64 {
	var following bool
	r.replica.read(func(st *store) {
		following = slices.ContainsFunc(st.Mirrors(), func(m wire.MirrorState) bool { return m.Phase == wire.MirrorStandby })
	})
	if !following {
		return 0
	}
	used, usable := r.memory.Used()
	extra := usable / standbyShare
	if r.full.Load() { // hysteresis, which must end above the source's threshold
		extra -= extra / 4
	}
	return data + usable + extra - min(used, usable+extra)
}

// mirrorProblems lists the standby states that are problems once they have lasted for grace. Anyone
// can read problems in /readyz, so they contain neither paths nor a mirror's error text.
var mirrorProblems = []struct {
	state          standby.State
	grace          time.Duration
	code           health.Code
	what, do, over string
}{
	{
		state: standby.Stalled, code: health.MirrorStalled, what: "mirroring has stalled or lags",
		do: "see cox mirror status; check that cox mirror run is running and can reach the source", over: "no standby is stalled",
	},
	{
		state: standby.Resynchronizing, grace: standby.StalledAfter, code: health.MirrorIncomplete, what: "the mirror's copy is incomplete",
		do: "see cox mirror status; if the copy does not advance, check cox mirror run", over: "no standby is incomplete",
	},
	{
		state: standby.Promoting, grace: standby.StalledAfter, code: health.PromotionUnfinished, what: "an unfinished promotion blocks writes",
		do: "see cox mirror status, and run cox mirror promote again", over: "no promotion is unfinished",
	},
}

func (m *monitor) mirrors() (all []wire.MirrorState) {
	m.replica.read(func(st *store) { all = slices.Clone(st.Mirrors()) })
	return all
}

// checkMirrors reports the standbys that are not ready for a failover. Only the leader reports them,
// because another server's records may be outdated.
func (m *monitor) checkMirrors(now time.Time) {
	since, lasted := map[string]time.Time{}, map[standby.State][]time.Duration{}
	for _, record := range m.mirrors() {
		state := standby.StateOf(&record, now)
		if state == standby.Following || state == standby.Promoted {
			continue
		}
		began, known := m.notFollowing[record.Path]
		if !known {
			began = now
		}
		since[record.Path] = began
		lasted[state] = append(lasted[state], now.Sub(began))
	}
	m.notFollowing = since
	for _, p := range mirrorProblems {
		if !m.raft.IsLeader() {
			m.problems.Forget(p.code)
			continue
		}
		overdue := slices.DeleteFunc(lasted[p.state], func(d time.Duration) bool { return d < p.grace })
		if len(overdue) == 0 {
			m.problems.End(now, p.code, uint64(m.me), p.over)
			continue
		}
		what := p.what + " in a standby"
		if len(overdue) > 1 {
			what = fmt.Sprintf("%s in %d standbys", p.what, len(overdue))
		}
		m.problems.Begin(health.Problem{Code: p.code, Server: uint64(m.me), Since: now.Add(-slices.Max(overdue)), What: what, Do: p.do})
	}
}

func (m *monitor) writeMirrorMetrics(w io.Writer) {
	now, counts := time.Now(), map[standby.State]uint64{}
	var highest time.Duration
	for _, record := range m.mirrors() {
		counts[standby.StateOf(&record, now)]++
		if lag, known := standby.Lag(&record, now); known {
			highest = max(highest, lag)
		}
	}
	for _, state := range standby.States {
		metric.Mirrors.With("state", string(state)).WriteUint(w, counts[state])
	}
	metric.MirrorLagSeconds.Write(w, highest.Seconds())
}
