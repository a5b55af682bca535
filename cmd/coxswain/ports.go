package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/takeover"
	"github.com/coxswain-io/coxswain/internal/network/addr"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
	"github.com/coxswain-io/coxswain/internal/ports/admin"
	"github.com/coxswain-io/coxswain/internal/ports/console"
	"github.com/coxswain-io/coxswain/internal/ports/etcd"
	"github.com/coxswain-io/coxswain/internal/ports/gateway"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/healthcheck"
	"github.com/coxswain-io/coxswain/internal/ports/nameserver"
	"github.com/coxswain-io/coxswain/server"
)

// listenAdmin opens the admin port. A non-loopback address uses the client port's certificate.
func listenAdmin(o *options) (*admin.Listener, error) {
	address, files := o.adminAddr, o.ClientTLS
	if files.Cert == "" || loopback(address) {
		return admin.Listen(address)
	}
	// Pass no logger, because the client port already logs reloads of these files.
	credentials, err := tlsfiles.Load(files, "admin port", zerolog.Nop())
	if err != nil {
		return nil, fmt.Errorf("admin port TLS files: %w", err)
	}
	auth := tls.VerifyClientCertIfGiven
	if files.CA == "" {
		auth = tls.NoClientCert
	}
	if o.ClientPlaintext {
		return admin.ListenMixed(address, credentials.ServerConfig(auth, nil))
	}
	return admin.ListenTLS(address, credentials.ServerConfig(auth, nil))
}

func (o *options) adminUsesTLS() bool {
	return o.ClientTLS.Cert != "" && !o.ClientPlaintext && !loopback(o.adminAddr)
}

// adminPorts holds the admin port and the admin socket. Both respond even while a new server is
// still waiting for its peers.
type adminPorts struct {
	dataDir      string
	port, socket *admin.Listener // nil if disabled or not yet open
	log          zerolog.Logger
}

// waiting publishes what a new server is waiting for, to systemd and on the admin port and socket.
// The data directory must be locked.
func (p *adminPorts) waiting(what string) {
	notify(p.log, "STATUS="+what)
	if p.port != nil {
		p.port.Waiting(what)
	}
	if p.socket == nil {
		// Ignore the error. If the socket cannot be opened now, adminPorts.control tries again
		// later and reports it.
		_ = p.openSocket()
	}
	if p.socket != nil {
		p.socket.Waiting(what)
	}
}

func (p *adminPorts) openSocket() (err error) {
	p.socket, err = admin.ListenSocket(p.dataDir)
	if err == nil {
		p.socket.Handle(profilesPath, profiles())
	}
	return err
}

// control attaches the admin socket to the started server.
func (p *adminPorts) control(s *server.Server, reload func() (admin.Reloaded, error), migration http.Handler) (err error) {
	if p.socket == nil {
		err = p.openSocket()
	}
	if errors.Is(err, admin.ErrPathTooLong) {
		p.log.Warn().Err(err).Msg("no admin socket: coxswain members cannot reach this server")
		return nil
	}
	if err == nil {
		p.socket.Control(s, reload, takeover.ControlPath, migration)
	}
	return err
}

func (p *adminPorts) close() {
	for _, l := range []*admin.Listener{p.socket, p.port} {
		if l != nil {
			closeAdmin(l, p.log)
		}
	}
}

// closeAdmin closes l, waiting up to a second for in-flight requests.
func closeAdmin(l *admin.Listener, log zerolog.Logger) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := l.Close(ctx); err != nil {
		log.Warn().Err(err).Msg("closing the admin listener failed")
	}
}

// gateways holds the HTTP, DNS, etcd and console front ends.
type gateways struct {
	console  *gateway.Gateway   // backs the console on the admin port; nil if disabled
	http     *gateway.Listener  // nil if disabled
	dns      *nameserver.Server // nil if disabled
	etcd     *etcd.Port         // nil if disabled
	etcdAddr string
	prober   *healthcheck.Prober // nil without --check-networks
	log      zerolog.Logger

	consoleURL string // empty without a console
}

// openGateways opens the configured ports.
func openGateways(o *options, log zerolog.Logger) (g gateways, err error) {
	g.log = log
	g.prober = healthcheck.NewProber(o.checkNetworks, o.listenPorts())
	if address := o.httpAddr; address != "" {
		g.http, err = listenHTTP(o, address)
		if err != nil && o.httpOptional {
			log.Warn().Err(err).Msg("no HTTP port: Python and TypeScript clients cannot reach this server")
			err = nil
		}
		if err != nil {
			return g, err
		}
	}
	if config := o.dns; config.Addr != "" {
		config.Log = log
		g.dns, err = nameserver.Listen(config)
	}
	return g, err
}

// httpConnectionsMax is the HTTP connection limit.
const httpConnectionsMax = 10_000

// httpConnections returns the HTTP connection limit, reduced to fit the open file limit, or 0 if
// the port is disabled.
func httpConnections(o *options) int {
	var files unix.Rlimit
	// A Getrlimit error is ignored here, because the server reports it when it starts.
	if o.httpAddr == "" || unix.Getrlimit(unix.RLIMIT_NOFILE, &files) != nil {
		return 0
	}
	return int(min(files.Cur/8, httpConnectionsMax))
}

// listenSettings names the settings that open a port.
var listenSettings = []string{"client-addr", "zookeeper-addr", "zookeeper-secure-addr", "raft-addr", "admin-addr", "http-addr", "dns-addr", "etcd-addr"}

// httpAddrDefault is where the Python and TypeScript clients look for a local server.
const httpAddrDefault = "127.0.0.1:7184"

// hasOwnAddress reports whether a setting gives the server an address. Such a server may share its
// machine with others, one of which may need the default HTTP port. Call it before applying defaults.
func (o *options) hasOwnAddress() bool {
	return slices.ContainsFunc(append([]string{"advertise-raft-addr", "members"}, listenSettings...), func(name string) bool {
		_, set := o.texts[name]
		return set
	})
}

// listenAddrs returns the listen addresses by setting name. A disabled port's address is empty.
func (o *options) listenAddrs() map[string]string {
	addrs := map[string]string{}
	for _, name := range listenSettings {
		addrs[name] = o.texts[name]
	}
	// Use the parsed addresses, because the text may be "off".
	addrs["admin-addr"], addrs["http-addr"] = o.adminAddr, o.httpAddr
	return addrs
}

func (o *options) listenPorts() (ports []uint16) {
	for _, address := range o.listenAddrs() {
		_, text, _ := net.SplitHostPort(address) // the listener reports a malformed address
		if port, err := strconv.ParseUint(text, 10, 16); err == nil {
			ports = append(ports, uint16(port))
		}
	}
	return ports
}

// listenHTTP opens the HTTP port with the client port's TLS settings.
func listenHTTP(o *options, address string) (*gateway.Listener, error) {
	if o.ClientTLS.Cert == "" {
		return gateway.Listen(address, httpConnections(o), nil)
	}
	// Pass no logger, because the client port already logs reloads of these files.
	credentials, err := tlsfiles.Load(o.ClientTLS, "HTTP port", zerolog.Nop())
	if err != nil {
		return nil, fmt.Errorf("HTTP port TLS files: %w", err)
	}
	listen := gateway.Listen
	if o.ClientPlaintext {
		listen = gateway.ListenMixed
	}
	return listen(address, httpConnections(o), credentials.ServerConfig(o.ClientAuth(), nil))
}

// started attaches the gateways to s.
func (g *gateways) started(s *server.Server) {
	if g.http != nil {
		g.http.Started(s, g.prober)
	}
	if g.dns != nil {
		g.dns.Follow(s)
	}
	g.etcdAddr = s.EtcdAddr()
	if g.etcdAddr != "" {
		g.etcd = etcd.Serve(s.Etcd(), g.log)
	}
}

// writeMetrics writes the metrics of the HTTP and DNS ports in Prometheus's text format.
func (g *gateways) writeMetrics(w io.Writer) {
	if g.http != nil {
		g.http.WriteMetrics(w)
	}
	if g.dns != nil {
		g.dns.WriteMetrics(w)
	}
}

// addTo adds the ports' addresses to a log event.
func (g *gateways) addTo(line *zerolog.Event) {
	if g.http != nil {
		line.Str("http", g.http.Addr())
	}
	if g.etcd != nil {
		line.Str("etcd", g.etcdAddr)
	}
	if g.consoleURL != "" {
		line.Str("console", g.consoleURL)
	}
	if g.dns != nil {
		line.Str("dns", g.dns.Addr())
	}
}

// serveConsole serves the console on the admin port. A non-loopback address requires TLS.
func (g *gateways) serveConsole(o *options, port *admin.Listener, s *server.Server) {
	local := loopback(o.adminAddr)
	if !local && !o.adminUsesTLS() {
		port.Started(s, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "the console needs TLS on a non-loopback address; set --tls-cert, or tunnel to a loopback --admin-addr", http.StatusForbidden)
		}))
		return
	}
	certified := o.ClientAuth() == tls.RequireAndVerifyClientCert && !o.ClientPlaintext
	g.console = gateway.New(s, g.prober)
	scheme := "http"
	if o.adminUsesTLS() {
		scheme = "https"
	}
	g.consoleURL = scheme + "://" + port.Addr() + "/console/"
	port.Started(s, console.New(console.Config{Gateway: g.console, Remote: !local, AllowAnonymous: o.AllowAnonymous, CertificateRequired: certified, CheckLogin: func(r *http.Request, user, password string) error {
		from, err := netip.ParseAddrPort(r.RemoteAddr)
		if err != nil {
			return err
		}
		// Check the login against local data, so that the console works without a quorum. That is
		// safe because the gateway checks the credentials again for each request.
		return s.CheckStaleLogin(net.TCPAddrFromAddrPort(from), nil, user, password)
	}}))
}

// close cancels HTTP streams and closes the ports after in-flight requests. It is idempotent.
func (g *gateways) close(ctx context.Context) {
	if g.dns != nil {
		if err := g.dns.Close(); err != nil {
			g.log.Warn().Err(err).Msg("closing the DNS port failed")
		}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	// Close in parallel, so that one slow client cannot delay other ports.
	var closing sync.WaitGroup
	defer closing.Wait()
	if g.etcd != nil {
		closing.Go(func() { g.etcd.Close(ctx) })
	}
	if g.console != nil {
		closing.Go(func() { g.console.Close(ctx) })
	}
	if g.http == nil {
		return
	}
	if err := g.http.Close(ctx); err != nil {
		g.log.Warn().Err(err).Msg("closing the HTTP port failed")
	}
}

// warnOpenPorts warns about non-loopback client ports that accept plaintext.
func warnOpenPorts(log zerolog.Logger, o *options) {
	for _, addr := range []string{o.ClientAddr, o.httpAddr, o.EtcdAddr} {
		warnOpenPort(log, o, addr)
	}
	z := &o.ZooKeeper
	if (z.Plaintext || z.SecureAddr != "") && !loopback(o.ZooKeeperAddr) {
		log.Warn().Str("clients", o.ZooKeeperAddr).Msg("the ZooKeeper port accepts plaintext; keep it inside a trusted network")
	} else if z.TLS.Cert == "" {
		warnOpenPort(log, o, o.ZooKeeperAddr)
	}
	if len(z.RequiredSchemes) > 0 || z.TLS.CA != "" && !z.CertOptional {
		log.Warn().Str("clients", o.ClientAddr).
			Msg("ZooKeeper authentication settings do not cover the native port, HTTP API or console; ACLs apply on all ports")
	}
}

func warnOpenPort(log zerolog.Logger, o *options, addr string) {
	why := ""
	switch {
	case loopback(addr):
	case o.ClientTLS.Cert == "":
		why = "client passwords and data are not encrypted: keep this address inside a trusted network, or see --tls-cert"
	case o.ClientPlaintext:
		why = "clients without TLS are accepted: remove --tls-allow-plaintext when all clients use it"
	}
	if why != "" {
		log.Warn().Str("clients", addr).Msg(why)
	}
}

// loopback reports whether address is local to this machine. It returns true for a malformed one,
// which the listener rejects.
func loopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err != nil || addr.IsLoopback(host)
}

// warnOpenKeys warns about private keys that all users of this machine may read.
func warnOpenKeys(log zerolog.Logger, keys ...string) {
	for _, key := range keys {
		if tlsfiles.OpenToOthers(key) {
			log.Warn().Str("key", key).Msg("this private key is world-readable: chmod 600 it")
		}
	}
}
