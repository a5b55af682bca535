package client

import (
	"errors"
	"time"

	"github.com/coxswain-io/coxswain/client/internal/conn"
	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/wire"
)

// certificateExpiry records since when servers have rejected the client's certificate as expired.
// A successful handshake clears it. It is guarded by Client.mu.
type certificateExpiry struct {
	first    time.Time // when any server first did; see renewalOverdue
	majority time.Time // since when a majority of the servers has; see sessionLost
}

// checkCertificate records the dialer's failures that are due to an expired certificate, and
// terminates the client once a renewed certificate could no longer save its session.
func (c *core) checkCertificate() {
	var rejection error
	rejecting := map[string]bool{}
	for _, a := range c.dialer.Failures() {
		if errors.Is(a.Err, conn.ErrCertificateExpired) {
			rejection = a.Err
			rejecting[a.Server] = true
		}
	}
	c.mu.Lock()
	e := &c.status.certificate
	if rejection != nil && e.first.IsZero() && c.status.state != Connecting {
		e.first = time.Now()
	}
	if 2*len(rejecting) <= len(c.cfg.Servers) {
		e.majority = time.Time{}
	} else if e.majority.IsZero() {
		e.majority = time.Now()
	}
	lost := c.sessionLost()
	c.mu.Unlock()
	if lost {
		c.endRejected(&machine.Rejection{Code: wire.CodeAuthFailed, Detail: rejection.Error()})
	}
}

// sessionLost reports whether the expired certificate has kept the client disconnected long enough
// for its session to expire. Sessions do not expire while the cluster has no quorum, so the time
// counts only while a majority of servers reject the certificate. The caller must hold mu.
func (c *core) sessionLost() bool {
	if c.cfg.Renew || c.cfg.Level == Stale || c.cfg.Handover.takeover(time.Now()).Lasting {
		return false // these clients can continue however late the certificate is renewed
	}
	// Wait for two timeouts, because a leader elected in the meantime grants every session a full
	// timeout again.
	since := c.status.certificate.majority
	return !since.IsZero() && time.Since(since) >= 2*c.session.Timeout()+expiryMargin
}

// renewalOverdue reports whether servers have rejected the expired certificate for too long to
// treat it as an outage. The caller must hold mu.
func (c *core) renewalOverdue() bool {
	since := c.status.certificate.first
	return !since.IsZero() && time.Since(since) >= max(renewalPatience, c.session.Timeout())
}
