package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client/internal/conn"
	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/internal/clientside/bridge"
	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/internal/network/reach"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Aliases for lower-level types used in this API.
type (
	// Stat is a node's metadata.
	Stat = znode.Stat
	// QuotaUse is a quota and its subtree's current usage.
	QuotaUse = znode.QuotaUse
	// Zxid is a transaction ID.
	Zxid = znode.Zxid
	// Kind is a node's type, as reported in [Stat].
	Kind = znode.Kind
	// SessionID identifies a session, such as the owner of an ephemeral node.
	SessionID = session.ID
)

// Node kinds.
const (
	KindPersistent = znode.Persistent
	KindEphemeral  = znode.Ephemeral
	KindContainer  = znode.Container
	KindTTL        = znode.TTL
)

// A Client represents a session, served over one connection at a time, or a view of a session
// ([Client.Chroot], [Client.Protected]). It is safe for concurrent use.
type Client struct {
	*core
	root chroot
	acl  access.List // default ACL for new nodes
}

// core is the state shared by all views of a client.
type core struct {
	// immutable
	cfg    Config
	cancel context.CancelFunc
	done   chan struct{} // closed when the run goroutine exits

	closed   chan struct{} // closed when the first Close returns
	closeErr error         // result of the first Close; valid once closed is closed

	dialer *conn.Dialer // owned by the run goroutine
	logins logins       // owned by the run goroutine

	calls sync.Pool // holds *machine.Call values

	namespaceChosen atomic.Bool // set by the first request or by Client.Namespace

	mu sync.Mutex
	// guarded by mu
	session       *machine.Session
	conn          *conn.Conn  // nil unless Connected
	timer         *time.Timer // for the session's next tick
	status        status
	lease         lease
	backlogs      backlogs      // its WaitGroup is not guarded by mu
	registrations registrations // its WaitGroup is not guarded by mu
}

// Dial opens a session, or resumes [Config].Handover, and returns once a server confirms it. The
// client keeps the session alive on any reachable server until [Client.Close] or [Client.Export].
//
// Dial cycles through the servers until ctx is done, then returns an error listing each address's
// failure. If ctx has no deadline, it also logs failures to [slog.Default] after five seconds and
// at increasing intervals. It fails immediately with [ErrAuthFailed] if the credentials are
// rejected, or a [DialError] wrapping [ErrBadAddress] if no address is valid.
func Dial(ctx context.Context, cfg Config) (*Client, error) {
	cfg, err := cfg.validate()
	if err == nil && clientenv.NamespaceApplies(ctx) {
		err = cfg.applyNamespaceVariable()
	}
	if err != nil {
		return nil, err
	}
	dialer := conn.NewDialer(cfg.Servers, cfg.DialContext)
	dialer.TLS, dialer.Roots, dialer.Trace = cfg.TLS, cfg.roots, reach.TraceOf(ctx)
	dialer.Nearest = cfg.Relocate
	dialer.Prefer(cfg.Preferred)
	c, err := dial(ctx, cfg, dialer)
	if err != nil {
		return nil, err
	}
	if err := c.checkNamespaceVariable(ctx); err != nil {
		return nil, err
	}
	return c, nil
}

func dial(ctx context.Context, cfg Config, d *conn.Dialer) (*Client, error) {
	running, cancel := context.WithCancel(context.Background())
	c := &core{cfg: cfg, cancel: cancel, done: make(chan struct{}), closed: make(chan struct{}), dialer: d}
	c.namespaceChosen.Store(!clientenv.NamespaceApplies(ctx))
	c.status.changed = make(chan struct{})
	c.timer = time.AfterFunc(time.Hour, c.tick)
	c.timer.Stop() // deliver starts it when the session needs a tick
	c.session = machine.New(machine.Config{
		Timeout: cfg.SessionTimeout, Name: cfg.Name, Renewal: cfg.renewal(), Takeover: cfg.Handover.takeover(time.Now()),
		Stale: cfg.Level == Stale, ReadOnly: bridge.IsReadOnly(ctx),
	}, time.Now())
	d.Progress = c.reportFailures
	go c.run(running)
	view := &Client{core: c, root: cfg.root}
	reportAfter := dialReportAfter
	report := time.NewTimer(reportAfter)
	defer report.Stop()
	for {
		switch state, changed := view.State(); state {
		case Connected:
			return view, nil
		case Connecting, Renewing:
			select {
			case <-changed:
			case <-report.C:
				// With a deadline, the returned error reports the failures instead.
				if _, limited := ctx.Deadline(); !limited {
					slog.WarnContext(ctx, "coxswain: no server reached, still trying", "error", view.Err())
				}
				reportAfter *= 2
				report.Reset(reportAfter)
			case <-ctx.Done():
				last := view.Err()
				c.stop()
				err := gaveUp(ctx, "dial", "")
				err.State, err.Last = state, last
				return nil, err
			}
		case Suspended: // opened, then disconnected; the first call waits for a reconnect
			return view, nil
		default:
			c.stop()
			return nil, view.Err()
		}
	}
}

// Close closes the session and waits for its ephemeral nodes to be deleted. Pending calls complete
// first, new calls fail with [ErrClosed], and [Client.SessionContext] is canceled.
//
// If ctx is already done, Close still closes the session, and waits at most half a second. If ctx
// ends during the call, or that time passes, Close returns an error, closes the client anyway and
// leaves the session to time out. If no server is reachable, it returns [ErrSuspect] once the
// session may have expired. Close therefore returns within the session timeout. If the session may
// already have expired when Close is called, it returns in about two seconds.
//
// Close returns nil if the session has expired or was handed over. In the [Renewing] state it fails
// pending calls immediately. If Close is called more than once, the later calls wait for the first
// and return its result, or fail if their own ctx is done sooner.
func (c *Client) Close(ctx context.Context) error {
	c.mu.Lock()
	first := !c.status.closing
	c.status.closing = true
	c.session.BeginClose(ErrClosed)
	c.lease.stop(ErrClosed) // the session may be closed long before the response arrives
	c.mu.Unlock()
	grace, cancel := patience.Grace(ctx) // after lease.stop, which may cancel ctx
	defer cancel()
	if !first {
		select {
		case <-c.closed:
			return c.closeErr
		case <-grace.Done():
			return fmt.Errorf("another Close has not finished: %w", ctx.Err())
		}
	}
	defer close(c.closed)
	c.closeErr = c.closeSession(grace)
	c.stop()
	return c.closeErr
}

func (c *Client) closeSession(ctx context.Context) error {
	c.mu.Lock()
	sessionless := c.session.Sessionless()
	if sessionless || c.status.state == Renewing {
		c.end(ErrClosed) // stop now, or a session opened in the meantime would leak
	}
	c.mu.Unlock()
	if sessionless {
		return nil
	}
	alive, cancel := c.WhileAlive(ctx)
	defer cancel()
	cl := c.newCall(&wire.Request{Kind: wire.CloseSession})
	cl.Urgent = true
	err := c.do(alive, cl, "close", "")
	wait, gaveUp := err.(*WaitError)
	switch {
	case err == nil, !gaveUp && errors.Is(err, ErrSessionExpired) && !errors.Is(err, ErrAuthFailed), !gaveUp && errors.Is(err, ErrClosed):
		return nil
	case gaveUp && ctx.Err() == nil:
		wait.ctx = nil // the caller's context is not done
		return fmt.Errorf("session not closed, because no server was reached; its ephemeral nodes are deleted when it times out, %v after "+
			"its last contact with the servers: %w", c.Session().Timeout, err)
	default:
		return fmt.Errorf("session not closed; its ephemeral nodes stay for up to %v: %w", c.Session().Timeout, err)
	}
}

// end terminates the client with err. The caller must hold mu.
func (c *core) end(err error) {
	c.session.End(machine.Closed, err)
	c.deliver()
}

// stop terminates the client, fails its pending calls and waits for its goroutines to exit.
func (c *core) stop() {
	c.mu.Lock()
	c.end(ErrClosed)
	c.mu.Unlock()
	<-c.done
	c.stopSenders()
	c.registrations.work.Wait()
}
