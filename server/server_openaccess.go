package server

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/server/internal/admit"
)

// ErrAnonymousNotAllowed matches the error of a server that refuses to serve an open cluster beyond
// loopback; see [Config].AllowAnonymous.
var ErrAnonymousNotAllowed = admit.ErrNotAllowed

// exposure classifies the ports that serve data. The arguments are their IP addresses and ports, or
// "" for a disabled port.
func (c *Config) exposure(native, etcd, zooKeeper, zooKeeperSecure string) (e admit.Exposure) {
	certified := c.ClientAuth() == tls.RequireAndVerifyClientCert && !c.ClientPlaintext
	for _, port := range []struct {
		addr     string
		verified bool
	}{
		{native, certified}, {etcd, certified}, {c.HTTPAddr, certified}, {c.ConsoleAddr, true},
		{zooKeeper, c.zooKeeperAuthenticates(c.zooKeeperPlaintext())}, {zooKeeperSecure, c.zooKeeperAuthenticates(false)},
	} {
		host, _, err := net.SplitHostPort(port.addr)
		ip, _ := netip.ParseAddr(host) // an empty host is a wildcard
		switch {
		case err != nil || ip.IsLoopback():
		case port.verified:
			e.Verified = append(e.Verified, port.addr)
		default:
			e.Anonymous = append(e.Anonymous, port.addr)
		}
	}
	return e
}

// startsSecured reports whether a cluster that this server creates requires logins from the start.
// A take-over must keep admitting ZooKeeper's clients, none of whom is a user yet.
func (c *Config) startsSecured() bool {
	return (c.SuperUserFile != "" || c.InitialAdmin != "") && !c.AllowAnonymous && !c.ZooKeeper.TakeOver
}

// checkFirstStart fails if the server would create a cluster that it must not serve. Failing before
// the cluster exists lets the operator still choose to secure it from the start.
func (c *Config) checkFirstStart(e admit.Exposure) error {
	if c.AllowAnonymous || c.Join || c.startsSecured() || consensus.HasStarted(c.DataDir) {
		return nil
	}
	err := e.Check(admit.Mode{})
	switch {
	case err == nil:
		return nil
	case c.ZooKeeper.TakeOver:
		return fmt.Errorf("%w; set it to admit the same clients as ZooKeeper", err)
	}
	return fmt.Errorf("%w; set --super-user-file to require logins, or --allow-anonymous on a trusted network", err)
}

// checkMode fails if the server must not serve an existing cluster in mode m.
func (c *Config) checkMode(e admit.Exposure, m admit.Mode) error {
	if err := e.Check(m); err != nil && !c.AllowAnonymous {
		return fmt.Errorf("%w; set --allow-anonymous, and remove it after cox access required", err)
	}
	return nil
}

// refuseIfOpen makes [Server.Ready] fail if checkMode rejects the cluster, and reports whether it did.
func (s *Server) refuseIfOpen() bool {
	s.refusal = s.config.checkMode(s.exposure, s.replica.mode())
	if s.refusal != nil {
		close(s.refused)
	}
	return s.refusal != nil
}

// CheckAccess returns the error, if any, with which the server would refuse to serve its cluster.
// loginRequired and hasUsers describe that cluster, and are ignored if the server would create it.
// risk says what other machines could do because of AllowAnonymous. Call Check first.
//
// Unstable: not for applications; it may change in any release.
func (c *Config) CheckAccess(loginRequired, hasUsers bool) (risk string, err error) {
	resolved := *c
	resolved.HTTPAddr, resolved.ConsoleAddr = resolve(c.HTTPAddr), resolve(c.ConsoleAddr)
	e := resolved.exposure(resolve(c.ClientAddr), resolve(c.EtcdAddr), resolve(c.ZooKeeperAddr), resolve(c.ZooKeeper.SecureAddr))
	if err := c.checkFirstStart(e); err != nil {
		return "", err
	}
	mode := admit.Mode{LoginRequired: loginRequired, HasUsers: hasUsers}
	if !c.Join && !consensus.HasStarted(c.DataDir) {
		mode = admit.Mode{LoginRequired: c.startsSecured()}
	}
	return e.Risk(mode), c.checkMode(e, mode)
}

// resolve returns the address that a listener would bind, or addr itself if there is none.
func resolve(addr string) string {
	if bound, err := net.ResolveTCPAddr("tcp", addr); addr != "" && err == nil {
		return bound.String()
	}
	return addr
}

// openToAll returns a warning if other machines have more access than roles give them, or would
// have if the server did not reject them. Otherwise it returns "".
func (e *env) openToAll(m admit.Mode) string {
	risk := e.exposure.Risk(m)
	switch {
	case risk == "":
		return ""
	case e.config.AllowAnonymous:
		return risk + "; to prevent this, run cox access required"
	}
	return "the cluster is open, so this server rejects clients beyond loopback and cannot restart; run cox access required, or set --allow-anonymous"
}
