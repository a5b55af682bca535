package gateway

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/wire"
)

// clientsMax limits the number of open clients. Each has a session in the cluster.
const clientsMax = 4096

// aloneFor is how long a caller uses one client for all requests after a limit has rejected its
// second client (see [clients.share]). Trying to open the second client for every request would
// delay each of them.
const aloneFor = time.Minute

// A caller identifies the sender of a request.
type caller struct {
	user, secret string // password or token login; empty if anonymous or identified by certificate
	bearer       bool   // the secret is a token
	certificate  *x509.Certificate
	from         net.Addr

	session client.Handover // the session named in the header; zero for the pooled one
	token   string          // the session's token, as sent in the header
	pooled  bool            // the client's session belongs to the gateway's pool; set by [clients.join]
	uploads bool            // the request has a large body; see [clients.share]
	stale   bool            // the request is a stale read that names no session, and so needs no quorum

	// priority is the request's priority for the memory budget. A connection opened for the request
	// gets at least [budget.Connect].
	priority budget.Priority
	gateway  bool // the gateway itself, with every permission

	// delegator is set if the caller is a delegate, an internal client that reads on behalf of all
	// users of one namespace (see [feed]). It is the existing connection whose Delegate method
	// opens the delegate's connection.
	delegator peer
	namespace string
}

// theGateway is the gateway acting with its own permissions. Health checks use it to mark an
// instance critical when the user who registered the instance can no longer write it.
var theGateway = caller{gateway: true}

// isReader reports whether c is one of the internal callers that read data for event streams of
// several users: a delegate or the anonymous reader. See [feed].
func (c caller) isReader() bool { return c.delegator != nil || c.from == net.Addr(nowhere) }

// withoutSession returns a copy of c that uses the gateway's pooled session instead of the session
// named in the request.
func (c caller) withoutSession() caller {
	c.session, c.token = client.Handover{}, ""
	return c
}

// callerOf returns the caller of r, without verifying its credentials.
func callerOf(r *http.Request) (caller, error) {
	c := caller{priority: priorityOf(r)}
	c.token = r.Header.Get(sessionHeader)
	if c.token != "" {
		var err error
		c.token = strings.TrimSuffix(c.token, secretSuffix)
		if c.session, err = client.ParseHandover(c.token); err != nil {
			return c, problem.BadRequest("invalid session token in the %s header; use the one from POST /v1/sessions: %v", sessionHeader, err)
		}
	}
	// Of the requests without a Content-Length, treat only PUTs as uploads. They usually stream a
	// file, whereas other requests may lack a length only because some HTTP/2 clients never send
	// one.
	c.uploads = c.session.IsZero() && (r.ContentLength > smallBodyBytes || r.ContentLength < 0 && r.Method == http.MethodPut)
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return c, fmt.Errorf("invalid client address: %w", err)
	}
	c.from = net.TCPAddrFromAddrPort(from)
	if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		c.certificate = r.TLS.VerifiedChains[0][0]
	}
	header := r.Header.Get("Authorization")
	if header == "" {
		return c, nil
	}
	if user, password, ok := r.BasicAuth(); ok {
		c.user, c.secret = user, password
		if password != "" {
			return c, nil
		}
	}
	if scheme, token, _ := strings.Cut(header, " "); strings.EqualFold(scheme, "Bearer") {
		user, _, named := strings.Cut(token, ":")
		if named {
			c.user, c.secret, c.bearer = user, token, true
			return c, nil
		}
	}
	return c, problem.Of(wire.CodeAuthFailed, "Authorization: want Basic with a user and a password, or Bearer with a token, which has the form USER:TEXT")
}

// A key identifies a caller. Callers with the same key have the same permissions.
type key struct {
	// login is an HMAC of the credentials under a random key of this process, so that the secrets
	// cannot be recovered from it by brute force.
	login       [sha256.Size]byte
	certificate [sha256.Size]byte
	from        netip.Addr
}

// clients is the pool of clients, keyed by caller.
type clients struct {
	server  Server
	secret  [32]byte
	closing context.Context       // canceled to abort dials in progress
	resume  func(*shared, caller) // called when a client has attached a session

	// cleanup is the context for closing dropped clients. It is canceled during shutdown, because
	// closing a client without a quorum would otherwise take a whole session timeout.
	cleanup       context.Context
	cancelCleanup context.CancelFunc

	mu     sync.Mutex
	open   map[key]*shared
	closed bool
	work   sync.WaitGroup // goroutines that open or close clients, or run health checks
}

// shared is a client that the requests of one caller or one session share.
type shared struct {
	key     key
	opened  chan struct{} // closed when client or err is set
	client  *client.Client
	err     error
	took    time.Duration        // how long the dial took
	lasting bool                 // the session was opened by an HTTP user, and outlives this client
	reader  bool                 // the client only reads for feeds, and is closed with its last feed
	end     atomic.Pointer[peer] // the server's end of the client's latest connection
	looks   queueitem.Looks      // of the session's queue workers

	// Guarded by clients.mu.
	users int         // reference count
	idle  *time.Timer // closes the client; set only while users is 0
	since time.Time   // when it became idle
	lost  bool        // another server took over the session while it was in use here
	// alone is the time until which this client serves both uploads and other requests. See
	// [clients.share].
	alone time.Time
}

func (c *clients) init(s Server, closing context.Context) {
	rand.Read(c.secret[:]) // never fails: crypto/rand ends the process instead
	c.server, c.closing, c.open = s, closing, map[key]*shared{}
	c.cleanup, c.cancelCleanup = context.WithCancel(context.Background())
}

// keyOf returns the key of a caller.
func (c *clients) keyOf(who caller) (k key) {
	h := hmac.New(sha256.New, c.secret[:])
	fmt.Fprintf(h, "%d %s %s %t %t %t %t %s %t %s", len(who.user), who.user, who.secret, who.bearer, who.stale, who.uploads, who.gateway, who.token, who.delegator != nil, who.namespace)
	h.Sum(k.login[:0])
	if who.certificate != nil {
		k.certificate = sha256.Sum256(who.certificate.Raw)
	}
	if addr, ok := who.from.(*net.TCPAddr); ok {
		k.from = addr.AddrPort().Addr().Unmap()
	}
	return k
}

// acquire verifies who's credentials and returns its client. Call release when the client is no
// longer needed.
func (c *clients) acquire(ctx context.Context, who caller) (s *shared, release func(), err error) {
	check := c.server.CheckLogin
	if who.stale {
		check = c.server.CheckStaleLogin
	}
	if err := check(who.from, who.certificate, who.user, who.secret); err != nil {
		return nil, nil, err
	}
	return c.share(ctx, who)
}

// share is like acquire, but does not verify credentials. A caller normally has two clients, one
// for uploads and one for other requests. If a limit prevents opening the second, the existing
// client serves both kinds of request.
func (c *clients) share(ctx context.Context, who caller) (s *shared, release func(), err error) {
	other := who
	other.uploads = !who.uploads
	otherKey := c.keyOf(other)
	if c.isAlone(otherKey) {
		return c.use(ctx, otherKey, other)
	}
	s, release, err = c.use(ctx, c.keyOf(who), who)
	if (errors.Is(err, wire.CodeBusy) || errors.Is(err, wire.CodeTooMany)) && c.markAlone(otherKey) {
		return c.use(ctx, otherKey, other)
	}
	return s, release, err
}

// writesIn reports whether who's writes are sent in session id.
func (c *clients) writesIn(who caller, id client.SessionID) bool {
	who.stale, who.uploads = false, false
	k := c.keyOf(who)
	c.mu.Lock()
	s := c.open[k]
	c.mu.Unlock()
	if s == nil {
		return false
	}
	select {
	case <-s.opened:
		return s.err == nil && s.client.Session().ID == id
	default:
		return false
	}
}

// isAlone reports whether the client with key k serves both uploads and other requests.
func (c *clients) isAlone(k key) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.open[k]
	return s != nil && time.Now().Before(s.alone) && !s.ended()
}

// markAlone makes the client with key k serve both uploads and other requests for the duration
// aloneFor. It returns false if that client does not exist or its session has ended.
func (c *clients) markAlone(k key) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.open[k]
	if s == nil || s.ended() {
		return false
	}
	s.alone = time.Now().Add(aloneFor)
	return true
}

// use takes a reference to the client with key k and waits until it is open.
func (c *clients) use(ctx context.Context, k key, who caller) (s *shared, release func(), err error) {
	s, err = c.join(k, who)
	if err != nil {
		return nil, nil, err
	}
	select {
	case <-s.opened:
		err = s.err
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		c.leave(k, s)
		return nil, nil, err
	}
	return s, func() { c.leave(k, s) }, nil
}

// join takes a reference to the client with key k, and starts opening one if necessary.
func (c *clients) join(k key, who caller) (*shared, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, client.ErrClosed
	}
	s := c.open[k]
	pause := time.Duration(0)
	if s != nil && s.ended() {
		if s.lost || errors.Is(s.err, wire.CodeSessionMoved) {
			pause = min(4*s.took+mathrand.N(8*s.took+1), yieldMax)
		}
		c.drop(k, s)
		s = nil
	}
	if s == nil {
		if len(c.open) >= clientsMax && !c.dropIdle() {
			return nil, problem.Of(wire.CodeBusy, fmt.Sprintf("HTTP client limit (%d) reached; try another server", clientsMax))
		}
		s = &shared{key: k, opened: make(chan struct{}), lasting: !who.session.IsZero(), reader: who.isReader()}
		c.open[k] = s
		who.pooled = !s.lasting
		c.work.Go(func() {
			s.dial(c.closing, c.recordPeer(s, c.configOf(who)), pause)
			if s.lasting && s.err == nil {
				c.resume(s, who)
			}
		})
	}
	if s.idle != nil {
		s.idle.Stop()
		s.idle = nil
	}
	s.users++
	return s, nil
}

// interrupted records that another server took over s's session while it was in use here. The next
// [clients.join] then pauses for several times the duration of a dial before it reattaches the
// session, so that the other server can finish its requests.
func (c *clients) interrupted(s *shared) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.lost = true
}

// attend runs f in a goroutine that holds a reference to s, so that s is not closed as idle. It
// reports false if the gateway is closing.
func (c *clients) attend(s *shared, f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	if s.idle != nil {
		s.idle.Stop()
		s.idle = nil
	}
	s.users++
	c.work.Go(func() {
		defer c.leave(s.key, s)
		f()
	})
	return true
}

// leave drops a reference to s. When none remain, a client that only serves feeds is closed at
// once, and any other client after it has been idle for idleMax.
func (c *clients) leave(k key, s *shared) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.users--
	if s.users > 0 || c.open[k] != s {
		return
	}
	if s.reader {
		c.drop(k, s)
		return
	}
	s.since = time.Now()
	s.idle = time.AfterFunc(idleMax, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.open[k] == s && s.users == 0 && time.Since(s.since) >= idleMax {
			c.drop(k, s)
		}
	})
}

// dropIdle drops the longest-idle client and reports whether there was one. The caller holds mu.
func (c *clients) dropIdle() bool {
	var oldest key
	for k, s := range c.open {
		if s.users == 0 && (c.open[oldest] == nil || s.since.Before(c.open[oldest].since)) {
			oldest = k
		}
	}
	s := c.open[oldest]
	if s != nil {
		c.drop(oldest, s)
	}
	return s != nil
}

// drop removes a client from the pool and closes it in the background. Requests can use it until it
// is closed. The caller holds mu.
func (c *clients) drop(k key, s *shared) {
	delete(c.open, k)
	if s.idle != nil {
		s.idle.Stop()
	}
	if !c.closed {
		c.work.Go(func() { s.close(c.cleanup) })
	}
}

// close closes all clients and waits until that is done.
func (c *clients) close(ctx context.Context) {
	c.mu.Lock()
	all := c.open
	c.open, c.closed = nil, true
	c.mu.Unlock()
	// Limit the time spent closing the clients. Their pooled sessions own no ephemeral nodes, so it
	// is harmless to let those sessions expire instead.
	ctx, cancel := context.WithTimeout(ctx, shutdownGrace)
	defer cancel()
	context.AfterFunc(ctx, c.cancelCleanup)
	var closing sync.WaitGroup
	for _, s := range all {
		closing.Go(func() { s.close(ctx) })
	}
	closing.Wait()
	c.work.Wait()
}

// dial waits for pause and then opens the client, with a timeout of openMax.
func (s *shared) dial(ctx context.Context, config client.Config, pause time.Duration) {
	defer close(s.opened)
	_ = sleep.For(ctx, pause)
	ctx, cancel := context.WithTimeout(ctx, openMax)
	defer cancel()
	began := time.Now()
	s.client, s.err = dial(ctx, config)
	s.took = time.Since(began)
}

// ended reports whether the client cannot be used any more.
func (s *shared) ended() bool {
	select {
	case <-s.opened:
	default:
		return false
	}
	if s.err != nil {
		return true
	}
	state, _ := s.client.State()
	return state.Final()
}

// close waits for the dial to finish and closes the client.
func (s *shared) close(ctx context.Context) {
	<-s.opened
	switch {
	case s.client == nil:
	case s.lasting:
		s.client.Detach()
	default:
		_ = s.client.Close(ctx) // on failure, the session expires on its own
	}
}

// configOf returns the configuration of a caller's client.
func (c *clients) configOf(who caller) client.Config {
	name := "HTTP health checks"
	if who.isReader() {
		name = "HTTP event streams"
	} else if !who.gateway {
		name = "HTTP client at " + who.from.(*net.TCPAddr).IP.String()
	}
	config := client.Config{
		Servers: []string{"the server of this process"}, Name: name, Renew: who.session.IsZero(), Handover: who.session, Observe: observe,
		DialContext: func(context.Context, string, string) (net.Conn, error) { return c.connect(who) },

		DisableRelocation: true, // ignore any relocation setting in the environment
		DisableRenewal:    true, // an HTTP client's session must end for it
	}
	if who.stale {
		config.Level = client.Stale
	}
	switch {
	case who.bearer:
		config.Token = client.NewSecret(who.secret)
	case who.secret != "":
		config.User, config.Password = who.user, client.NewSecret(who.secret)
	}
	return config
}
