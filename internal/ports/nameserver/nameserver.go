package nameserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
)

const (
	// domainBytesMax leaves space for two labels and "service" within the 255-byte limit on DNS
	// names.
	domainBytesMax = 110

	// retryPause is the delay before the watch on the services is restarted after a failure.
	retryPause = time.Second

	// closeTimeout is how long Close tries to close the session. After that, the session is left to
	// expire.
	closeTimeout = time.Second
)

// Limits of [Config].UDPSize, in bytes.
const (
	UDPSizeMin = dns.MinMsgSize
	UDPSizeMax = 65507 // the largest UDP payload over IPv4

	// udpSizeDefault is the usual accepted_payload_size of HAProxy, which does not retry over TCP.
	udpSizeDefault = 8192
)

// Config configures a [Server].
type Config struct {
	Addr   string // host:port, for UDP and TCP
	Domain string // such as "coxswain" or "svc.example.org"
	Log    zerolog.Logger

	// UDPSize caps the response size that a client can request with EDNS. Default: 8192.
	UDPSize int
}

// Server answers queries until it is closed.
type Server struct {
	config    Config
	source    Source // set by Follow
	catalog   *catalog
	udp       net.PacketConn
	tcp       net.Listener
	listeners []*dns.Server
	counts    counts
	client    atomic.Pointer[client.Client] // follows the services; nil until connected
	closing   context.Context
	end       context.CancelFunc // cancels closing
	close     func() error       // calls shutdown once
	running   sync.WaitGroup
}

// ParseDomain validates a domain and returns it in lowercase with a trailing dot.
func ParseDomain(text string) (string, error) {
	domain, ok := hostName(text)
	if !ok || len(domain) > domainBytesMax {
		return "", fmt.Errorf("invalid domain %q: want a name such as svc.example.org, at most %d characters long", text, domainBytesMax-1)
	}
	return domain, nil
}

// Listen opens the UDP and TCP ports and starts serving. The server has no services until
// [Server.Follow] is called.
func Listen(config Config) (*Server, error) {
	domain, err := ParseDomain(config.Domain)
	if err != nil {
		return nil, err
	}
	if size := config.UDPSize; size != 0 && (size < UDPSizeMin || size > UDPSizeMax) {
		return nil, fmt.Errorf("UDP size %d is not between %d and %d", size, UDPSizeMin, UDPSizeMax)
	}
	s := &Server{config: config, catalog: &catalog{domain: domain, udpSize: config.UDPSize}}
	if s.udp, s.tcp, err = listen(config.Addr); err != nil {
		return nil, fmt.Errorf("DNS address %s: %w: choose another --dns-addr", config.Addr, err)
	}
	for _, l := range []*dns.Server{{PacketConn: s.udp, UDPSize: queryBytesMax}, {Listener: s.tcp}} {
		started := make(chan struct{})
		l.NotifyStartedFunc = sync.OnceFunc(func() { close(started) })
		l.Handler, l.DecorateWriter = s, s.counts.decorate
		s.running.Go(func() {
			defer l.NotifyStartedFunc()
			if err := l.ActivateAndServe(); err != nil {
				s.config.Log.Error().Err(err).Msg("DNS listener failed; restart the server")
			}
		})
		<-started // Shutdown fails unless the listener has started
		s.listeners = append(s.listeners, l)
	}
	s.closing, s.end = context.WithCancel(context.Background())
	s.close = sync.OnceValue(s.shutdown)
	return s, nil
}

// A Source is the cluster server whose services a [Server] publishes.
type Source interface {
	// ConnectReader returns a connection that can read the subtree at path, the same subtree of each
	// namespace, and the namespace records.
	ConnectReader(path string) (net.Conn, error)
	// Published reports for each path whether the instance there may be revealed. It returns nil if
	// that is unknown at the moment.
	Published(paths []string) []bool
	// PublishingRules returns a value that changes whenever an ACL, a role or a namespace does, which
	// fires no watch on the services. It never waits for a write.
	PublishingRules() [2]uint64
}

// Follow starts watching the registered services in the background. Call it once, and not after Close.
func (s *Server) Follow(source Source) {
	s.source = source
	config := client.Config{
		Servers: []string{"the server of this process"}, Name: "DNS", Renew: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			c, err := source.ConnectReader(layout.ServicesRoot)
			if moves, ok := c.(inprocess.MoveReporter); ok {
				s.catalog.moves.Store(&moves)
			}
			return c, err
		},

		DisableRelocation: true, // ignore any relocation setting in the environment
	}
	s.running.Go(func() { s.retry(s.closing, func() error { return s.followClient(s.closing, config) }) })
}

// retry calls follow again after each failure, until ctx is done.
func (s *Server) retry(ctx context.Context, follow func() error) {
	for {
		err := follow()
		if ctx.Err() != nil {
			return
		}
		// Do not log a read-only error, because the server already reports that problem.
		if !isSuperseded(err) {
			s.config.Log.Warn().Err(err).Msg("DNS service watch failed; retrying")
		}
		if sleep.For(ctx, retryPause) != nil {
			return
		}
	}
}

func isSuperseded(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && e.Reason == client.ReasonReadOnly
}

// Addr returns the address, with the port that was picked for port 0.
func (s *Server) Addr() string { return s.tcp.Addr().String() }

// Close stops serving and waits for all goroutines. It is idempotent.
func (s *Server) Close() error { return s.close() }

func (s *Server) shutdown() error {
	s.end()
	var err error
	for _, l := range s.listeners {
		err = errors.Join(err, l.Shutdown())
	}
	s.running.Wait()
	return err
}

// followClient keeps the catalog up to date through one client, and returns the error that stopped
// it.
func (s *Server) followClient(ctx context.Context, config client.Config) error {
	c, err := client.Dial(clientenv.WithoutNamespace(ctx), config)
	if err != nil {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		_ = c.Close(ctx)
	}()
	s.client.Store(c)
	group, following := errgroup.WithContext(ctx)
	group.Go(func() error {
		// If the top-level services have moved to another cluster, retry without closing the
		// client. The namespaces use it too, and may not have moved.
		for {
			err := s.catalog.mirror(following, c, s.source, "/")
			if !isSuperseded(err) || sleep.For(following, retryPause) != nil {
				return err
			}
		}
	})
	group.Go(func() error { return s.followNamespaces(following, c) })
	return group.Wait()
}

// ServeDNS implements dns.Handler.
func (s *Server) ServeDNS(w dns.ResponseWriter, request *dns.Msg) {
	_, udp := w.LocalAddr().(*net.UDPAddr)
	response := s.respond(request, udp, s.localAddr(w, request))
	if err := w.WriteMsg(response); err != nil {
		s.config.Log.Debug().Err(err).Stringer("client", w.RemoteAddr()).Msg("failed to send a DNS response")
	}
}

// localAddr returns this server's address, for the zone's NS record. A UDP socket bound to a
// wildcard address does not know it, so localAddr connects a temporary UDP socket to the client,
// which sends nothing, and returns that socket's local address.
func (s *Server) localAddr(w dns.ResponseWriter, request *dns.Msg) net.Addr {
	needed := slices.ContainsFunc(request.Question, func(q dns.Question) bool {
		return q.Qtype == dns.TypeNS || strings.EqualFold(q.Name, "ns."+s.catalog.domain)
	})
	if local, ok := w.LocalAddr().(*net.UDPAddr); ok && needed && local.IP.IsUnspecified() {
		if route, err := net.Dial("udp", w.RemoteAddr().String()); err == nil {
			defer route.Close()
			return route.LocalAddr()
		}
	}
	return w.LocalAddr()
}

// respond returns the response to request. It turns a panic into SERVFAIL, so that a bug does not
// crash the process.
func (s *Server) respond(request *dns.Msg, udp bool, local net.Addr) (response *dns.Msg) {
	defer func() {
		if failure := recover(); failure != nil {
			s.config.Log.Error().Stack().Interface("panic", failure).Str("query", strings.ReplaceAll(request.String(), "\n", " ")).
				Msg("internal error while handling a DNS query; please report this bug")
			response = new(dns.Msg).SetRcode(request, dns.RcodeServerFailure)
		}
	}()
	return s.catalog.respond(request, udp, local)
}
