package clientport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/network/clientcerts"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
)

// handshakeTimeout limits the duration of the TLS handshake, counted from the client's first byte.
// Unlike the read deadline, it also interrupts a blocked write.
const handshakeTimeout = 5 * time.Second

// listener accepts TLS and plaintext.
type listener struct {
	net.Listener
	config  *tls.Config
	port    string
	tracker *clientcerts.Tracker // may be nil
}

// Listen returns a listener whose Accept always returns a [*Conn].
// It reports the handshakes of the named port to tracker, which may be nil.
func Listen(l net.Listener, config *tls.Config, port string, tracker *clientcerts.Tracker) net.Listener {
	return &listener{l, config, port, tracker}
}

func (l *listener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	return &Conn{Conn: socket, listener: l, lifetime: &lifetime{ctx, cancel}, err: net.ErrClosed}, nil
}

// Conn is a client connection. Deadlines and Close apply to the underlying TCP connection.
type Conn struct {
	net.Conn
	listener *listener
	lifetime *lifetime

	begin  sync.Once
	stream net.Conn  // the decrypted or plaintext stream
	secure *tls.Conn // stream as a TLS connection; nil for plaintext
	err    error     // why stream could not be set up

	offersHTTP1 bool
}

// lifetime holds a context that is canceled when the connection is closed. Conn holds it by
// pointer, because a func field would make Conn incomparable.
type lifetime struct {
	ctx context.Context
	end context.CancelFunc
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.lifetime.end()
	return c.Conn.Close()
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	c.begin.Do(c.open)
	if c.err != nil {
		return 0, c.err
	}
	return c.stream.Read(p)
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	c.begin.Do(c.open)
	if c.err != nil {
		return 0, c.err
	}
	return c.stream.Write(p)
}

// open waits for the client's first byte, and performs the TLS handshake if that byte starts one.
func (c *Conn) open() {
	stream, secured, err := tlsfiles.Begun(c.Conn)
	if err != nil || !secured {
		c.stream, c.err = stream, err
		return
	}
	secure, tracker := tls.Server(stream, c.listener.config), c.listener.tracker
	ctx, cancel := context.WithTimeout(context.WithValue(context.Background(), connKey{}, c), handshakeTimeout)
	defer cancel()
	if err := secure.HandshakeContext(ctx); err != nil {
		c.err = &HandshakeError{err}
		if tracker != nil {
			tracker.Failed(c.listener.port, c.RemoteAddr(), err)
		}
		return
	}
	if tracker != nil {
		context.AfterFunc(c.lifetime.ctx, tracker.Opened(c.RemoteAddr(), secure.ConnectionState().VerifiedChains))
	}
	c.stream, c.secure, c.err = secure, secure, nil
}

// connKey is the context key for the Conn during its TLS handshake.
type connKey struct{}

// RecordOffer records whether the client offers HTTP/1.1 through ALPN, which [Conn.OffersHTTP1]
// then reports. Call it from [tls.Config].GetConfigForClient.
func RecordOffer(hello *tls.ClientHelloInfo) {
	if c, ok := hello.Context().Value(connKey{}).(*Conn); ok {
		c.offersHTTP1 = slices.Contains(hello.SupportedProtos, "http/1.1")
	}
}

// OffersHTTP1 reports whether [RecordOffer] saw HTTP/1.1. It may be called after a successful Read or
// Write.
func (c *Conn) OffersHTTP1() bool { return c.offersHTTP1 }

// CloseWrite shuts down the writing side. It may be called after a successful Read or Write.
func (c *Conn) CloseWrite() error {
	if c.secure != nil {
		return c.secure.CloseWrite()
	}
	if socket, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return socket.CloseWrite()
	}
	return errors.ErrUnsupported
}

// Plaintext reports whether the client speaks plaintext. It may be called after a successful Read or Write.
func (c *Conn) Plaintext() bool { return c.secure == nil }

// Certificate returns the client's verified certificate, or nil if it presented none. It may be
// called after a successful Read or Write.
func (c *Conn) Certificate() *x509.Certificate {
	if c.secure == nil {
		return nil
	}
	if chains := c.secure.ConnectionState().VerifiedChains; len(chains) > 0 {
		return chains[0][0]
	}
	return nil
}

// HandshakeError reports a failed TLS handshake with a client.
type HandshakeError struct{ cause error }

func (e *HandshakeError) Error() string { return "TLS handshake: " + e.cause.Error() }
func (e *HandshakeError) Unwrap() error { return e.cause }
