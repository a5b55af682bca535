package healthcheck

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/pool"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

// A server accepts up to checksMax health checks in each namespace, the same number outside
// namespaces, and allChecksMax in total. The limits do not apply to the checks of a session that
// moves here from another server, because rejecting those would leave their instances marked as
// passing with nothing checking them.
const (
	checksMax    = 1000
	allChecksMax = 10 * checksMax
)

// checkRetry is the maximum delay before a check retries a failed read or write.
const checkRetry = 5 * time.Second

// callMax is the timeout for a read or write.
const callMax = 10 * time.Second

// Bytes is the estimated size of a running check, which it charges to the server's memory budget.
const Bytes = 16 << 10

// A Key identifies a service instance by its session and its path from the cluster's root.
type Key struct {
	Session client.SessionID
	Path    string
}

// A Runner runs the health checks of the instances whose sessions are attached to this server. A
// check is stored in its instance's record, so the next server to attach the session resumes it.
type Runner struct {
	clients *pool.Pool
	prober  *Prober         // nil if only TTL checks are enabled
	closing context.Context // canceled to stop all checks; [pool.Pool.Close] waits for them

	mu      sync.Mutex
	running map[Key]*runningCheck
}

type runningCheck struct {
	Key
	plan    Plan
	who     pool.Caller     // the caller that registered the instance
	shared  *pool.Entry     // the client attached to the session; the check stops when it closes
	reports chan assessment // holds the latest health that the instance reported itself
	began   time.Time
	stop    context.CancelFunc
	// written is the health that this check last stored. It is nil if the check has stored none, or
	// if the instance has reported its own health since.
	written *assessment
	// settled is set if written was stored more than handoverMax after the check began. By then, no
	// late write from the session's previous server can overwrite it, so an unchanged result need
	// not be written again.
	settled bool
}

// An assessment is an instance's health and, if it is critical, the reason.
type assessment struct {
	health recipes.Health
	note   string
}

// NewRunner returns a runner whose checks use clients, and stop when closing is canceled. If prober
// is nil, it accepts only TTL checks.
func NewRunner(closing context.Context, clients *pool.Pool, prober *Prober) *Runner {
	return &Runner{closing: closing, clients: clients, prober: prober, running: map[Key]*runningCheck{}}
}

// Accept validates spec and returns its plan. It fails if this server cannot run the check.
func (c *Runner) Accept(spec *Spec) (Plan, error) {
	plan, err := spec.Plan()
	if err != nil {
		return plan, problem.BadRequest("%v", err)
	}
	if c.prober == nil && !plan.Reports {
		return plan, &problem.Problem{Status: http.StatusForbidden, Code: "ChecksOff", Detail: "HTTP and TCP checks are disabled on this server; enable them with --check-networks, or use a ttl check"}
	}
	return plan, nil
}

// CheckCapacity returns an error if a check for the instance would exceed a limit.
func (c *Runner) CheckCapacity(of Key) error {
	registry := func(k Key) string { return nodepath.Parent(nodepath.Parent(k.Path)) }
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running[of] != nil {
		return nil
	}
	count, limit := len(c.running), allChecksMax
	if count < limit {
		count, limit = 0, checksMax
		for k := range c.running {
			if registry(k) == registry(of) {
				count++
			}
		}
	}
	if count >= limit {
		return problem.Of(wire.CodeBusy, fmt.Sprintf("health check limit (%d) reached; open the session on another server", limit))
	}
	return nil
}

// Has reports whether an instance has a running check.
func (c *Runner) Has(of Key) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.running[of] != nil
}

// Start starts a check for an instance, replacing any previous one. If the same check is already
// running, it continues, and the call counts as a passing report.
func (c *Runner) Start(of Key, s *pool.Entry, who pool.Caller, plan *Plan) {
	c.mu.Lock()
	k := c.running[of]
	c.mu.Unlock()
	if k != nil && k.shared == s && k.plan == *plan {
		c.Report(of, recipes.HealthPassing, "")
		return
	}
	ctx, stop := context.WithCancel(c.closing)
	// Store results through the caller's pooled client. Writing through the instance's session
	// would renew that session and keep it from expiring.
	k = &runningCheck{Key: of, plan: *plan, who: who.WithoutSession(), shared: s, reports: make(chan assessment, 1), began: time.Now(), stop: stop}
	c.mu.Lock()
	if old := c.running[of]; old != nil {
		old.stop()
	}
	c.running[of] = k
	c.mu.Unlock()
	started := c.clients.Attend(s, func() {
		holder := s.Peer().NewHolder(nil)
		defer holder.Close()
		// Charge the check's memory at priority Always, which cannot fail. The memory limit was
		// already checked when the instance registered.
		_ = holder.Charge(Bytes, budget.Always)
		c.run(ctx, k)
		c.end(k)
	})
	if !started {
		c.end(k)
	}
}

// end stops k and removes it from the running checks.
func (c *Runner) end(k *runningCheck) {
	k.stop()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running[k.Key] == k {
		delete(c.running, k.Key)
	}
}

// Stop stops an instance's check, if it has one.
func (c *Runner) Stop(of Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if k := c.running[of]; k != nil {
		k.stop()
		delete(c.running, of)
	}
}

// Probes reports whether the instance has an HTTP or TCP check, which the server probes.
func (c *Runner) Probes(of Key) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.running[of]
	return k != nil && !k.plan.Reports
}

// Report passes an instance's own health report to its TTL check, if it has one.
func (c *Runner) Report(of Key, health recipes.Health, note string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.running[of]
	if k == nil || !k.plan.Reports {
		return
	}
	select {
	case <-k.reports: // discard the previous report
	default:
	}
	k.reports <- assessment{health, note} // cannot block: only this function sends, and it holds mu
}

// Resume starts the health checks stored in a session's service instances. It is called when the
// session has been attached to this server.
func (c *Runner) Resume(s *pool.Entry, who pool.Caller) {
	var nodes []string
	c.persist(c.closing, s, func(ctx context.Context) (err error) {
		if nodes, err = s.Client.Ephemerals(ctx, "/"); errors.Is(err, client.ErrNoAuth) {
			err = c.asGateway(ctx, func(cl *client.Client) (err error) {
				nodes, err = cl.EphemeralsOf(ctx, who.Session.Session(), "/")
				return err
			})
		}
		return err
	})
	namespaced := access.Grant{Pattern: access.NamespacePath("*") + layout.ServicesRoot}
	for _, path := range nodes {
		if nodepath.Within(path, layout.ServicesRoot) || namespaced.Covers(path) {
			c.load(c.closing, s, who, path)
		}
	}
}

// persist retries read until it succeeds, fails permanently or s has ended. It has no retry limit,
// because a check that is never loaded would leave its instance marked as passing.
func (c *Runner) persist(ctx context.Context, s *pool.Entry, read func(context.Context) error) {
	for {
		attempt, cancel := context.WithTimeout(ctx, callMax)
		err := read(attempt)
		cancel()
		if err == nil || isPermanent(err) || s.Ended() || sleep.For(ctx, checkRetry) != nil {
			return
		}
	}
}

// isPermanent reports whether retrying a read cannot help.
func isPermanent(err error) bool {
	return errors.Is(err, client.ErrNoAuth) || errors.Is(err, client.ErrBadArguments) || errors.Is(err, client.ErrTooLarge)
}

// Recover reads the session's instance at path in the background, and starts its check if it has
// one. It is for a registration whose outcome is unknown.
func (c *Runner) Recover(s *pool.Entry, who pool.Caller, path string) {
	c.clients.Attend(s, func() { c.load(c.closing, s, who, path) })
}

// load starts the check that is stored in the session's instance at path, if there is one.
func (c *Runner) load(ctx context.Context, s *pool.Entry, who pool.Caller, path string) {
	var node client.Node
	c.persist(ctx, s, func(ctx context.Context) (err error) {
		if node, err = s.Client.Get(ctx, path); errors.Is(err, client.ErrNoAuth) {
			err = c.asGateway(ctx, func(cl *client.Client) (err error) {
				node, err = cl.Get(ctx, path)
				return err
			})
		}
		if errors.Is(err, client.ErrNoNode) {
			return nil
		}
		return err
	})
	var record layout.Instance
	var spec Spec
	if json.Unmarshal(node.Data, &record) != nil || json.Unmarshal(record.Check, &spec) != nil {
		return
	}
	if plan, err := spec.Plan(); err == nil {
		c.Start(Key{who.Session.Session(), path}, s, who, &plan)
	}
}

// run checks an instance until it is deregistered or its session expires or moves. If the session's
// login is revoked and the client presents no new credentials before the next check is due, run
// marks the instance critical and returns.
func (c *Runner) run(ctx context.Context, k *runningCheck) {
	timer := time.NewTimer(k.firstDelay())
	defer timer.Stop()
	for {
		state, changed := k.shared.Client.State()
		if state.Final() && !k.loggedOut() {
			return
		} else if state.Final() {
			changed = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
			continue
		case reported := <-k.reports:
			// Store the report again if this check has written a result, which may have overwritten
			// it. If the write fails, the next report or TTL expiry writes again.
			if k.written != nil {
				_ = c.write(ctx, k, reported)
			}
			k.written = nil
			timer.Reset(k.plan.Every)
			continue
		case <-timer.C:
		}
		next, last := k.plan.Every, k.loggedOut()
		if err := c.write(ctx, k, c.assess(ctx, k, last)); isOver(err) || last && err == nil {
			return
		} else if err != nil {
			next = min(next, checkRetry)
		}
		timer.Reset(next)
	}
}

// firstDelay returns the time until the first check: a full TTL for an instance that reports its
// own health, and zero for one that is probed.
func (k *runningCheck) firstDelay() time.Duration {
	if k.plan.Reports {
		return k.plan.Every
	}
	return 0
}

// loggedOut reports whether the credentials that attached the session are no longer valid.
func (k *runningCheck) loggedOut() bool {
	return errors.Is(k.shared.Client.Err(), client.ErrAuthFailed)
}

// assess probes an instance and returns its health. For a TTL check it is called only when the TTL
// Has expired, so the result is critical.
func (c *Runner) assess(ctx context.Context, k *runningCheck, loggedOut bool) assessment {
	var wrong string
	switch {
	case loggedOut:
		wrong = "the credentials of its session are no longer valid"
	case k.plan.Reports:
		wrong = "no report for " + k.plan.Every.String()
	case c.prober == nil:
		wrong = "its session has moved to a server without --check-networks"
	default:
		wrong = c.prober.Probe(ctx, nodepath.Parent(nodepath.Parent(k.Path)), &k.plan)
	}
	if wrong == "" {
		return assessment{health: recipes.HealthPassing}
	}
	return assessment{recipes.HealthCritical, wrong}
}

// write stores an instance's health if it has changed, acting as the user who registered it. If
// that fails and the health is critical, write retries with the gateway's own permissions.
func (c *Runner) write(ctx context.Context, k *runningCheck, health assessment) error {
	if ctx.Err() != nil || k.written != nil && *k.written == health && k.settled {
		return nil
	}
	err := c.writeAsUser(ctx, k, health)
	if err != nil && !isOver(err) && health.health == recipes.HealthCritical {
		ctx, cancel := context.WithTimeout(ctx, callMax)
		defer cancel()
		err = c.asGateway(ctx, func(cl *client.Client) error {
			// Check that the session is still on this server. A client whose login was revoked is
			// not notified when its session moves.
			here := func(e client.SessionEntry) bool { return e.Server == cl.Session().Server }
			if err := k.checkSession(ctx, cl, here); err != nil {
				return err
			}
			return k.setHealth(ctx, cl, health, cl.Multi)
		})
	}
	if err == nil {
		k.written, k.settled = &health, time.Since(k.began) > handoverMax
	}
	return err
}

func (c *Runner) writeAsUser(ctx context.Context, k *runningCheck, health assessment) error {
	if k.loggedOut() {
		return k.shared.Client.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, checkRetry)
	defer cancel()
	writer, release, err := c.clients.Acquire(ctx, k.who)
	if errors.Is(err, client.ErrTooMany) {
		// A session limit prevents opening a pooled client. Write through the instance's own
		// session instead: that renews the session, but is better than leaving its health out of
		// date.
		writer, release, err = k.shared, func() {}, nil
	}
	if err != nil {
		return err
	}
	defer release()
	return k.setHealth(ctx, writer.Client, health, writer.Client.Multi)
}

func (c *Runner) asGateway(ctx context.Context, f func(*client.Client) error) error {
	s, release, err := c.clients.Share(ctx, pool.Gateway)
	if err != nil {
		return err
	}
	defer release()
	return f(s.Client)
}

// checkSession looks up the instance's session and passes it to ours, which reports whether this
// server should still run the check. It returns [recipes.ErrNotRegistered] if the session has ended
// or ours returns false.
func (k *runningCheck) checkSession(ctx context.Context, cl *client.Client, ours func(client.SessionEntry) bool) error {
	for e, err := range cl.SessionsAfter(ctx, k.Session-1) {
		if err != nil || e.ID == k.Session && ours(e) {
			return err
		}
		break
	}
	return recipes.ErrNotRegistered
}

func (k *runningCheck) setHealth(ctx context.Context, cl *client.Client, health assessment, commit recipes.CommitFunc) error {
	service := nodepath.Parent(k.Path)
	record, err := recipes.NewRegistry(cl, nodepath.Parent(service)).Record(nodepath.Name(service), nodepath.Name(k.Path), k.Session)
	if err != nil {
		return err
	}
	return record.SetHealth(ctx, health.health, health.note, func(ctx context.Context, ops ...client.Op) ([]client.Result, error) {
		if len(ops) == 0 {
			return nil, nil
		}
		return commit(ctx, ops...)
	})
}

// isOver reports whether err means that the check's instance is gone or invalid.
func isOver(err error) bool {
	return errors.Is(err, recipes.ErrNotRegistered) || errors.Is(err, recipes.ErrInvalid)
}
