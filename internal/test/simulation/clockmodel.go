package simulation

import (
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/session"
)

// clockModel compares the cluster clock with the true time.
type clockModel struct {
	clockReading
	past    []pastReading
	ticked  time.Time
	counted time.Time // the true time that the steps so far have used up
	gains   []skew    // the parts of steps for which no true time was left
}

type clockReading struct{ clock, slack time.Duration }

// A pastReading is one from which deadlines were set until the next step.
type pastReading struct {
	clockReading
	until time.Time
}

func readClock(t *session.Table) clockReading {
	return clockReading{time.Duration(t.Clock()) * time.Millisecond, time.Duration(t.Slack()) * time.Millisecond}
}

func newClockModel(t *session.Table) clockModel { return clockModel{clockReading: readClock(t)} }

// tick checks S2 for a step that has just been applied to t.
func (m *clockModel) tick(c *cluster, t *session.Table) {
	now, before := time.Now(), m.clockReading
	m.clockReading, m.past = readClock(t), append(m.past, pastReading{before, now})
	step := m.clock - before.clock
	if step <= 0 || step > before.slack || m.slack < clockStepMax || m.slack > slackMax {
		c.fail("S2: the cluster clock advances by %v, and its slack goes from %v to %v", step, before.slack, m.slack)
	}
	if earliest := now.Add(-before.slack); m.counted.Before(earliest) {
		m.counted = earliest
	}
	m.counted = m.counted.Add(step)
	if gain := m.counted.Sub(now); gain > 0 {
		m.gains, m.counted = append(m.gains, skew{m.ticked, now, gain}), now
		m.checkGain(c)
	}
	m.ticked = now
}

// checkGain checks that the servers' clocks account for the cluster clock's lead over each reading.
func (m *clockModel) checkGain(c *cluster) {
	var suspension time.Duration // a step counts one as at most the slack
	for _, r := range slices.Backward(m.past) {
		suspension = max(suspension, r.slack)
		if advanced := m.clock - r.clock; !c.lasted(r.until, advanced-r.slack, suspension) {
			c.fail("S2: the cluster clock advances by %v in %v, with a slack of %v", advanced, time.Since(r.until), r.slack)
			return
		}
	}
}

// slackSince returns the largest slack since t.
func (m *clockModel) slackSince(t time.Time) time.Duration {
	slack := m.slack
	for _, r := range m.past {
		if !r.until.Before(t) {
			slack = max(slack, r.slack)
		}
	}
	return slack
}

// elapsed reports whether the cluster clock can have measured d since t. It does not allow for time
// from before t, because the service must pad its deadlines for that.
func (m *clockModel) elapsed(t time.Time, d time.Duration) bool {
	for _, gain := range m.gains {
		if !gain.from.Before(t) {
			d -= gain.by
		}
	}
	return time.Since(t) >= d-rounding
}
