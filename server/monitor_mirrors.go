package server

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/standby"
	"github.com/coxswain-io/coxswain/wire"
)

// mirrorProblems lists the standby states that are problems once they have lasted for grace. Anyone
// can read problems in /readyz, so they contain neither paths nor a mirror's error text.
var mirrorProblems = []struct {
	state          standby.State
	grace          time.Duration
	code           health.Code
	what, do, over string
	source         bool // the subtree may be a mirror's source rather than a standby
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
		do: "see cox mirror status, and run cox mirror switch or promote again", over: "no promotion is unfinished",
	},
	{
		state: standby.Switching, code: health.SwitchUnfinished, what: "a switch-over blocks writes", source: true,
		do: "if cox mirror switch is not running, run it again, or add --undo", over: "no switch-over is under way",
	},
	{
		state: standby.Superseded, code: health.SourceSuperseded, what: "another cluster has taken over the writes", source: true,
		do: "move the clients to the successor that cox mirror status names, and follow its advice", over: "no subtree is superseded",
	},
	{
		state: standby.Split, code: health.MirrorSplit, what: "two clusters accept writes", source: true,
		do: "after a failover, cox mirror promote --from in the promoted cluster makes its source read-only, and deletes nothing; " +
			"after a rehearsal, make the promoted copy a standby again (see cox help mirror)",
		over: "no subtree has two writable copies",
	},
	{
		state: standby.Promoted, code: health.FailoverUnconfirmed, what: "the former source may still accept the writes that a failover has taken over", source: true,
		do: "when it returns, repeat cox mirror promote --from, unless a running mirror ends this problem; " +
			"if it is gone for good, run cox mirror source-gone",
		over: "no failover has an unconfirmed source",
	},
}

const (
	// failedStartFor is how long a failed start is reported. It is twice the longest pause that
	// Kubernetes makes before it restarts a container.
	failedStartFor = 10 * time.Minute

	// failedStartsMax bounds [failedStarts]. One entry suffices to raise the problem.
	failedStartsMax = 64
)

// failedStarts maps the root of each mirror that has reported a failure before its first batch to
// the time of its latest such report. The replicated state has no record of a mirror until its
// first batch, so each server tracks these failures locally.
type failedStarts map[string]time.Time

// observe records the outcome of c, which may be nil. timeMS is the time of its log entry, so that
// old failures do not appear recent when the log is replayed.
func (f *failedStarts) observe(c *wire.MirrorCommand, effects []state.Effect, timeMS int64) {
	if c == nil || len(effects) == 0 {
		return
	}
	last := &effects[len(effects)-1]
	if last.Kind != state.Replied || last.Reply == nil || last.Replayed {
		return
	}
	now := time.UnixMilli(timeMS)
	maps.DeleteFunc(*f, func(_ string, failed time.Time) bool { return now.Sub(failed) >= failedStartFor })
	switch code := wire.OutcomeCode(last.Reply); {
	case code == wire.CodeOK:
		delete(*f, c.Path)
	// NoNode means that the mirror has no record yet. It also shows that the sender is authorized,
	// because Apply checks permissions before it looks for the record.
	case code == wire.CodeNoNode && c.Action == wire.MirrorReport && c.Problem != "" && len(*f) < failedStartsMax:
		if *f == nil {
			*f = failedStarts{}
		}
		(*f)[c.Path] = now
	}
}

// startFailed reports whether a mirror has recently failed to start.
func (m *monitor) startFailed(now time.Time) (recently bool) {
	m.replica.read(func(st *store) {
		for _, failed := range st.failedStarts {
			recently = recently || now.Sub(failed) < failedStartFor
		}
	})
	return recently
}

func (m *monitor) mirrors() (all []wire.MirrorState) {
	m.replica.read(func(st *store) { all = slices.Clone(st.Mirrors()) })
	return all
}

// checkMirrors reports the standbys that are not ready for a failover. Only the leader reports
// them, because another server's records may be outdated.
func (m *monitor) checkMirrors() {
	m.mirrorsMu.Lock()
	defer m.mirrorsMu.Unlock()
	now := time.Now()
	since, lasted := map[string]time.Time{}, map[standby.State][]time.Duration{}
	records := m.mirrors()
	m.checkRevocations(now, records)
	for _, record := range records {
		state := standby.StateOf(&record, now)
		if state == standby.Following || state == standby.Promoted && !standby.Unconfirmed(&record) {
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
		if len(overdue) == 0 && p.state == standby.Stalled && m.startFailed(now) {
			m.problems.Begin(health.Problem{
				Code: p.code, Server: uint64(m.me), Since: now, What: "a mirror has failed before its first batch",
				Do: fmt.Sprintf("see the output of cox mirror run; this ends when it starts, or %d minutes after its last attempt", failedStartFor/time.Minute),
			})
			continue
		}
		if len(overdue) == 0 {
			m.problems.End(now, p.code, uint64(m.me), p.over)
			continue
		}
		noun := "standby"
		if p.source {
			noun = "subtree"
		}
		what := fmt.Sprintf("%s in a %s", p.what, noun)
		if len(overdue) > 1 {
			what = fmt.Sprintf("%s in %d %ss", p.what, len(overdue), noun)
		}
		m.problems.Begin(health.Problem{Code: p.code, Server: uint64(m.me), Since: now.Add(-slices.Max(overdue)), What: what, Do: p.do})
	}
}

// checkRevocations reports users and rights that were revoked in a standby on this cluster, but may
// still work in the standby's source cluster.
func (m *monitor) checkRevocations(now time.Time, records []wire.MirrorState) {
	if !m.raft.IsLeader() {
		m.problems.Forget(health.RevocationPending)
		return
	}
	pending := slices.ContainsFunc(records, func(r wire.MirrorState) bool { return len(r.Revoked) > 0 })
	m.problems.Set(now, pending, health.Problem{
		Code: health.RevocationPending, Server: uint64(m.me), What: "a user or right was revoked in this standby, but its source may still have it",
		Do: "revoke in the source what cox mirror status lists, and do not reuse those names until this problem has ended",
	}, "no revocation is pending")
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
