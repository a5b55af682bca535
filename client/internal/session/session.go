package session

import (
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Config configures a session.
type Config struct {
	Timeout time.Duration // requested session timeout
	Name    string        // client name, shown to operators
	Renewal Renewal       // whether to open a new session when the service ends the current one
	Stale   bool          // read without a session; ID is 0 and State reflects the connection

	// ReadOnly lets the server omit the session; see [wire.CanOmitSession]. ID is then 0.
	ReadOnly bool

	// Takeover is the session of another process to continue. The zero value opens a new session.
	Takeover Takeover
}

// A Renewal says when an expired session is replaced.
type Renewal uint8

const (
	RenewNever  Renewal = iota
	RenewIfSafe         // only in the same cluster, and if the session owned nothing that is lost
	RenewAlways
)

// A Takeover holds what a process needs to continue another process's session.
type Takeover struct {
	ID       session.ID
	Password wire.Password
	Timeout  time.Duration
	Attempt  session.Attempt // the new owner numbers its connection attempts above this
	LastZxid znode.Zxid
	LastSeq  session.Seq // number of the latest write; all writes have replies

	// Lasting means that the session is shared between processes, and owned by whichever attached
	// it last. Attempt and LastSeq are then unknown. The client does not ping to keep such a
	// session alive, and closes its side when another process attaches it.
	Lasting bool
}

// A Session is the client side of a session and, with [Config].Renewal, of its successors.
type Session struct {
	config Config
	now    time.Time // time of the current step; never decreases

	state     State
	err       error // the reason for the state
	ended     error // why the most recently ended session ended
	closing   error // the reason to report once the user has called Close; otherwise nil
	exporting bool  // the session is being handed over to another process
	renewals  int   // number of earlier sessions

	// For RenewIfSafe.
	home      wire.Cluster // the previous session's cluster; zero if unknown
	displaced bool         // another cluster has taken the place of the session's
	obstacle  string       // see [Session.Obstacle]
	holding   bool         // see [Session.HoldWrites]

	identity
	belief session.Belief
	clock  clock

	lastZxid znode.Zxid // highest zxid in any frame received
	lastXid  wire.Xid

	queue   queue
	queries []*query // pending queries for the write outcomes of ended sessions
	watches watches
	streams streams
	link    link
	ready   Ready

	uploadCut bool // the last connection timed out during an upload; see [Session.uploadGrace]
}

// identity is what the service has assigned to the session.
type identity struct {
	id       session.ID // 0 if no session is open
	password wire.Password
	timeout  time.Duration
	server   session.Server
	cluster  wire.Cluster // the session's cluster; zero if unknown
	limits   wire.Limits
	owned    owned
	omitted  bool // the server has accepted the client without a session; see [Config].ReadOnly

	// attemptBase is added to the number of each connection attempt. It is nonzero after this
	// process has taken over the session, because its attempt numbers must then exceed those of the
	// previous owner and differ from those of any competing takeover.
	attemptBase session.Attempt

	// unnumbered is set until the server has reported the last write sequence number of a session
	// that is shared between processes ([Takeover].Lasting).
	unnumbered bool

	// foreign is set if this process took over the session, and another process has taken it since
	// or may do so at any time. The outcomes of pending writes cannot be looked up then, because
	// the other process may have used the same sequence numbers.
	foreign bool
}

// New returns a session that the first handshake will open or take over.
func New(cfg Config, now time.Time) *Session {
	s := &Session{config: cfg, now: now, identity: identity{timeout: cfg.Timeout, limits: wire.DefaultLimits()}}
	s.clock.start(now)
	if t := &cfg.Takeover; t.ID != 0 {
		s.id, s.password, s.timeout, s.attemptBase = t.ID, t.Password, t.Timeout, t.Attempt
		s.lastZxid, s.watches.complete = t.LastZxid, t.LastZxid
		s.queue.acked, s.queue.lastSeq, s.queue.sentSeq = t.LastSeq, t.LastSeq, t.LastSeq
		s.unnumbered, s.foreign = t.Lasting, t.Lasting
	}
	return s
}

// at sets the time of the current step, without ever moving it backward. now may be earlier than
// the previous step, because concurrent callers read the clock before they take the lock.
func (s *Session) at(now time.Time) {
	if now.After(s.now) {
		s.now = now
	}
}

// Hello returns the first message for a new connection. Any previous connection must have ended.
func (s *Session) Hello(now time.Time) *wire.Hello {
	s.at(now)
	if s.id == 0 {
		s.belief = session.Belief{} // abandon any session that an earlier hello may have opened
	}
	lastZxid := s.lastZxid
	if s.config.Stale {
		lastZxid = 0 // stale reads accept a server no matter how far behind it is
	}
	attempt := s.attemptBase + s.belief.Begin(s.reading())
	if s.lasting() {
		attempt = 0 // the server chooses the attempt number
	}
	capabilities := wire.CanReportHidden
	if s.config.ReadOnly {
		capabilities |= wire.CanOmitSession
	}
	return &wire.Hello{
		Version:      s.version(),
		Capabilities: capabilities,
		SessionID:    s.id,
		Password:     s.password,
		TimeoutMS:    s.config.Timeout.Milliseconds(),
		Attempt:      attempt,
		LastZxid:     lastZxid,
		Name:         s.config.Name,
	}
}

// Sessionless reports whether the client reads without a session.
func (s *Session) Sessionless() bool { return s.config.Stale || s.omitted }

// lasting reports whether the session is shared with other processes.
func (s *Session) lasting() bool { return s.config.Takeover.Lasting && s.id == s.config.Takeover.ID }

// moved closes this process's side of a shared session, because another process has attached it. If
// answered is true, the server has replied to every write that it applied and will ignore the rest,
// so pending writes count as never sent. Otherwise their outcomes cannot be determined, because the
// other process may have used the same sequence numbers.
func (s *Session) moved(answered bool) error {
	for _, cl := range s.queue.inFlight {
		cl.sent = cl.sent && !answered
	}
	s.closing = nil // the session lives on in the other process
	err := &Rejection{wire.CodeSessionMoved, "another process has taken over the session"}
	s.End(Closed, err)
	return err
}

// version returns the protocol version that the session uses.
func (s *Session) version() wire.Version {
	if s.config.Stale {
		return wire.StaleVersion
	}
	return wire.ProtocolVersion
}

// ErrOldServer is the reason for not using a server whose release this client does not support.
var ErrOldServer error = &Rejection{wire.CodeVersionMismatch, "the server is too old for this client; upgrade it to 0.10.0 or later"}

// isOutdated reports whether w comes from a server that lacks stale reads, or could lose the events
// of one-shot watches when the session reattaches.
func (s *Session) isOutdated(w *wire.Welcome) bool {
	if s.config.Stale {
		return w.Code == wire.CodeVersionMismatch
	}
	return w.Code == wire.CodeOK && w.Capabilities&wire.CanReplayOneShots == 0
}

// Welcome handles the response to the latest hello. On success the session adopts the connection
// and sends, in order, requests to restore its watches, queries for the previous session's writes,
// and all pending calls.
func (s *Session) Welcome(w *wire.Welcome, now time.Time) error {
	s.at(now)
	omitted := s.config.ReadOnly && w.Capabilities&wire.CanOmitSession != 0
	switch {
	case s.state.Final():
		return s.ended
	case differ(s.cluster, w.Cluster) && (s.omitted || s.id != 0 && !w.Cluster.Related(s.cluster)):
		return &OtherCluster{Own: s.cluster, Reached: w.Cluster}
	case s.id == 0 && s.config.Renewal == RenewIfSafe && differ(s.home, w.Cluster):
		return &OtherCluster{Own: s.home, Reached: w.Cluster}
	case w.Code.EndsSession() && s.id == 0:
		return fmt.Errorf("the server rejected a new session: %v", w.Code)
	case s.isOutdated(w):
		return ErrOldServer
	case w.Code != wire.CodeOK:
		s.displaced = w.Code.EndsSession() && differ(s.cluster, w.Cluster) // by a restore
		if w.Code == wire.CodeLateAttempt {
			// The service has seen a higher connection attempt number than this process has sent.
			// If this process took over the session, that attempt came from another process, which
			// now has the session. Otherwise the service has merely applied this attempt twice.
			s.foreign = s.attemptBase != 0
		}
		return &Rejection{w.Code, w.Detail}
	case w.Version != s.version() || (w.SessionID == 0) != (s.config.Stale || omitted) || s.id != 0 && w.SessionID != s.id:
		return fmt.Errorf("unexpected welcome: protocol version %d, session %v", w.Version, w.SessionID)
	case s.id == 0:
		s.id, s.password, s.omitted = w.SessionID, w.Password, omitted
	case s.unnumbered:
		// Number this process's writes from the last sequence number that the server reports. The
		// session's previous owner has received its replies or stopped waiting for them.
		s.unnumbered = false
		s.queue.acked, s.queue.lastSeq, s.queue.sentSeq = w.LastSeq, w.LastSeq, w.LastSeq
	case w.LastSeq > s.queue.acked && s.lasting():
		// The service has applied writes for which this process has no reply. They may be its own
		// or another process's, so the session cannot continue here.
		return s.moved(false)
	case w.LastSeq < s.queue.acked:
		return &Rejection{wire.CodeSessionExpired, lostWrites(w.LastSeq, s.queue.acked)}
	case w.LastSeq > s.queue.sentSeq:
		s.foreign = true
		return &Rejection{wire.CodeSessionExpired, foreignWrites(w.LastSeq, s.queue.sentSeq)}
	}
	s.timeout = time.Duration(w.TimeoutMS) * time.Millisecond
	s.server, s.limits = w.Server, usable(w.Limits)
	s.cluster = w.Cluster
	s.lastZxid = max(s.lastZxid, w.Zxid)
	s.belief.Welcomed(s.belief.Attempt(), w.TimeoutMS)

	s.link.begin(s.now, s.belief.Attempt())
	s.state, s.err = Connected, nil
	s.queryOutcomes()
	s.restoreWatches()
	s.sendAll(true)
	s.tickIn(quietLimit(s.timeout) / 2)
	return nil
}

// differ reports whether two clusters are known to be different.
func differ(a, b wire.Cluster) bool { return a != b && a != wire.Cluster{} && b != wire.Cluster{} }

// Disconnected records that the connection closed with err. Pending calls are kept for the next
// connection.
func (s *Session) Disconnected(err error, now time.Time) {
	s.at(now)
	if !s.link.up {
		return
	}
	s.link.end()
	s.streams.interrupt()
	// Drop the reads that no caller waits for, including the requests that set and remove watches.
	s.queue.remove(func(cl *Call) bool {
		unwanted := cl.abandoned && cl.seq == 0 && cl.query == nil
		if unwanted {
			s.disarm(cl)
		}
		return unwanted
	})
	s.admit()
	s.state, s.err = Suspended, err
	s.tickIn(0)
}

// Unreached records why no server could be used. err is nil if none has failed yet.
func (s *Session) Unreached(err error) {
	switch {
	case s.state.Final():
	case s.state != Renewing:
		s.err = err
	case err != nil:
		s.err = fmt.Errorf("%w; opening another session: %w", s.ended, err)
	default:
		s.err = s.ended
	}
}

// lostWrites describes why a session whose latest writes the service has lost cannot continue.
func lostWrites(last, acked session.Seq) string {
	return fmt.Sprintf("the service has %d writes from this session but had acknowledged %d: it lost data or was restored from an older backup", last, acked)
}

// foreignWrites returns the error detail for a session that another process has written to. It
// cannot continue, because its next writes would reuse that process's sequence numbers and get its
// replies.
func foreignWrites(last, sent session.Seq) string {
	return fmt.Sprintf("the service has %d writes from this session but this client sent %d: another process has taken it over", last, sent)
}

// usable returns the server's limits l, with missing or out-of-range values replaced by the
// protocol defaults.
func usable(l wire.Limits) wire.Limits {
	own := wire.DefaultLimits()
	if l.Watches > 0 {
		own.Watches = l.Watches // the server's watch limit is configurable, and may exceed the default
	}
	for _, pair := range [...][2]*int64{
		{&l.FrameBytes, &own.FrameBytes}, {&l.DataBytes, &own.DataBytes}, {&l.Ops, &own.Ops},
		{&l.Window, &own.Window}, {&l.Watches, &own.Watches}, {&l.Page, &own.Page},
	} {
		if *pair[0] <= 0 || *pair[0] > *pair[1] {
			*pair[0] = *pair[1]
		}
	}
	return l
}
