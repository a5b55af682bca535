package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/network/clientcerts"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
	"github.com/coxswain-io/coxswain/internal/ports/native/clientport"
	"github.com/coxswain-io/coxswain/internal/service/budget"
)

// The backoff after a failed accept, typically for lack of file descriptors.
const acceptPauseMin, acceptPauseMax = 5 * time.Millisecond, time.Second

// listeners are the client ports.
type listeners struct {
	native                     net.Listener
	zookeeper, zookeeperSecure net.Listener          // nil if disabled
	etcd                       net.Listener          // nil if disabled
	tls                        *tlsfiles.Credentials // nil without TLS
	zookeeperTLS               *tlsfiles.Credentials // nil without ZooKeeper-specific TLS files
	certificates               *clientcerts.Tracker
}

// portPolicy holds the access settings that differ between ports.
type portPolicy struct {
	plaintext  bool // accept plaintext even if the port has TLS
	superUsers []access.ID
	// derivesPasswords gives new sessions a [session.ZooKeeperPassword], and acceptsDerived allows
	// sessions with such a password to be resumed.
	derivesPasswords, acceptsDerived bool
}

func (p *portPolicy) isSuper(ids []access.ID) bool {
	return slices.ContainsFunc(ids, func(id access.ID) bool { return slices.Contains(p.superUsers, id) })
}

func listen(config *Config, certificates *clientcerts.Tracker) (l *listeners, err error) {
	l = &listeners{certificates: certificates}
	var secure *tls.Config
	if config.ClientTLS.Cert != "" {
		if l.tls, err = tlsfiles.Load(config.ClientTLS, "client port", *config.Log); err != nil {
			return nil, fmt.Errorf("the client port's TLS files cannot be used; check that they exist, are PEM-encoded, and that the key matches the certificate: %w", err)
		}
		secure = l.tls.ServerConfig(config.ClientAuth(), nil)
	}
	if l.native, err = l.open(config, "client", config.ClientAddr, secure); err != nil {
		return nil, fmt.Errorf("client address %s: %w: %schoose another --client-addr", config.ClientAddr, err, inUseHint(err, "another server"))
	}
	err = l.listenZooKeeper(config)
	if err == nil && config.EtcdAddr != "" {
		err = l.listenEtcd(config)
	}
	if err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

func (l *listeners) listenEtcd(config *Config) (err error) {
	var secure *tls.Config
	if l.tls != nil {
		base := l.tls.ServerConfig(config.ClientAuth(), nil)
		secure = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			clientport.RecordOffer(hello)
			c, err := base.GetConfigForClient(hello)
			if err == nil {
				c.NextProtos = []string{"h2", "http/1.1"}
				// Programs built on etcd 3.5.0 to 3.5.7 cannot use a later version.
				c.MinVersion, c.CipherSuites = tls.VersionTLS12, modernCiphers
			}
			return c, err
		}}
	}
	if l.etcd, err = l.open(config, "etcd", config.EtcdAddr, secure); err != nil {
		return fmt.Errorf("etcd address %s: %w: %schoose another --etcd-addr", config.EtcdAddr, err, inUseHint(err, "an etcd"))
	}
	return nil
}

func (l *listeners) listenZooKeeper(config *Config) (err error) {
	var secure *tls.Config
	if z := &config.ZooKeeper; z.TLS.Cert != "" {
		if l.zookeeperTLS, err = tlsfiles.LoadZooKeeper(z.TLS, *config.Log); err != nil {
			return fmt.Errorf("ZooKeeper TLS files: %w", err)
		}
		secure = z.tlsConfig(l.zookeeperTLS, clientAuth(z.TLS, z.CertOptional))
	} else if l.tls != nil {
		secure = z.tlsConfig(l.tls, config.ClientAuth())
	}
	open := func(flag, addr string) (net.Listener, error) {
		if addr == "" {
			return nil, nil
		}
		listener, err := l.open(config, "ZooKeeper", addr, secure)
		if err != nil {
			return nil, fmt.Errorf("ZooKeeper address %s: %w: %schoose another %s", addr, err, inUseHint(err, "a ZooKeeper"), flag)
		}
		return listener, nil
	}
	if l.zookeeper, err = open("--zookeeper-addr", config.ZooKeeperAddr); err == nil {
		l.zookeeperSecure, err = open("--zookeeper-secure-addr", config.ZooKeeper.SecureAddr)
	}
	return err
}

// inUseHint names the likely owner of a port if err says that it is in use.
func inUseHint(err error, owner string) string {
	if errors.Is(err, syscall.EADDRINUSE) {
		return "is " + owner + " running? "
	}
	return ""
}

func (l *listeners) open(config *Config, port, addr string, secure *tls.Config) (net.Listener, error) {
	listener, err := config.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	listener = budget.LimitSockets(listener)
	if secure == nil {
		return listener, nil
	}
	return clientport.Listen(listener, secure, port, l.certificates), nil
}

func (l *listeners) close() {
	for _, listener := range []net.Listener{l.native, l.zookeeper, l.zookeeperSecure, l.etcd} {
		if listener != nil {
			listener.Close()
		}
	}
}

// acceptLoop passes connections to handle until the listener is closed.
func acceptLoop(ctx context.Context, listener net.Listener, log zerolog.Logger, handle func(net.Conn)) {
	for pause := acceptPauseMin; ; {
		switch socket, err := listener.Accept(); {
		case err == nil:
			pause = acceptPauseMin
			handle(socket)
		case errors.Is(err, net.ErrClosed):
			return
		default:
			log.Warn().Err(err).Dur("pause", pause).Msg("cannot accept connections")
			if sleep.For(ctx, pause) != nil {
				return
			}
			pause = min(2*pause, acceptPauseMax)
		}
	}
}

// etcdURL returns the URL of the etcd port, or "" if the port is disabled. The URL has no host if
// the port listens on all addresses and no address is advertised.
func (l *listeners) etcdURL(config *Config) string {
	if l.etcd == nil {
		return ""
	}
	host, _, _ := net.SplitHostPort(config.EtcdAddr)
	if net.ParseIP(host).IsUnspecified() {
		host = ""
	}
	_, port, _ := net.SplitHostPort(l.etcd.Addr().String())
	u := url.URL{Scheme: "http", Host: cmp.Or(config.AdvertiseEtcdAddr, net.JoinHostPort(host, port))}
	if l.tls != nil {
		u.Scheme = "https"
	}
	return u.String()
}
