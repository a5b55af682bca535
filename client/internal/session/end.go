package session

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// A Rejection is a server's error for the whole session or connection, rather than for one call.
type Rejection struct {
	Code   wire.Code
	Detail string
}

func (r *Rejection) Error() string {
	if r.Detail == "" {
		return r.Code.Error()
	}
	return r.Code.Error() + ": " + r.Detail
}

// Is reports whether target is r.Code.
func (r *Rejection) Is(target error) bool { return target == error(r.Code) }

// OtherCluster is the error for a server that belongs to a different cluster than the session.
type OtherCluster struct{ Own, Reached wire.Cluster }

func (o *OtherCluster) Error() string {
	return fmt.Sprintf("this server belongs to cluster %v, and the session to cluster %v: was the address given to another cluster?", o.Reached, o.Own)
}

// DetailOf returns the explanation in a server's rejection.
func DetailOf(err error) string {
	if r, ok := errors.AsType[*Rejection](err); ok {
		return r.Detail
	}
	return ""
}

// EndBecause returns the [End] for a call whose session has ended because of err.
func EndBecause(state State, err error) *End {
	return &End{State: state, Detail: DetailOf(err), Login: errors.Is(err, wire.CodeAuthFailed)}
}

// BeginClose records that the user is closing the session. From now on, cause is reported as the
// reason however the session ends.
func (s *Session) BeginClose(cause error) { s.closing = cause }

// SetExporting records whether the session is being handed over to another process. While it is,
// the session sends no writes of its own, because they would invalidate the write count in the
// handover token.
func (s *Session) SetExporting(yes bool) { s.exporting = yes }

// Expire handles termination of the session by the service. If [Config].Renewal allows it, a new
// session follows; otherwise the state is final.
func (s *Session) Expire(err error) {
	if s.state.Final() || s.id == 0 && !s.omitted && !s.displaced {
		return
	}
	if s.config.Renewal == RenewIfSafe && s.closing == nil && s.obstacle == "" {
		s.obstacle = s.renewalObstacle()
	}
	if s.config.Renewal == RenewNever || s.closing != nil || s.obstacle != "" {
		s.End(Expired, err)
		return
	}
	s.renewSession(err)
}

// Displace is like Expire for a session whose servers' addresses now belong to another cluster.
func (s *Session) Displace(err error) {
	s.displaced = s.config.Renewal == RenewIfSafe
	s.Expire(err)
}

// Forfeit ends a session that [RenewIfSafe] has opened, because the renewal has turned out to be
// unsafe. It sends no more writes, and closes the session first to delete its nodes.
func (s *Session) Forfeit(obstacle string, now time.Time) {
	if s.obstacle != "" {
		return
	}
	s.obstacle, s.holding = obstacle, true
	cl := request(&wire.Request{Kind: wire.CloseSession})
	cl.Urgent = true
	s.Submit(cl, now)
}

// Obstacle returns why [RenewIfSafe] did not replace the expired session, or "".
func (s *Session) Obstacle() string { return s.obstacle }

// renewSession discards the ended session's state and prepares for the next session, which will
// query the outcomes of writes already sent.
func (s *Session) renewSession(err error) {
	s.link.end()
	s.ended = err
	s.renewals++
	s.home, s.displaced = s.cluster, false
	s.queryLater()
	s.endCalls(Expired, err)
	s.watches.endAll(&s.ready, err)
	s.streams.interrupt()
	s.identity, s.belief = identity{timeout: s.timeout, limits: s.limits}, session.Belief{}
	s.state, s.err = Renewing, err
	s.tickIn(0)
}

// End moves to a final state, Expired or Closed, with reason err, and terminates all calls and
// watches. Subsequent calls have no effect.
func (s *Session) End(state State, err error) {
	if s.state.Final() {
		return
	}
	if s.closing != nil {
		state, err = Closed, s.closing
	}
	s.link.end()
	s.state, s.err, s.ended = state, err, err
	s.belief.Ended()
	s.endCalls(state, err)
	s.giveUpQueries(func(*query) bool { return true })
	s.watches.endAll(&s.ready, err)
	for _, st := range s.streams.watches {
		s.endStream(st, err)
	}
}

// endCalls ends every call because the session has ended.
func (s *Session) endCalls(state State, err error) {
	for _, cl := range slices.Concat(s.queue.inFlight, s.queue.waiting) {
		end := EndBecause(state, err)
		end.Unknown = cl.seq != 0 && cl.sent
		if end.Unknown {
			end.Write, _ = s.WriteOf(cl)
		}
		s.finish(cl, end)
	}
	s.queue = queue{}
}

// tickIn schedules a [Session.Tick] after d or at the earliest query deadline, whichever is sooner.
// d is 0 if nothing else is due.
func (s *Session) tickIn(d time.Duration) {
	for _, q := range s.queries {
		if left := max(1, q.deadline.Sub(s.now)); d == 0 || left < d {
			d = left
		}
	}
	if d > 0 {
		s.ready.Tick = d
	}
}
