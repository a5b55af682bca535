package main

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

// endpoint returns the cluster that the shell connects to. Its scope is valid once the command has a
// client.
func (c *call) endpoint() *endpoint { return &c.shell.endpoint }

// client returns the client of the shell's session, opening the session if necessary. With --level
// stale it instead returns a sessionless client that lasts only for this command.
func (c *call) client() (cl *client.Client, err error) {
	ctx, cancel := c.requestContext()
	defer cancel()
	if !c.Stale() {
		if cl, err = c.shell.connect(ctx); err == nil {
			c.warnOfMirroredAccess(ctx)
		}
		return cl, err
	}
	if c.stale == nil {
		config := c.shell.config()
		config.Level = client.Stale
		if c.stale, err = c.shell.dial(ctx, config); err != nil {
			return nil, err
		}
		if err := c.stale.Ping(ctx, client.UpToDateAt(&c.upToDate)); err != nil {
			return nil, err
		}
	}
	return c.shell.enter(ctx, c.stale)
}

// clientWithin returns the client for a command that will wait for other sessions until ctx is
// done. It gives up connecting after the request timeout or at ctx's deadline, whichever is sooner,
// but treats the deadline as at least connectMin away.
func (c *call) clientWithin(ctx context.Context) (*client.Client, error) {
	most := c.timeout
	if deadline, ok := ctx.Deadline(); ok {
		most = min(most, max(time.Until(deadline), connectMin))
	}
	requestCtx, cancel := context.WithTimeout(c.ctx, most)
	defer cancel()
	if c.shell.client != nil {
		return c.shell.client, c.shell.client.Sync(requestCtx)
	}
	return c.shell.connect(requestCtx)
}

// cluster is like [call.client], but the client sees all nodes, because users, roles and quotas
// belong to the whole cluster. The caller must restrict itself to the endpoint's scope.
func (c *call) cluster() (*client.Client, error) {
	_, err := c.client()
	return cmp.Or(c.stale, c.shell.cluster), err
}

// wholeCluster is like [call.cluster], but fails if a namespace is selected.
func (c *call) wholeCluster() (*client.Client, error) {
	cl, err := c.cluster()
	if err == nil && c.shell.scope != "" {
		return nil, c.shell.outside(c.Name())
	}
	return cl, err
}

// warnOfMirroredAccess warns, once per command, if the command changes users or quotas that a
// mirror copies from another cluster, where the change should be made instead. The server does not
// reject all such changes: it accepts revocations.
func (c *call) warnOfMirroredAccess(ctx context.Context) {
	if !c.verb.changesAccess || c.verb.readOnly != nil && c.verb.readOnly(c) || c.mirrorsChecked {
		return
	}
	c.mirrorsChecked = true
	// Ignore errors, because a failed check must not stop the command.
	mirrors, _ := plumbing.Mirrors(ctx, c.shell.cluster, "/", client.AtLevel(client.Session))
	for _, m := range mirrors {
		if m.Access && m.Phase != wire.MirrorPromoted {
			c.out.Note("warning: the mirror at %s copies users and quotas from another cluster; make this change there", m.Path)
		}
	}
}

// renewSession makes a single command open a new session if its session expires. It is for commands
// that hold no locks, and at most registrations that are recreated automatically. Call it before
// connecting.
func (c *call) renewSession() { c.shell.renew = c.single() }

// setSessionTimeout sets the timeout of the session that the command will open.
func (c *call) setSessionTimeout(d time.Duration) { c.shell.sessionTimeout = d }

// sharesSession reports whether the session comes from --session-file.
func (c *call) sharesSession() bool { return c.shell.shared != nil }

// markUnanswered notes that the servers have just failed to respond, so that cox does not wait long
// for them when it closes the session.
func (c *call) markUnanswered() { c.shell.unanswered = true }

// watches returns the watches that outlast the command that set them.
func (c *call) watches() *watches { return &c.shell.watches }

// leases returns the holds that [call.addLease] has recorded.
func (c *call) leases() []*recipes.Hold { return c.shell.leases }

// addLease records a hold that lasts until the session ends, and forgets holds that were lost.
func (c *call) addLease(h *recipes.Hold) {
	c.shell.leases = append(slices.DeleteFunc(c.shell.leases, func(old *recipes.Hold) bool { return old == h || old.Context().Err() != nil }), h)
}

// session returns the command's session in the form that package run uses.
func (c *call) session(cl *client.Client) run.Session {
	return run.Session{Client: cl, Server: c.shell.server, Out: c.out}
}

// report returns a reporter of connection problems for an activity, named by what, that runs until
// the user stops it. If --timeout is set, it notes that the option does not limit the activity.
func (c *call) report(cl *client.Client, what string) *run.StatusReporter {
	if c.limited {
		c.out.Note("%s has no time limit: --timeout limits each request", what)
	}
	return c.session(cl).Report(what)
}
