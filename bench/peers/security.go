package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const securityNote = `All systems but the floor use TLS, for clients and between servers. Clients log in to coxswain with a token,
to ZooKeeper with a digest, to etcd with a password of bcrypt cost 4, and to Redis with a password.`

// A login is what a client needs on secured servers. The zero value is anonymous plaintext.
type login struct {
	ca           string // file name
	tls          *tls.Config
	user, secret string
	secretFile   string
}

func (l login) url(addr string) string {
	if l.tls != nil {
		return "https://" + addr
	}
	return "http://" + addr
}

func (l login) dialEtcd(addr string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints: []string{l.url(addr)}, DialTimeout: dialMax, Logger: zap.NewNop(), TLS: l.tls, Username: l.user, Password: l.secret,
	})
}

// security holds the certificates and the administrator that all systems on loopback share.
type security struct {
	dir  string
	root login
}

func (s *security) file(name string) string { return filepath.Join(s.dir, name) }

func newSecurity(ctx context.Context) (_ *security, err error) {
	s := new(security)
	if s.dir, err = new(site).newDir(); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			os.RemoveAll(s.dir)
		}
	}()
	if _, err := output(ctx, "bin/coxswain", "tls", "init", s.dir, "--server", "1=localhost,127.0.0.1"); err != nil {
		return nil, err
	}
	s.root = login{
		ca: s.file("ca.pem"), tls: &tls.Config{RootCAs: x509.NewCertPool()},
		user: "root", secret: rand.Text(), secretFile: s.file("root.password"),
	}
	ca, err := os.ReadFile(s.root.ca)
	s.root.tls.RootCAs.AppendCertsFromPEM(ca)
	return s, errors.Join(err, s.writeKeyStore("server-1"), s.writeKeyStore("raft-1"),
		os.WriteFile(s.root.secretFile, []byte(s.root.secret), 0o600),
		os.WriteFile(s.file("super-user"), []byte("root:"+s.root.secret), 0o600))
}

// writeKeyStore joins a key and its certificate into the one file that ZooKeeper expects.
func (s *security) writeKeyStore(name string) error {
	key, keyErr := os.ReadFile(s.file(name + ".key"))
	cert, certErr := os.ReadFile(s.file(name + ".pem"))
	return errors.Join(keyErr, certErr, os.WriteFile(s.file(name+"-store.pem"), slices.Concat(key, cert), 0o600))
}

func (s *security) coxswainFlags() []string {
	return []string{
		"--tls-cert", s.file("server-1.pem"), "--tls-key", s.file("server-1.key"),
		"--raft-cert", s.file("raft-1.pem"), "--raft-key", s.file("raft-1.key"), "--raft-ca", s.file("raft-ca.pem"),
		"--super-user-file", s.file("super-user"), "--allow-anonymous=false",
	}
}

// addCoxswainUser creates a user whose permissions are checked, unlike an administrator's, and
// writes its token into dir.
func (s *security) addCoxswainUser(ctx context.Context, h *host, dir string) (login, error) {
	l := s.root
	l.user, l.secretFile = "bench", filepath.Join(dir, "token")
	cox := []string{h.program("cox"), "-s", h.addr, "--ca", l.ca, "--user", s.root.user, "--password-file", s.root.secretFile}
	for _, command := range [][]string{
		{"role", "set", "app", "cdrwa", "/"},
		{"user", "add", l.user, "app", "--no-password"},
		{"user", "token", l.user, "--output", l.secretFile},
	} {
		if _, err := output(ctx, slices.Concat(cox, command)...); err != nil {
			return l, err
		}
	}
	token, err := os.ReadFile(l.secretFile)
	l.secret = strings.TrimSpace(string(token))
	return l, err
}

// zooKeeperConfig adds a TLS port at addr. The plaintext port remains for probes and the warm-up.
func (s *security) zooKeeperConfig(addr string) string {
	ip, port, _ := net.SplitHostPort(addr)
	return fmt.Sprintf("secureClientPortAddress=%s\nsecureClientPort=%s\n"+
		"serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory\nssl.clientAuth=none\n"+
		"ssl.keyStore.location=%s\nssl.trustStore.location=%s\n"+
		"sslQuorum=true\nssl.quorum.keyStore.location=%s\nssl.quorum.trustStore.location=%s\n",
		ip, port, s.file("server-1-store.pem"), s.root.ca, s.file("raft-1-store.pem"), s.file("raft-ca.pem"))
}

// etcdFlags sets the lowest bcrypt cost. etcdctl logs in for every command, and the default cost
// would dominate its time, whereas cox uses a token.
func (s *security) etcdFlags() []string {
	return []string{
		"--cert-file", s.file("server-1.pem"), "--key-file", s.file("server-1.key"), "--bcrypt-cost", "4",
		"--peer-cert-file", s.file("raft-1.pem"), "--peer-key-file", s.file("raft-1.key"),
		"--peer-trusted-ca-file", s.file("raft-ca.pem"), "--peer-client-cert-auth",
	}
}

func (s *security) requireEtcdLogin(ctx context.Context, urls []string) error {
	c, err := newEtcdClient(urls)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, readyMax)
	defer cancel()
	_, userErr := c.UserAdd(ctx, s.root.user, s.root.secret)
	_, roleErr := c.RoleAdd(ctx, "root")
	_, grantErr := c.UserGrantRole(ctx, s.root.user, "root")
	_, err = c.AuthEnable(ctx)
	return errors.Join(userErr, roleErr, grantErr, err)
}

func (s *security) redisFlags(port string) []string {
	return []string{
		"--port", "0", "--tls-port", port, "--tls-auth-clients", "no", "--requirepass", s.root.secret,
		"--tls-cert-file", s.file("server-1.pem"), "--tls-key-file", s.file("server-1.key"),
	}
}
