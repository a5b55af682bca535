package healthcheck

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"syscall"
)

// probesMax is the maximum number of probes that run at once in each group; see [Prober.Probe].
const probesMax = 64

// A Prober runs HTTP and TCP checks. A nil *Prober means that they are disabled.
type Prober struct {
	networks    Networks
	serverPorts []uint16
	dialer      net.Dialer
	http        http.Client
	turns       sync.Map // maps a group to its semaphore, a chan struct{}
}

// NewProber returns a prober restricted to networks, or nil if networks is empty. serverPorts lists
// this server's ports, which its peers usually use too. Those ports are probed only if networks
// lists the exact address and port.
func NewProber(networks Networks, serverPorts []uint16) *Prober {
	if networks.Empty() {
		return nil
	}
	p := &Prober{networks: networks, serverPorts: serverPorts}
	p.dialer.Control = p.control
	p.http = http.Client{
		Transport: &http.Transport{
			DialContext: p.dialer.DialContext, DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: 16 << 10,
		}, // Proxy stays nil, because a proxy would bypass the address check.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return p
}

// Forbidden is the result of a probe whose address is outside the prober's networks.
const Forbidden = "not in --check-networks"

var errForbidden = errors.New(Forbidden)

// control implements [net.Dialer].Control. It rejects addresses that are not allowed.
func (p *Prober) control(_, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil || !p.networks.allow(to, p.serverPorts) {
		return errForbidden
	}
	return nil
}

// Probe runs a check once. It returns "" if the service is healthy, and otherwise a reason such as
// "refused", "timed out" or "status 503". The limit on concurrent probes applies to each group
// separately, so unresponsive services in one group cannot delay the checks of another.
func (p *Prober) Probe(ctx context.Context, group string, plan *Plan) string {
	stored, _ := p.turns.LoadOrStore(group, make(chan struct{}, probesMax))
	turns := stored.(chan struct{})
	select {
	case turns <- struct{}{}:
		defer func() { <-turns }()
	case <-ctx.Done():
		return timedOut
	}
	ctx, cancel := context.WithTimeout(ctx, plan.timeout)
	defer cancel()
	if plan.address != "" {
		c, err := p.dialer.DialContext(ctx, "tcp", plan.address)
		if err != nil {
			return reason(err)
		}
		_ = c.Close() // nothing was sent, so a failed close loses nothing
		return ""
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, plan.url, nil)
	if err != nil {
		return noAnswer
	}
	r.Header.Set("User-Agent", "coxswain health check")
	answer, err := p.http.Do(r)
	if err != nil {
		return reason(err)
	}
	_ = answer.Body.Close() // only the status matters
	if answer.StatusCode < 200 || answer.StatusCode > 299 {
		return "status " + strconv.Itoa(answer.StatusCode)
	}
	return ""
}

// Probe results for a service that did not respond.
const (
	timedOut = "timed out"
	refused  = "refused"
	noAnswer = "no answer"
)

// reason converts err to a short probe result that reveals no details of the network.
func reason(err error) string {
	var timeout net.Error
	switch {
	case errors.Is(err, errForbidden):
		return Forbidden
	case errors.Is(err, syscall.ECONNREFUSED):
		return refused
	case errors.As(err, &timeout) && timeout.Timeout():
		return timedOut
	}
	return noAnswer
}
