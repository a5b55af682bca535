package conn

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"
)

// secured is a TLS connection whose Close method closes the socket directly. [tls.Conn.Close] would
// first send an alert, which can block.
type secured struct {
	*tls.Conn
	presented *presented
}

func (s secured) Close() error { return s.NetConn().Close() }

// secure wraps nc in a TLS client for server, an entry of the dialer's list. It does not start the
// TLS handshake.
func (d *Dialer) secure(nc net.Conn, server string) net.Conn {
	config := d.TLS.Clone()
	if d.Roots != nil {
		config.RootCAs = d.Roots()
	}
	if config.ServerName == "" {
		config.ServerName = strings.Trim(server, "[]")
		if host, _, err := net.SplitHostPort(server); err == nil {
			config.ServerName = host
		}
	}
	config.MinVersion = cmp.Or(config.MinVersion, tls.VersionTLS13)
	certificate := new(presented)
	certificate.record(config)
	if certs := config.Certificates; len(certs) == 1 && config.GetClientCertificate == nil {
		// Always send the certificate. By default, crypto/tls silently withholds it if the server
		// does not list its CA, which hides the cause of the failure.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &certs[0], nil }
	}
	return secured{tls.Client(nc, config), certificate}
}

// ErrInsecureLogin means that credentials would have to be sent over a connection that is open to
// eavesdropping.
var ErrInsecureLogin error = &TLSError{
	"refusing to send credentials in plaintext to another machine; enable TLS with --ca (Go: Config.TLS), or pass --insecure-login (Go: Config.InsecureLogin)",
	errors.New("plaintext"),
}

// Private reports whether nc is safe from eavesdropping because it uses TLS or is local.
func Private(nc net.Conn) bool {
	switch nc.(type) {
	case secured, *tls.Conn:
		return true
	}
	to := nc.RemoteAddr()
	if to == nil || !strings.HasPrefix(to.Network(), "tcp") {
		return to != nil // a Unix socket or a pipe is local, and so private
	}
	server, err := netip.ParseAddrPort(to.String())
	return err == nil && server.Addr().Unmap().IsLoopback()
}

// shakeHands performs the TLS handshake if nc uses TLS.
func shakeHands(nc net.Conn, limit time.Duration) error {
	s, ok := nc.(secured)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	if err := s.HandshakeContext(ctx); err != nil {
		return explainTLS(err)
	}
	return nil
}

// A TLSError reports that the client's and server's certificates or TLS settings are incompatible.
type TLSError struct {
	advice string
	cause  error // the underlying error, without net.OpError's addresses
}

func (e *TLSError) Error() string { return e.advice }
func (e *TLSError) Unwrap() error { return e.cause }

// ErrCertificateExpired matches a server's rejection of a client certificate that is expired or not
// yet valid.
var ErrCertificateExpired = errors.New("client certificate expired")

func (e *TLSError) Is(target error) bool {
	return target == ErrCertificateExpired && e.cause.Error() == alertCertificateExpired.Error()
}

// TLS alerts that a server may send (RFC 8446, section 6). They are compared by text, because
// crypto/tls reports received alerts as an unexported type.
const (
	alertHandshakeFailure    tls.AlertError = 40
	alertBadCertificate      tls.AlertError = 42
	alertCertificateExpired  tls.AlertError = 45
	alertUnknownCA           tls.AlertError = 48
	alertProtocolVersion     tls.AlertError = 70
	alertCertificateRequired tls.AlertError = 116
)

// explainTLS converts a TLS failure to a [*TLSError] with advice. Other errors are unchanged.
func explainTLS(err error) error {
	if unknown, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		by := ""
		if unknown.Cert != nil {
			by = fmt.Sprintf(" %q", unknown.Cert.Issuer.CommonName)
		}
		return &TLSError{"the server's certificate is signed by an authority" + by + " that this client does not trust: set the CA with --ca (Go: Config.TLS.RootCAs)", unknown}
	}
	if other, ok := errors.AsType[x509.HostnameError](err); ok {
		return &TLSError{fmt.Sprintf("the server's certificate is for %s, not for %s: connect by one of its names, or give the server another certificate",
			namesOf(other.Certificate), other.Host), other}
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok {
		return &TLSError{"the server's certificate cannot be used: " + strings.TrimPrefix(invalid.Error(), "x509: "), invalid}
	}
	if plain, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		if strings.HasPrefix(string(plain.RecordHeader[:]), "HTTP") {
			return &TLSError{errHTTP.Error(), plain}
		}
		return &TLSError{"the server speaks plaintext, not TLS: connect without --ca, --cert and --key (Go: Config.TLS)", plain}
	}
	remote, ok := errors.AsType[*net.OpError](err)
	if !ok || remote.Op != "remote error" {
		return err
	}
	switch alert := remote.Err.Error(); alert {
	case alertCertificateRequired.Error():
		return &TLSError{"the server requires a client certificate: set it with --cert and --key (Go: Config.TLS.Certificates)", remote.Err}
	case alertProtocolVersion.Error():
		return &TLSError{"the server and this client share no TLS version: enable TLS 1.3 on the server or its proxy (Go: or change Config.TLS.MinVersion)", remote.Err}
	case alertHandshakeFailure.Error(): // how TLS 1.2 reports a missing certificate
		return &TLSError{"the server refuses the TLS handshake: if it requires a client certificate, set one with --cert and --key (Go: Config.TLS.Certificates)", remote.Err}
	case alertBadCertificate.Error(), alertCertificateExpired.Error(), alertUnknownCA.Error():
		return &TLSError{"the server rejects this client's certificate (" + strings.TrimPrefix(alert, "tls: ") +
			"): it must be unexpired and signed by the server's --tls-client-ca", remote.Err}
	}
	return err
}

// namesOf lists the DNS names and IP addresses for which a certificate is valid.
func namesOf(cert *x509.Certificate) string {
	names := cert.DNSNames
	for _, ip := range cert.IPAddresses {
		names = append(names[:len(names):len(names)], ip.String())
	}
	if len(names) == 0 {
		return "no host"
	}
	return strings.Join(names, ", ")
}
