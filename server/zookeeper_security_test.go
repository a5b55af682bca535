package server

import (
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/saslclient"
)

func startRequiringSASL(t *testing.T) *Server {
	file := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(file, []byte(`Server { M required user_app=pw user_other=pw user_super=pw; };`), 0o600); err != nil {
		t.Fatal(err)
	}
	return startZooKeeper(t, func(c *Config) {
		c.ZooKeeper = ZooKeeperConfig{
			JAASFile: file, RequiredSchemes: []string{access.SASL}, SessionTimeoutMin: time.Minute,
			SuperUsers: []access.ID{{Scheme: access.SASL, Name: "super"}},
		}
	})
}

func openSASL(t *testing.T, s *Server, user string) *juteclient.Client {
	c := openJute(t, s)
	if err := saslclient.LogIn(c, user, "pw"); err != nil {
		t.Fatal(err)
	}
	return c
}

var (
	createPrivate = jute.Request{Op: jute.OpCreate, Path: "/private", ACL: []jute.ACL{{Perms: 31, Scheme: access.Auth}}}
	writePrivate  = jute.Request{Op: jute.OpSetData, Path: "/private", Version: -1}
)

func TestSASLControlsAccess(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startRequiringSASL(t)
		app := openSASL(t, s, "app")
		do(t, app, createPrivate, jute.CodeOK)
		do(t, openSASL(t, s, "other"), writePrivate, jute.CodeNoAuth)
		do(t, openSASL(t, s, "super"), writePrivate, jute.CodeOK)

		reconnect(t, s, app) // the login belongs to the connection
		do(t, app, jute.Request{Op: jute.OpAuth, Scheme: access.Digest, Data: []byte("app:pw")}, jute.CodeOK)
		do(t, app, jute.Request{Op: jute.OpSASL}, jute.CodeOK)
		do(t, app, writePrivate, jute.CodeSessionClosedRequireSASLAuth)

		reconnect(t, s, app)
		if err := saslclient.LogIn(app, "app", "wrong"); !errors.Is(err, jute.CodeAuthFailed) {
			t.Errorf("wrong password: got %v", err)
		}
		if _, err := app.Do(jute.Request{Op: jute.OpSASL}); err == nil {
			t.Error("the connection survived a failed login")
		}
	})
}

func TestSASLReconnectStorm(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, clients := startRequiringSASL(t), make([]juteclient.Client, 1000)
		if testing.Short() {
			clients = clients[:50]
		}
		do(t, openSASL(t, s, "app"), createPrivate, jute.CodeOK)
		write := func(c *juteclient.Client) error {
			socket := dial(t, s, s.ZooKeeperAddr())
			defer socket.Close()
			if _, err := c.ConnectOn(socket); err != nil {
				return err
			}
			if err := saslclient.LogIn(c, "app", "pw"); err != nil {
				return err
			}
			reply, err := c.Do(writePrivate)
			if err != nil {
				return err
			}
			return reply.Code
		}
		for range 2 {
			var storm sync.WaitGroup
			for i := range clients {
				storm.Go(func() {
					err := write(&clients[i])
					for tries := 0; !errors.As(err, new(jute.Code)) && tries < 10; tries++ { // a slow machine times out handshakes
						err = write(&clients[i])
					}
					if err != jute.CodeOK {
						t.Errorf("client %d: %v", i, err)
					}
				})
			}
			storm.Wait()
		}
	})
}

func TestZooKeeperPlainAndSecurePorts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		files := certificates.NewAuthority(t, "CA").Issue(t, t.TempDir(), "127.0.0.1")
		s := startZooKeeper(t, func(c *Config) {
			c.ClientTLS, c.ZooKeeper.SecureAddr = consensus.TLSFiles{Cert: files.Cert, Key: files.Key}, "127.0.0.1:0"
		})
		plain := openJute(t, s)
		if _, err := plain.ConnectOn(dial(t, s, s.ZooKeeperSecureAddr())); err == nil {
			t.Error("the secure port accepts plaintext")
		}
		for _, test := range []struct {
			addr   string
			cipher uint16
			want   bool
		}{
			{s.ZooKeeperSecureAddr(), tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, true},
			{s.ZooKeeperSecureAddr(), tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA, false},
			{s.ClientAddr(), tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, false},
		} {
			err := tls.Client(dial(t, s, test.addr), &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{test.cipher}}).Handshake()
			if (err == nil) != test.want {
				t.Errorf("%+v: got %v", test, err)
			}
		}
	})
}
