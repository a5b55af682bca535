package client

import "time"

// State is a client's session state. See the package documentation for transitions.
type State uint8

const (
	Connecting State = iota // no session yet
	Connected               // attached to a server
	Suspended               // disconnected, but the session may be alive; calls block
	Renewing                // replacing an expired session (Config.Renew); calls block
	Expired                 // session expired or credentials rejected; final
	Closed                  // closed or handed over; final
)

// String returns the state in lower case.
func (s State) String() string {
	return [...]string{"connecting", "connected", "suspended", "renewing", "expired", "closed"}[s]
}

// Final reports whether s is a terminal state: [Expired] or [Closed], but not [Renewing].
func (s State) Final() bool { return s >= Expired }

// status holds the state last published to users, and whether the client is shutting down or moving
// to another server. It is guarded by Client.mu.
type status struct {
	state     State
	changed   chan struct{} // closed at the next change
	lostAt    time.Time     // when the newest connection was lost
	closing   bool          // Close was called
	exporting bool          // Export was called
	moving    bool          // the session has left its server for a better one

	certificate certificateExpiry
}

func (s *status) set(state State) {
	if s.state == Connected {
		s.lostAt = time.Now()
	}
	s.state = state
	close(s.changed)
	s.changed = make(chan struct{})
}

// State returns the session state and a channel that is closed when it changes. Rapid changes may
// be coalesced; use [SessionInfo].Renewals to detect a new session.
func (c *Client) State() (State, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.status.state, c.status.changed
}

// Err returns nil while connected and the latest connection error while connecting or suspended.
// During renewal it also includes why the previous session ended. In a final state it returns
// [ErrSessionExpired], [ErrAuthFailed], [ErrClosed] or [ErrHandedOver], possibly wrapped.
func (c *Client) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, err := c.state()
	return err
}

// addState records in e the state of the session and the reason for it.
func (c *Client) addState(e *WaitError) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.State, e.overdue = c.status.state, c.renewalOverdue()
	_, e.Last = c.state()
}

// SessionInfo is a client-side snapshot of the session.
type SessionInfo struct {
	ID      SessionID     // 0 while no session is open
	Timeout time.Duration // as granted by the service
	Server  uint64        // ID of the current or most recent server

	// Renewals counts the sessions that expired and were replaced ([Config].Renew). Comparing it
	// with an earlier value detects every expiry.
	Renewals int

	// ValidUntil is the earliest time the session could expire: when the latest acknowledged
	// request was first sent, plus the timeout, minus a margin for clock drift. Every response
	// extends it. It is zero before the first response, after expiry, and once [Client.Close] is
	// called.
	ValidUntil time.Time
}

// Valid reports whether the session is guaranteed to be alive. It also checks the wall clock,
// because the monotonic clock stops during system suspend.
func (i SessionInfo) Valid() bool { return i.ValidFor() > 0 }

// ValidFor returns how much longer the session is guaranteed to live without another response, or 0
// if it may have expired. Like [SessionInfo.Valid], it checks both clocks.
func (i SessionInfo) ValidFor() time.Duration {
	if i.ValidUntil.IsZero() {
		return 0
	}
	now := time.Now()
	return max(0, min(i.ValidUntil.Sub(now), i.ValidUntil.Round(0).Sub(now.Round(0))))
}

// Session returns the current session information.
func (c *Client) Session() SessionInfo {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	info := SessionInfo{
		ID: c.session.ID(), Timeout: c.session.Timeout(), Server: uint64(c.session.Server()), Renewals: c.session.Renewals(),
	}
	if left, ok := c.validFor(now); ok {
		info.ValidUntil = now.Add(left)
	}
	return info
}

// validFor returns how long after now the session is guaranteed to be alive; the duration is
// negative if the guarantee has lapsed. It returns false if there never was a guarantee or the
// client is closing. The caller must hold mu.
func (c *core) validFor(now time.Time) (time.Duration, bool) {
	left, ok := c.session.ValidFor(now)
	c.deliver() // ValidFor may have detected a system suspend
	// A closing session may already be gone, with the response still in flight.
	if c.status.closing || c.cfg.Level == Stale {
		return 0, false
	}
	return left, ok
}
