package tlsfiles

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/internal/network/keystore"
	"github.com/coxswain-io/coxswain/internal/network/pemfile"
)

// warnBefore is how long before it expires a certificate should be replaced.
const warnBefore = 30 * 24 * time.Hour

// A bundle is an immutable snapshot of the files' contents.
type bundle struct {
	files       Files
	cert        tls.Certificate
	presented   []*x509.Certificate // the parsed chain of cert
	pool        *x509.CertPool      // nil without a CA
	authorities []*x509.Certificate // the certificates in pool

	// required lists the certificates that must be valid for a handshake: the leaf, its known
	// issuers, and the longest-lived CA.
	required []*x509.Certificate
}

func readBundle(files Files) (b *bundle, err error) {
	b = &bundle{files: files}
	if b.cert, err = keystore.KeyPair(files.Cert, files.Key, files.KeyPassword); err != nil {
		return nil, err
	}
	if b.presented, err = x509.ParseCertificates(slices.Concat(b.cert.Certificate...)); err != nil {
		return nil, err
	}
	if files.CA != "" {
		if b.authorities, err = keystore.Trusted(files.CA, files.CAPassword); err != nil {
			return nil, err
		}
		b.pool = pemfile.Pool(b.authorities)
	}
	known := slices.Concat(b.authorities, b.presented)
	for cert := b.cert.Leaf; cert != nil && !slices.ContainsFunc(b.required, cert.Equal); cert = issuer(cert, known) {
		b.required = append(b.required, cert)
	}
	if len(b.authorities) > 0 {
		b.required = append(b.required, slices.MaxFunc(b.authorities, byExpiry))
	}
	return b, nil
}

func byExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// issuer returns the longest-lived candidate that signed cert, or nil.
func issuer(cert *x509.Certificate, candidates []*x509.Certificate) (best *x509.Certificate) {
	for _, c := range candidates {
		if bytes.Equal(cert.RawIssuer, c.RawSubject) && cert.CheckSignatureFrom(c) == nil &&
			(best == nil || byExpiry(c, best) > 0) {
			best = c
		}
	}
	return best
}

func (b *bundle) firstToExpire() *x509.Certificate { return FirstToExpire(b.required) }

// FirstToExpire returns the first certificate of chain that has the earliest expiry.
func FirstToExpire(chain []*x509.Certificate) *x509.Certificate {
	return slices.MinFunc(chain, byExpiry)
}

// WarnFrom returns the earliest time at which any certificate of chain has 30 days left, or a fifth
// of its lifetime if that is less.
func WarnFrom(chain []*x509.Certificate) time.Time {
	var times []time.Time
	for _, cert := range chain {
		times = append(times, cert.NotAfter.Add(-min(warnBefore, cert.NotAfter.Sub(cert.NotBefore)/5)))
	}
	return slices.MinFunc(times, time.Time.Compare)
}

func (b *bundle) describe(cert *x509.Certificate) string {
	if cert.Equal(b.cert.Leaf) {
		return b.files.Cert
	}
	file := b.files.CA
	if slices.ContainsFunc(b.presented, cert.Equal) {
		file = b.files.Cert
	}
	return fmt.Sprintf("CA certificate %q in %s", cert.Subject.CommonName, file)
}

// validate returns the reason why handshakes with b would fail, or nil. peerHost is the host that
// the certificate must name on the Raft port, and is empty for other ports.
func (b *bundle) validate(peerHost string, commonNameSuffices bool) error {
	now, leaf := time.Now(), b.cert.Leaf
	for _, cert := range b.required {
		if now.After(cert.NotAfter) {
			return fmt.Errorf("%s expired at %v; replace it", b.describe(cert), cert.NotAfter)
		}
		if now.Before(cert.NotBefore) {
			return fmt.Errorf("%s is not valid before %v; check the clock", b.describe(cert), cert.NotBefore)
		}
	}
	switch {
	case !allows(leaf, x509.ExtKeyUsageServerAuth):
		return fmt.Errorf("%s lacks the extended key usage serverAuth", b.files.Cert)
	case len(hosts(leaf)) == 0 && (!commonNameSuffices || leaf.Subject.CommonName == ""):
		return fmt.Errorf("%s has no subject alternative names", b.files.Cert)
	case peerHost == "":
		return nil
	case leaf.VerifyHostname(peerHost) != nil:
		return fmt.Errorf("%s is not for %s, the advertised raft host", b.files.Cert, peerHost)
	case !allows(leaf, x509.ExtKeyUsageClientAuth):
		return fmt.Errorf("%s lacks the extended key usage clientAuth, which the raft port needs", b.files.Cert)
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		options := x509.VerifyOptions{Roots: b.pool, Intermediates: pemfile.Pool(b.presented), KeyUsages: []x509.ExtKeyUsage{usage}}
		if _, err := leaf.Verify(options); err != nil {
			return fmt.Errorf("%s does not verify against %s: %w", b.files.Cert, b.files.CA, err)
		}
	}
	return nil
}

// checkSuccessor returns the reason why clients that accept b would reject next, or nil. A server
// knows neither which CAs its clients trust nor all the names by which they reach it. It therefore
// compares the two chains, and checks the host names that clients have used.
func (b *bundle) checkSuccessor(next *bundle, hostsInUse []string) error {
	leaf := next.cert.Leaf
	covers := func(host string) bool { return leaf.VerifyHostname(host) == nil }
	lost := slices.DeleteFunc(slices.Clone(hostsInUse), covers)
	if previous := hosts(b.cert.Leaf); len(hostsInUse) == 0 && !slices.ContainsFunc(previous, covers) {
		lost = previous
	}
	if len(lost) > 0 {
		return fmt.Errorf("%s is not for %s; restart the server to drop a name", next.files.Cert, strings.Join(lost, ", "))
	}
	if ca := issuer(leaf, b.presented); ca != nil && ca.CheckSignatureFrom(ca) != nil && issuer(leaf, next.presented) == nil {
		return fmt.Errorf("%s lacks the intermediate certificate %q; append it", next.files.Cert, ca.Subject.CommonName)
	}
	return nil
}

func hosts(cert *x509.Certificate) []string {
	names := slices.Clone(cert.DNSNames)
	for _, ip := range cert.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

func allows(cert *x509.Certificate, usage x509.ExtKeyUsage) bool {
	return len(cert.ExtKeyUsage)+len(cert.UnknownExtKeyUsage) == 0 ||
		slices.Contains(cert.ExtKeyUsage, usage) || slices.Contains(cert.ExtKeyUsage, x509.ExtKeyUsageAny)
}
