package simulation

import (
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// The promises that sessionModel checks. They are repeated here, so that it does not follow a
// mistake in the service's constants.
const (
	serverLease  = 3 * time.Second
	clockStepMax = time.Second // of the cluster clock, unless slow commits have raised its slack
	slackMax     = 4 * time.Second
	driftMargin  = 8 // clients and servers give up this fraction of an interval
	// rounding is the only fixed tolerance: the service counts in milliseconds.
	rounding = 3 * time.Millisecond
)

// sessionModel checks every interval on which sessions and TTL nodes rely, in true time. The
// margins of those intervals add up, so a client would rarely notice that one is missing. Each is
// therefore checked by itself, and allows only for what the servers' clocks have actually gained or
// lost meanwhile.
type sessionModel struct {
	*servers
	clockModel
	leases   map[session.Server]*modelLease
	sessions map[session.ID]*modelSession
	touched  map[string]time.Time // TTL nodes, by path
}

type modelLease struct {
	boot    session.Boot
	beat    uint64
	renewed time.Time
	ended   bool
}

type modelSession struct {
	server   session.Server
	attempt  session.Attempt
	timeout  time.Duration
	detached time.Time // zero while it is attached
	reliedOn time.Time // when the latest request on which a client relies was sent
	attaches [][]byte  // the commands that have reattached it
}

func newSessionModel(s *servers) *sessionModel {
	m := &sessionModel{
		servers: s, leases: map[session.Server]*modelLease{}, sessions: map[session.ID]*modelSession{}, touched: map[string]time.Time{},
		clockModel: newClockModel(s.truth.st.Sessions()),
	}
	s.truth.observe(m.follow)
	return m
}

// lasted reports whether d can have been measured since t, by the leaders and the given servers. See
// [clock.skewSince] for suspension.
func (c *cluster) lasted(t time.Time, d, suspension time.Duration, servers ...session.Server) bool {
	for _, n := range c.nodes {
		if n == c.leader || !n.ledUntil.Before(t) || slices.Contains(servers, session.Server(n.id)) {
			gained, _ := n.clock.skewSince(t, suspension)
			d -= gained
		}
	}
	return time.Since(t) >= d-rounding
}

func (m *sessionModel) follow(s *step) {
	if slices.ContainsFunc(s.effects, func(e state.Effect) bool { return e.Kind == state.Ticked }) {
		m.sampleClients()
		m.tick(m.cluster, m.truth.st.Sessions()) // before the expiries that it causes
	}
	for i := range s.effects {
		switch e := &s.effects[i]; e.Kind {
		case state.Renewed:
			m.sampleClients()
			m.renew(e)
		case state.LeaseEnded:
			m.endLease(e.Server)
		case state.Opened, state.Attached:
			m.attach(e)
		case state.Ended:
			if e.Code == wire.CodeSessionExpired && !s.requested {
				m.expire(e.Session, e.Zxid)
			}
			delete(m.sessions, e.Session)
		case state.Replied:
			if e.Replayed {
				m.count("reply replayed")
			}
		}
	}
	for _, c := range s.changes {
		m.followTTL(c, s.requested)
	}
}

func (m *sessionModel) renew(e *state.Effect) {
	switch last := m.leases[e.Server]; {
	case last == nil:
	case e.Boot < last.boot || e.Boot == last.boot && e.Number <= last.beat:
		m.fail("S1: beat %d of boot %d renews the lease of server %d after beat %d of boot %d", e.Number, e.Boot, e.Server, last.beat, last.boot)
	case e.Boot > last.boot:
		m.detach(e.Server)
	}
	m.leases[e.Server] = &modelLease{boot: e.Boot, beat: e.Number, renewed: time.Now()}
}

func (m *sessionModel) endLease(server session.Server) {
	lease := m.leases[server]
	if !m.elapsed(lease.renewed, serverLease) {
		m.fail("S2: the lease of server %d ends %v after its renewal", server, time.Since(lease.renewed))
	}
	lease.ended = true
	m.detach(server)
}

func (m *sessionModel) detach(server session.Server) {
	for _, s := range m.sessions {
		if s.server == server && s.detached.IsZero() {
			s.detached = time.Now()
		}
	}
}

func (m *sessionModel) attach(e *state.Effect) {
	if e.Code != wire.CodeOK {
		return
	}
	if lease := m.leases[e.Server]; lease == nil || lease.ended || lease.boot != e.Boot {
		m.fail("S1: session %v attaches to boot %d of server %d, which has no lease", e.Session, e.Boot, e.Server)
	}
	s := m.sessions[e.Session]
	switch {
	case (s == nil) != (e.Kind == state.Opened):
		m.fail("S1: session %v is opened twice, or attached after its end", e.Session)
		return
	case s == nil:
		s = &modelSession{timeout: time.Duration(e.TimeoutMS) * time.Millisecond}
		m.sessions[e.Session] = s
	case e.Attempt < s.attempt || e.Attempt == s.attempt && (e.Server != s.server || !s.detached.IsZero()):
		m.fail("S1: the late attempt %d takes back session %v after attempt %d", e.Attempt, e.Session, s.attempt)
	case !s.detached.IsZero():
		m.count("detached session reattached")
	}
	if e.Kind == state.Attached && e.Attempt > s.attempt {
		s.attaches = append(s.attaches, m.ledger.commands[len(m.ledger.commands)-1].Cmd)
	}
	s.server, s.attempt, s.detached = e.Server, e.Attempt, time.Time{}
}

func (m *sessionModel) expire(id session.ID, zxid znode.Zxid) {
	m.sampleClients()
	m.noneBelieves(id, zxid)
	s, suspension := m.sessions[id], clockStepMax
	if s.detached.IsZero() {
		m.count("attached session expired")
	} else {
		m.count("detached session expired")
		suspension = m.slackSince(s.reliedOn)
	}
	switch {
	case !m.lasted(s.reliedOn, s.timeout, suspension, s.server):
		m.fail("S3: session %v expires %v after a request that its client relies on; the timeout is %v", id, time.Since(s.reliedOn), s.timeout)
	case !m.elapsed(s.detached, s.timeout):
		m.fail("S3: session %v expires %v after it was detached; the timeout is %v", id, time.Since(s.detached), s.timeout)
	}
}

// noneBelieves checks that no client still relies on a session that the service expires. That is
// promised only while its server's clock stays within the margin, which a leap can exceed although
// it is too short to count as a suspension. S3 still bounds the expiry then.
func (m *sessionModel) noneBelieves(id session.ID, zxid znode.Zxid) {
	if s := m.sessions[id]; s != nil && s.detached.IsZero() {
		gained, _ := m.nodes[s.server-1].clock.skewSince(s.reliedOn, 0)
		if gained > s.timeout/driftMargin {
			return
		}
	}
	for _, c := range m.dialed {
		if info := c.Session(); info.ID == id && info.Valid() {
			m.fail("P5: transaction %d expires session %v, on which its client relies for another %v", zxid, id, info.ValidFor())
		}
	}
}

func (m *sessionModel) sampleClients() {
	m.dialed = slices.DeleteFunc(m.dialed, func(c *client.Client) bool {
		state, _ := c.State()
		return state.Final()
	})
	for _, c := range m.dialed {
		m.sample(c)
	}
}

// sample notes what a client relies on.
func (m *sessionModel) sample(c *client.Client) {
	if info := c.Session(); !info.ValidUntil.IsZero() {
		m.rely(info.ID, session.Server(info.Server), info.ValidUntil.Add(-info.Timeout+info.Timeout/driftMargin))
	}
}

// rely notes that a server has responded to a request, and checks that its lease covered that.
func (m *sessionModel) rely(id session.ID, server session.Server, sent time.Time) {
	s, lease := m.sessions[id], m.leases[server]
	if s == nil || lease == nil || sent.Before(s.reliedOn) {
		return
	}
	s.reliedOn = sent
	_, lost := m.nodes[server-1].clock.skewSince(lease.renewed, 0)
	if late := sent.Sub(lease.renewed); late > serverLease-serverLease/driftMargin+lost+rounding {
		m.fail("S4: session %v relies on a request sent %v after the lease of server %d was last renewed", id, late, server)
	}
}

// followTTL checks that no TTL node or etcd lease expires early.
func (m *sessionModel) followTTL(c znode.Change, requested bool) {
	switch {
	case c.New != nil && c.New.Kind() == znode.TTL:
		m.touched[c.Path] = time.Now()
	case c.New == nil && c.Old.Kind() == znode.TTL && !requested:
		m.count("TTL expired")
		// The leader also times TTLs on its own clock, but must start over after a suspension.
		ttl := time.Duration(c.Old.Record().TTLMS) * time.Millisecond
		if !m.elapsed(m.touched[c.Path], ttl) && !m.lasted(m.touched[c.Path], ttl, 0) {
			m.fail("S5: %s expires %v after it was renewed for %v", c.Path, time.Since(m.touched[c.Path]), ttl)
		}
	}
}
