package timekeeper

import (
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/session"
)

const (
	// stepEveryMS is the interval between steps, unless their commits take longer.
	stepEveryMS = 500

	// The slack is set to cover slackCommits times the duration of the latest commit, because on a
	// slow disk an occasional commit takes several times as long as the others.
	slackCommits = 4

	// marginMS is additional slack. It covers the caller's tick interval and tolerates a slightly
	// late renewal.
	marginMS = 400

	// riseMaxMS limits what one step adds to the slack, so that a single stall delays later
	// expiries only a little.
	riseMaxMS = 500

	// Unneeded slack shrinks by 1/fallDivisor of the elapsed time, or 10 ms per second. That is
	// slow enough to still cover slow commits that recur.
	fallDivisor = 100

	// spareMaxMS is the most by which the slack may exceed what the last recentCommits commits
	// needed. Slack delays every expiry, so this limit lets locks fail over quickly again within a
	// few seconds after a slow period.
	spareMaxMS    = 500
	recentCommits = 10
)

// A Keeper is one server's view of the cluster clock. Its zero value matches a new session table.
// It is safe for concurrent use. No other lock is acquired while its mutex is held.
type Keeper struct {
	mu      sync.Mutex
	clock   session.Clock // the clock's value after the latest applied step
	slack   session.Clock // the clock's slack after that step
	counted session.Mono  // the local time up to which elapsed time has been added to clock

	dueAt   session.Mono  // when this server's latest step became due
	pending bool          // the step due at dueAt has not been applied
	commit  session.Clock // commit time of the latest step; 0 if another server proposed it

	recent  [recentCommits]session.Clock // ring buffer of recent values of commit
	applied uint                         // number of applied steps; indexes recent
}

// Loaded records that t has been loaded from a snapshot.
func (k *Keeper) Loaded(t *session.Table, now session.Mono) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.clock, k.slack, k.counted = t.Clock(), t.Slack(), now
	k.pending, k.commit = false, 0
}

// Applied records that a step of any server has been applied to t.
func (k *Keeper) Applied(t *session.Table, now session.Mono) {
	k.mu.Lock()
	defer k.mu.Unlock()
	step := session.Mono(t.Clock() - k.clock)
	from := max(k.counted, now-session.Mono(k.slack))
	k.clock, k.slack, k.counted = t.Clock(), t.Slack(), min(from+step, now)
	k.commit = 0
	if k.pending {
		k.commit = session.Clock(now - k.dueAt)
	}
	k.recent[k.applied%recentCommits] = k.commit
	k.applied++
	k.pending = false
}

// Due reports whether the leader should propose a step. If so, the leader must then call Step or
// Cancel. The leader calls Due about every 100 ms. urgent skips the usual interval.
func (k *Keeper) Due(now session.Mono, urgent bool) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	waited := now - k.dueAt
	// Wait for the pending step. A second step from the same clock value would have no effect.
	if k.pending && waited < session.SlackMaxMS {
		return false
	}
	if !urgent && waited < stepEveryMS {
		return false
	}
	k.dueAt, k.pending = now, true
	return true
}

// Cancel records that the step which was due is not proposed.
func (k *Keeper) Cancel() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.pending = false
}

// Step returns how far to advance t's clock, and the slack that it should have afterwards.
func (k *Keeper) Step(t *session.Table, now session.Mono) (step, slack session.Clock) {
	k.mu.Lock()
	defer k.mu.Unlock()
	step = min(session.Clock(now-k.counted), t.Slack())
	kept := min(t.Slack()-step/fallDivisor, slackFor(slices.Max(k.recent[:]))+spareMaxMS)
	return step, min(max(slackFor(k.commit), kept), t.Slack()+riseMaxMS)
}

func slackFor(commit session.Clock) session.Clock {
	return stepEveryMS + slackCommits*commit + marginMS
}
