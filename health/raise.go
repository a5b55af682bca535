package health

import (
	"fmt"
	"time"
)

// RaiseState says whether the feature level will rise by itself.
type RaiseState string

// The states of a [Raise].
const (
	RaisePending RaiseState = "pending" // the level rises once InSeconds have passed
	RaiseWaiting RaiseState = "waiting" // the level cannot rise until Reason no longer holds
	RaiseHeld    RaiseState = "held"    // the level rises only when an operator raises it
)

// Raise describes the automatic raise of the feature level.
type Raise struct {
	To        uint64     `json:"to"`                   // the level to raise to
	State     RaiseState `json:"state"`                // pending, waiting or held
	InSeconds int64      `json:"in_seconds,omitempty"` // the time until a pending raise
	Reason    string     `json:"reason,omitempty"`     // why the raise is waiting
}

// Due reports whether the level should rise now.
func (r *Raise) Due() bool { return r.State == RaisePending && r.InSeconds <= 0 }

// String describes the raise in one sentence without a full stop.
func (r *Raise) String() string {
	switch {
	case r.State == RaiseHeld:
		return fmt.Sprintf("the raise to feature level %d is on hold; to end the hold, run coxswain members level %[1]d", r.To)
	case r.Due():
		return fmt.Sprintf("the feature level is about to rise to %d", r.To)
	case r.State == RaisePending:
		return fmt.Sprintf("the feature level rises to %d in %s; to keep the option of a rollback, run coxswain members level hold",
			r.To, Lasted(time.Duration(r.InSeconds)*time.Second))
	}
	return fmt.Sprintf("the raise to feature level %d is waiting: %s", r.To, r.Reason)
}

// combineRaises sets c.Raise. One server's hold stops the raise. Otherwise every server must agree
// to it, and the one with the longest delay determines its time.
func (c *Cluster) combineRaises() {
	var to uint64
	for _, s := range c.Servers {
		if s.Report != nil && s.Report.Raise != nil {
			to = max(to, s.Report.Raise.To)
		}
	}
	c.Raise = nil
	if to <= c.Level {
		return
	}
	c.Raise = &Raise{To: to, State: RaisePending}
	for _, s := range c.Servers {
		r := s.raise(to)
		switch {
		case r.State == RaiseHeld:
			*c.Raise = r
			return
		case c.Raise.State != RaisePending:
		case r.State != RaisePending, r.InSeconds > c.Raise.InSeconds:
			*c.Raise = r
		}
	}
}

// raise returns the server's view of the raise to the given level.
func (s *Server) raise(to uint64) Raise {
	var why string
	switch r := s.Report; {
	case r != nil && r.Raise != nil && r.Raise.To == to:
		return *r.Raise
	case !s.Answers:
		why = "does not respond"
	case r == nil || !r.Ready:
		why = "is not ready"
	default:
		why = "has not been upgraded"
	}
	return Raise{To: to, State: RaiseWaiting, Reason: fmt.Sprintf("server %d %s", s.ID, why)}
}
