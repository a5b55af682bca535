package conn

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/network/reach"
	"github.com/coxswain-io/coxswain/wire"
)

// distantConn delays each write by a round trip.
type distantConn struct {
	net.Conn
	rtt time.Duration
}

func (c distantConn) Write(p []byte) (int, error) {
	time.Sleep(c.rtt)
	return c.Conn.Write(p)
}

func selfSigned(t *testing.T) tls.Certificate {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

func TestDistantServerIsNotTakenForFrozen(t *testing.T) {
	const ms = time.Millisecond
	serverTLS := &tls.Config{Certificates: []tls.Certificate{selfSigned(t)}, SessionTicketsDisabled: true}
	for name, far := range map[string]struct {
		connect, rtt time.Duration
		secure       bool
	}{
		"plaintext":          {200 * ms, 200 * ms, false},
		"TLS":                {200 * ms, 200 * ms, true},
		"proxy":              {0, 200 * ms, true},
		"far behind a proxy": {0, reach.HeadStart + 100*ms, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			serve := func(nc net.Conn) {
				defer nc.Close()
				if far.secure {
					nc = tls.Server(nc, serverTLS)
				}
				body, _ := wire.NewFrameReader(nc, wire.HelloFrameMax).Next()
				if hello, _ := wire.DecodeHello(body); hello.Version != 0 {
					time.Sleep(3 * time.Second) // a slow commit
				}
				_, _ = nc.Write(wire.AppendWelcome(nil, &wire.Welcome{Version: wire.ProtocolVersion, Code: wire.CodeVersionMismatch}))
			}
			d := NewDialer([]string{"near:1", "far:2"}, func(ctx context.Context, _, addr string) (net.Conn, error) {
				client, server := net.Pipe()
				if addr == "far:2" {
					if err := sleep.For(ctx, far.connect); err != nil {
						return nil, err
					}
					server = distantConn{server, far.rtt}
				}
				go serve(server)
				return client, nil
			})
			defer d.Close()
			d.Prefer([]string{"far:2"})
			if far.secure {
				d.TLS = &tls.Config{InsecureSkipVerify: true}
			}
			c, err := d.Connect(t.Context(), func(nc net.Conn, _ string) (*Conn, bool, error) {
				c, _, err := Handshake(nc, &wire.Hello{Version: wire.ProtocolVersion}, time.Minute)
				return c, false, err
			})
			if c == nil || c.server != 0 {
				t.Errorf("%s: the server was abandoned: %v, %v", name, d.Failures(), err)
			}
			time.Sleep(time.Minute) // virtual; lets the servers return
		})
	}
}
