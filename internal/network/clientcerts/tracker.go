package clientcerts

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
)

const (
	// rememberMax is how long a certificate is remembered after its last connection has closed. It
	// is long enough for a job that connects once a day.
	rememberMax = 25 * time.Hour

	// holdersMax is the number of holders (pairs of certificate subject and client host) beyond
	// which certificates without open connections are forgotten. That many holders take about 5 MB.
	holdersMax = 10_000

	// Any client can cause unlimited handshake failures, so each port logs at most logBurst of them
	// per logPeriod.
	logBurst, logPeriod = 5, time.Minute
)

// A Use describes a certificate that clients at one address depend on.
type Use struct {
	Name string // the common name, which is the user of a certificate login
	Host string
	CA   string // the subject of an issuer that expires before the certificate, if there is one

	Warn, Expires time.Time
}

type holder struct{ subject, host string }

type trackedUse struct {
	Use
	open     int       // number of open connections
	closed   time.Time // when a connection last closed
	replaced bool      // the same subject and host have since presented a longer-lived certificate
}

// Tracker records the outcomes of handshakes. It is safe for concurrent use.
type Tracker struct {
	log          zerolog.Logger
	countFailure func()
	samplers     sync.Map // maps a port name to its zerolog.Sampler

	mu      sync.Mutex
	holders map[holder][]*trackedUse
}

// NewTracker returns a Tracker that calls countFailure for each failed handshake.
func NewTracker(log zerolog.Logger, countFailure func()) *Tracker {
	return &Tracker{log: log, countFailure: countFailure, holders: map[holder][]*trackedUse{}}
}

// Failed counts and logs a failed handshake on the named port.
func (t *Tracker) Failed(port string, from net.Addr, err error) {
	t.countFailure()
	sampler, _ := t.samplers.LoadOrStore(port, &zerolog.BurstSampler{Burst: logBurst, Period: logPeriod})
	log := t.log.Sample(sampler.(zerolog.Sampler))
	// Truncate the error and the name, because the client controls their contents.
	event := log.Warn().Str("port", port).Stringer("client", from).Str("cause", fmt.Sprintf("%.300s", err))
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok && len(e.UnverifiedCertificates) > 0 {
		event.Str("claimed_name", fmt.Sprintf("%.64s", e.UnverifiedCertificates[0].Subject.CommonName))
	}
	event.Msg("client TLS handshake failed")
}

// Opened records a connection with its verified chains, which may be empty. The caller must call
// closed exactly once.
func (t *Tracker) Opened(from net.Addr, chains [][]*x509.Certificate) (closed func()) {
	if len(chains) == 0 {
		return func() {}
	}
	use := useOf(from, chains)
	who := holder{string(chains[0][0].RawSubject), use.Host}

	t.mu.Lock()
	defer t.mu.Unlock()
	var tracked *trackedUse
	for _, other := range t.holders[who] {
		if other.Expires.Equal(use.Expires) {
			tracked = other
		} else if other.Expires.Before(use.Expires) {
			other.replaced = true
		}
	}
	if tracked == nil {
		tracked = &trackedUse{Use: use}
		t.holders[who] = append(t.holders[who], tracked)
	}
	tracked.open++
	tracked.replaced = false
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		tracked.open--
		tracked.closed = time.Now()
	}
}

// useOf returns the [Use] for a connection's verified chains. It describes the chain that expires
// last, since any one of them suffices for a handshake.
func useOf(from net.Addr, chains [][]*x509.Certificate) Use {
	chain := slices.MaxFunc(chains, func(a, b []*x509.Certificate) int {
		return tlsfiles.FirstToExpire(a).NotAfter.Compare(tlsfiles.FirstToExpire(b).NotAfter)
	})
	first := tlsfiles.FirstToExpire(chain)
	use := Use{Name: chain[0].Subject.CommonName, Warn: tlsfiles.WarnFrom(chain), Expires: first.NotAfter}
	use.Host, _, _ = net.SplitHostPort(from.String())
	if first != chain[0] {
		use.CA = first.Subject.String()
	}
	return use
}

// Expiring returns the certificates that need renewal, in no order. It also forgets unused ones, so
// it must be called periodically.
func (t *Tracker) Expiring(now time.Time) (expiring []Use) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for who, uses := range t.holders {
		full := len(t.holders) > holdersMax
		uses = slices.DeleteFunc(uses, func(u *trackedUse) bool { return u.open == 0 && (full || !u.mayReturn(now)) })
		if len(uses) == 0 {
			delete(t.holders, who)
			continue
		}
		t.holders[who] = uses
		for _, u := range uses {
			if !now.Before(u.Warn) {
				expiring = append(expiring, u.Use)
			}
		}
	}
	return expiring
}

// mayReturn reports whether a certificate without connections still counts as in use.
func (u *trackedUse) mayReturn(now time.Time) bool {
	recent := now.Sub(u.closed) <= min(u.Expires.Sub(u.Warn), rememberMax)
	return recent && !u.replaced && !u.closed.Before(u.Warn)
}
