package pool

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
	"github.com/coxswain-io/coxswain/wire"
)

// clientsMax limits the number of open clients. Each has a session in the cluster.
const clientsMax = 4096

// aloneFor is how long a caller uses one client for all requests after a limit has rejected its
// second client (see [Pool.Share]). Trying to open the second client for every request would
// delay each of them.
const aloneFor = time.Minute

// Timeouts.
const (
	openMax  = 5 * time.Second // for opening a caller's client
	idleMax  = 2 * time.Minute // idle time before a caller's client is closed
	yieldMax = time.Second     // longest pause before taking a session back from another server
)

// Server is the part of the in-process server that a pool uses. Its connections implement
// [inprocess.Peer].
type Server interface {
	Connect(from net.Addr, certificate *x509.Certificate) (net.Conn, error)
	ConnectPooled(from net.Addr, certificate *x509.Certificate) (net.Conn, error)
	ConnectAdministrator() (net.Conn, error)
	CheckLogin(from net.Addr, certificate *x509.Certificate, user, secret string) error
	CheckStaleLogin(from net.Addr, certificate *x509.Certificate, user, secret string) error
}

// A Pool holds the open clients, keyed by caller. Set its exported fields before using it.
type Pool struct {
	// Attached is called when a client has attached a caller's own session.
	Attached func(*Entry, Caller)
	// Observe is every client's [client.Config].Observe hook.
	Observe func(ctx context.Context, kind, path string) (client.Trace, func(client.CallEnd))

	server  Server
	secret  [32]byte
	closing context.Context // canceled to abort dials in progress

	// cleanup is the context for closing dropped clients. It is canceled during shutdown, because
	// closing a client without a quorum would otherwise take a whole session timeout.
	cleanup       context.Context
	cancelCleanup context.CancelFunc

	mu     sync.Mutex
	open   map[key]*Entry
	closed bool
	work   sync.WaitGroup // goroutines that open or close clients, or run health checks
}

// An Entry is a client that the requests of one caller or one session share.
type Entry struct {
	Client  *client.Client
	Lasting bool            // the session was opened by an HTTP user, and outlives this client
	Looks   queueitem.Looks // what the session's queue workers have seen

	key    key
	opened chan struct{} // closed when Client or err is set
	err    error
	took   time.Duration                  // how long the dial took
	reader bool                           // the client only reads for feeds, and is closed with its last feed
	end    atomic.Pointer[inprocess.Peer] // the server's end of the client's latest connection

	// Guarded by Pool.mu.
	users int         // reference count
	idle  *time.Timer // closes the client; set only while users is 0
	since time.Time   // when it became idle
	lost  bool        // another server took over the session while it was in use here
	// alone is the time until which this client serves both uploads and other requests. See
	// [Pool.Share].
	alone time.Time
}

// New returns an empty pool of clients of s. Canceling closing aborts the dials in progress.
func New(closing context.Context, s Server) *Pool {
	c := &Pool{server: s, closing: closing, open: map[key]*Entry{}}
	rand.Read(c.secret[:]) // never fails: crypto/rand ends the process instead
	c.cleanup, c.cancelCleanup = context.WithCancel(context.Background())
	return c
}

// Go runs f in a goroutine that [Pool.Close] waits for.
func (c *Pool) Go(f func()) { c.work.Go(f) }

// Acquire verifies who's credentials and returns its client. Call release when the client is no
// longer needed.
func (c *Pool) Acquire(ctx context.Context, who Caller) (s *Entry, release func(), err error) {
	check := c.server.CheckLogin
	if who.Stale {
		check = c.server.CheckStaleLogin
	}
	if err := check(who.From, who.Certificate, who.User, who.Secret); err != nil {
		return nil, nil, err
	}
	return c.Share(ctx, who)
}

// Share is like Acquire, but does not verify credentials. A caller normally has two clients, one
// for uploads and one for other requests. If a limit prevents opening the second, the existing
// client serves both kinds of request.
func (c *Pool) Share(ctx context.Context, who Caller) (s *Entry, release func(), err error) {
	other := who
	other.Uploads = !who.Uploads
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

// WritesIn reports whether who's writes are sent in session id.
func (c *Pool) WritesIn(who Caller, id client.SessionID) bool {
	who.Stale, who.Uploads = false, false
	k := c.keyOf(who)
	c.mu.Lock()
	s := c.open[k]
	c.mu.Unlock()
	if s == nil {
		return false
	}
	select {
	case <-s.opened:
		return s.err == nil && s.Client.Session().ID == id
	default:
		return false
	}
}

// isAlone reports whether the client with key k serves both uploads and other requests.
func (c *Pool) isAlone(k key) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.open[k]
	return s != nil && time.Now().Before(s.alone) && !s.Ended()
}

// markAlone makes the client with key k serve both uploads and other requests for the duration
// aloneFor. It returns false if that client does not exist or its session has ended.
func (c *Pool) markAlone(k key) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.open[k]
	if s == nil || s.Ended() {
		return false
	}
	s.alone = time.Now().Add(aloneFor)
	return true
}

// use takes a reference to the client with key k and waits until it is open.
func (c *Pool) use(ctx context.Context, k key, who Caller) (s *Entry, release func(), err error) {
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
func (c *Pool) join(k key, who Caller) (*Entry, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, client.ErrClosed
	}
	s := c.open[k]
	pause := time.Duration(0)
	if s != nil && s.Ended() {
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
		s = &Entry{key: k, opened: make(chan struct{}), Lasting: !who.Session.IsZero(), reader: who.IsReader()}
		c.open[k] = s
		who.pooled = !s.Lasting
		c.work.Go(func() {
			s.dial(c.closing, c.recordPeer(s, c.ConfigOf(who)), pause)
			if s.Lasting && s.err == nil {
				c.Attached(s, who)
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

// Interrupted records that another server took over s's session while it was in use here. The next
// [Pool.join] then pauses for several times the duration of a dial before it reattaches the
// session, so that the other server can finish its requests.
func (c *Pool) Interrupted(s *Entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.lost = true
}

// Attend runs f in a goroutine that holds a reference to s, so that s is not closed as idle. It
// reports false if the gateway is closing.
func (c *Pool) Attend(s *Entry, f func()) bool {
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
func (c *Pool) leave(k key, s *Entry) {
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
func (c *Pool) dropIdle() bool {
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
func (c *Pool) drop(k key, s *Entry) {
	delete(c.open, k)
	if s.idle != nil {
		s.idle.Stop()
	}
	if !c.closed {
		c.work.Go(func() { s.close(c.cleanup) })
	}
}

// Close closes all clients and waits for the pool's goroutines. Once ctx is done, it leaves the
// remaining sessions to expire.
func (c *Pool) Close(ctx context.Context) {
	c.mu.Lock()
	all := c.open
	c.open, c.closed = nil, true
	c.mu.Unlock()
	context.AfterFunc(ctx, c.cancelCleanup)
	var closing sync.WaitGroup
	for _, s := range all {
		closing.Go(func() { s.close(ctx) })
	}
	closing.Wait()
	c.work.Wait()
}

// dial waits for pause and then opens the client, with a timeout of openMax.
func (s *Entry) dial(ctx context.Context, config client.Config, pause time.Duration) {
	defer close(s.opened)
	_ = sleep.For(ctx, pause)
	ctx, cancel := context.WithTimeout(ctx, openMax)
	defer cancel()
	began := time.Now()
	s.Client, s.err = Dial(ctx, config)
	s.took = time.Since(began)
}

// Ended reports whether the client cannot be used any more.
func (s *Entry) Ended() bool {
	select {
	case <-s.opened:
	default:
		return false
	}
	if s.err != nil {
		return true
	}
	state, _ := s.Client.State()
	return state.Final()
}

// close waits for the dial to finish and closes the client.
func (s *Entry) close(ctx context.Context) {
	<-s.opened
	switch {
	case s.Client == nil:
	case s.Lasting:
		s.Client.Detach()
	default:
		_ = s.Client.Close(ctx) // on failure, the session expires on its own
	}
}

// ConfigOf returns the configuration of a caller's client.
func (c *Pool) ConfigOf(who Caller) client.Config {
	name := "HTTP health checks"
	if who.IsReader() {
		name = "HTTP event streams"
	} else if !who.gateway {
		name = "HTTP client at " + who.From.(*net.TCPAddr).IP.String()
	}
	config := client.Config{
		Servers: []string{"the server of this process"}, Name: name, Renew: who.Session.IsZero(), Handover: who.Session, Observe: c.Observe,
		DialContext: func(context.Context, string, string) (net.Conn, error) { return c.connect(who) },

		DisableRelocation: true, // ignore any relocation setting in the environment
		DisableRenewal:    true, // an HTTP client's session must end for it
	}
	if who.Stale {
		config.Level = client.Stale
	}
	switch {
	case who.Bearer:
		config.Token = client.NewSecret(who.Secret)
	case who.Secret != "":
		config.User, config.Password = who.User, client.NewSecret(who.Secret)
	}
	return config
}
