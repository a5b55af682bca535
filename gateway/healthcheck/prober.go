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

// probesMax is how many services are asked at the same time for one group.
const probesMax = 64

// Prober asks services. A nil Prober asks nothing.
type Prober struct {
	networks    Networks
	serverPorts []uint16
	dialer      net.Dialer
	http        http.Client
	turns       sync.Map // by group, a channel with a value for each probe in progress
}

// NewProber returns a prober for some networks; nil if there are none. serverPorts are the ports of this server, which its neighbours usually have,
// too.
func NewProber(networks Networks, serverPorts []uint16) *Prober {
	if networks.Empty() {
		return nil
	}
	p := &Prober{networks: networks, serverPorts: serverPorts}
	p.dialer.Control = p.control
	p.http = http.Client{
		Transport: &http.Transport{
			DialContext: p.dialer.DialContext, DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: 16 << 10,
		}, // no Proxy: it would connect for us, to any address
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return p
}

// Forbidden is the result of a probe whose address is outside the prober's networks.
const Forbidden = "not in --check-networks"

var errForbidden = errors.New(Forbidden)

// control is called with each address to which a connection is about to be made.
func (p *Prober) control(_, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil || !p.networks.allow(to, p.serverPorts) {
		return errForbidden
	}
	return nil
}

// Probe asks a service once. It returns "" if the service is well, and otherwise why not: "refused", "timed out", "status 503".
func (p *Prober) Probe(ctx context.Context, plan *Plan) string { return p.ProbeFor(ctx, "", plan) }

// ProbeFor is like Probe, but waits only for the probes of the same group. Services that do not
// respond then delay no other group's checks.
func (p *Prober) ProbeFor(ctx context.Context, group string, plan *Plan) string {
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
		_ = c.Close() // nothing was sent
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
	_ = answer.Body.Close() // it is not read
	if answer.StatusCode < 200 || answer.StatusCode > 299 {
		return "status " + strconv.Itoa(answer.StatusCode)
	}
	return ""
}

// What is said about a service that has not answered.
const (
	timedOut = "timed out"
	refused  = "refused"
	noAnswer = "no answer"
)

// reason returns why there was no answer, without what the error says about the network.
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
