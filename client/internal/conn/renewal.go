package conn

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/network/reach"
)

// A server warns about a client certificate in the last fifth of its lifetime, and closes its
// connections when it expires. A client avoids both by polling for a renewed certificate in the
// last third. The polling interval is a twentieth of the remaining time, within the limits below.
const (
	renewalShare      = 3
	renewalPauseShare = 20
	renewalPauseMin   = 100 * time.Millisecond
	renewalPauseMax   = 5 * time.Second
)

// presented is the client certificate that was sent in a TLS handshake, and a function to reload
// it. It is empty unless a GetClientCertificate callback supplied the certificate.
type presented struct {
	cert   *tls.Certificate
	reload func() (*tls.Certificate, error)
}

// record wraps config's GetClientCertificate callback so that a handshake fills in p. It does so
// only if config has both a certificate and a callback, as a config from LoadTLS does. Other
// callbacks are unsafe to poll, because they may be slow or need a handshake in progress.
func (p *presented) record(config *tls.Config) {
	get := config.GetClientCertificate
	if get == nil || len(config.Certificates) == 0 {
		return
	}
	config.GetClientCertificate = func(request *tls.CertificateRequestInfo) (_ *tls.Certificate, err error) {
		p.reload = func() (*tls.Certificate, error) { return get(request) }
		p.cert, err = p.reload()
		return p.cert, err
	}
}

// parseChain returns the subject of cert, and the certificate in its chain that expires first. Both
// are nil if cert is nil or invalid.
func parseChain(cert *tls.Certificate) (subject []byte, first *x509.Certificate) {
	if cert == nil {
		return nil, nil
	}
	chain, err := x509.ParseCertificates(slices.Concat(cert.Certificate...))
	if err != nil || len(chain) == 0 {
		return nil, nil
	}
	return chain[0].RawSubject, slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
}

// Renewable reports whether c has a client certificate that may change.
func (c *Conn) Renewable() bool {
	s, ok := c.nc.(secured)
	return ok && s.presented.cert != nil
}

// AwaitRenewal waits until c's client certificate is near its expiry and a later-expiring one with
// the same subject is available, and then returns true. It returns false when ctx is done. c must
// be [Conn.Renewable].
func (c *Conn) AwaitRenewal(ctx context.Context) bool {
	p := c.nc.(secured).presented
	subject, old := parseChain(p.cert)
	if old == nil {
		<-ctx.Done()
		return false
	}
	from := old.NotAfter.Add(-old.NotAfter.Sub(old.NotBefore) / renewalShare)
	if sleep.For(ctx, time.Until(from)) != nil {
		return false
	}
	for {
		pause := min(max(time.Until(old.NotAfter).Abs()/renewalPauseShare, renewalPauseMin), renewalPauseMax)
		if sleep.For(ctx, pause/2+rand.N(pause)) != nil {
			return false
		}
		cert, err := p.reload()
		nextSubject, next := parseChain(cert)
		if err == nil && next != nil && bytes.Equal(nextSubject, subject) && next.NotAfter.After(old.NotAfter) {
			return true
		}
	}
}

// Renew is like [Dialer.Seek], but for reconnecting to the same server with a renewed certificate.
// It calls leave only if that server accepts the new certificate, so that a faulty certificate does
// not end a working connection.
func (d *Dialer) Renew(ctx context.Context, c *Conn, leave func()) {
	if d.ready(ctx, reach.Target{Server: d.servers[c.server], Addr: c.Addr}, c.cluster) {
		c.better = candidate{c.server, c.rtt}
		leave()
	}
}
