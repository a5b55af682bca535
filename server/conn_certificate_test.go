package server

import (
	"crypto/tls"
	"testing"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/wire"
)

// A connection knows the certificate that its client has shown, and has none if there was none.
func TestConnectionHasTheCertificateOfItsClient(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		authority := certificates.NewAuthority(t, "clients and servers")
		s := startOne(t, func(c *Config) {
			c.ClientTLS = consensus.TLSFiles(authority.Issue(t, t.TempDir(), "127.0.0.1"))
			c.ClientCertOptional, c.ClientPlaintext = true, true
		})
		files := authority.IssueClient(t, t.TempDir(), "alice")
		alice, err := tls.LoadX509KeyPair(files.Cert, files.Key)
		if err != nil {
			t.Fatal(err)
		}
		for _, client := range []struct {
			name   string
			config *tls.Config
			user   string
		}{
			{"plaintext", nil, ""},
			{"TLS without a certificate", &tls.Config{}, ""},
			{"TLS with a certificate", &tls.Config{Certificates: []tls.Certificate{alice}}, "alice"},
		} {
			p := connect(t, s)
			if client.config != nil {
				client.config.InsecureSkipVerify = true // this test is about the client's certificate
				p.socket = tls.Client(p.socket, client.config)
				p.frames = wire.NewFrameReader(p.socket, wire.FrameMax)
			}
			w := p.hello(wire.Hello{TimeoutMS: sessionMS, Attempt: 1})
			if w.Code != wire.CodeOK {
				t.Fatalf("%s: %v %s", client.name, w.Code, w.Detail)
			}
			user := ""
			if cert := certificateOf(s.conns.bound(w.SessionID).socket); cert != nil {
				user = cert.Subject.CommonName
			}
			if user != client.user {
				t.Errorf("%s: the certificate is for %q, want %q", client.name, user, client.user)
			}
		}
	})
}
