package command

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/endpoint"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/watchset"
	"github.com/coxswain-io/coxswain/internal/clientside/bridge"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

// Endpoint returns the cluster that the shell connects to. Its scope is valid once the command has
// a client.
func (c *Call) Endpoint() *endpoint.Endpoint { return &c.shell.Endpoint }

// Client returns the client of the shell's session, opening the session if necessary. With --level
// stale it instead returns a sessionless client that lasts only for this command. A single command
// that only reads needs no session either.
func (c *Call) Client() (cl *client.Client, err error) {
	ctx, cancel := c.RequestContext()
	defer cancel()
	if !c.Stale() {
		if !c.needsSession() {
			ctx = bridge.WithReadOnly(ctx)
		}
		if cl, err = c.shell.connect(ctx); err == nil {
			c.warnOfMirroredAccess(ctx)
		}
		return cl, err
	}
	if c.stale == nil {
		config := c.shell.Config()
		config.Level = client.Stale
		if c.stale, err = c.shell.Dial(ctx, config); err != nil {
			return nil, err
		}
		if err := c.stale.Ping(ctx, client.UpToDateAt(&c.upToDate)); err != nil {
			return nil, err
		}
	}
	return c.shell.enter(ctx, c.stale)
}

// needsSession reports whether cox may write, watch or print its session, in this command or a later
// one. A command that renews its session does so in order to keep watching.
func (c *Call) needsSession() bool {
	if !c.Single() || c.SharesSession() || c.shell.renew || c.Name() == "sessions" {
		return true
	}
	return !c.PlainRead() && !c.readOnly() && c.Name() != "sync"
}

func (c *Call) readOnly() bool { return c.verb.ReadOnly != nil && c.verb.ReadOnly(c) }

// ClientWithin returns the client for a command that will wait for other sessions until ctx is
// done. It gives up connecting after the request timeout or at ctx's deadline, whichever is sooner,
// but treats the deadline as at least connectMin away.
func (c *Call) ClientWithin(ctx context.Context) (*client.Client, error) {
	most := c.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		most = min(most, max(time.Until(deadline), connectMin))
	}
	requestCtx, cancel := context.WithTimeout(c.Ctx, most)
	defer cancel()
	if c.shell.client != nil {
		return c.shell.client, c.shell.client.Sync(requestCtx)
	}
	return c.shell.connect(requestCtx)
}

// Cluster is like [Call.Client], but the client sees all nodes, because users, roles and quotas
// belong to the whole cluster. The caller must restrict itself to the endpoint's scope.
func (c *Call) Cluster() (*client.Client, error) {
	_, err := c.Client()
	return cmp.Or(c.stale, c.shell.cluster), err
}

// WholeCluster is like [Call.Cluster], but fails if a namespace is selected.
func (c *Call) WholeCluster() (*client.Client, error) {
	cl, err := c.Cluster()
	if err == nil && c.shell.Scope != "" {
		return nil, c.shell.Outside(c.Name())
	}
	return cl, err
}

// warnOfMirroredAccess warns, once per command, if the command changes users or quotas that a
// mirror copies from another cluster, where the change should be made instead. The server does not
// reject all such changes: it accepts revocations.
func (c *Call) warnOfMirroredAccess(ctx context.Context) {
	if !c.verb.ChangesAccess || c.readOnly() || c.mirrorsChecked {
		return
	}
	c.mirrorsChecked = true
	// Ignore errors, because a failed check must not stop the command.
	mirrors, _ := plumbing.Mirrors(ctx, c.shell.cluster, "/", client.AtLevel(client.Session))
	for _, m := range mirrors {
		if m.Access && m.Phase != wire.MirrorPromoted {
			c.Out.Note("warning: the mirror at %s copies users and quotas from another cluster; make this change there", m.Path)
		}
	}
}

// RenewSession makes a single command open a new session if its session expires. It is for commands
// that hold no locks, and at most registrations that are recreated automatically. Call it before
// connecting.
func (c *Call) RenewSession() { c.shell.renew = c.Single() }

// SetSessionTimeout sets the timeout of the session that the command will open.
func (c *Call) SetSessionTimeout(d time.Duration) { c.shell.sessionTimeout = d }

// SharesSession reports whether the session comes from --session-file.
func (c *Call) SharesSession() bool { return c.shell.shared != nil }

// MarkUnanswered notes that the servers have just failed to respond, so that cox does not wait long
// for them when it closes the session.
func (c *Call) MarkUnanswered() { c.shell.unanswered = true }

// Watches returns the watches that outlast the command that set them.
func (c *Call) Watches() *watchset.Set { return &c.shell.watches }

// Leases returns the holds that [Call.AddLease] has recorded.
func (c *Call) Leases() []*recipes.Hold { return c.shell.leases }

// AddLease records a hold that lasts until the session ends, and forgets holds that were lost.
func (c *Call) AddLease(h *recipes.Hold) {
	c.shell.leases = append(slices.DeleteFunc(c.shell.leases, func(old *recipes.Hold) bool { return old == h || old.Context().Err() != nil }), h)
}

// RunSession returns the command's session in the form that package run uses.
func (c *Call) RunSession(cl *client.Client) run.Session {
	return run.Session{Client: cl, Server: c.shell.Server, Out: c.Out}
}

// Report returns a reporter of connection problems for an activity, named by what, that runs until
// the user stops it. If --timeout is set, it notes that the option does not limit the activity.
func (c *Call) Report(cl *client.Client, what string) *run.StatusReporter {
	if c.Limited {
		c.Out.Note("%s has no time limit: --timeout limits each request", what)
	}
	return c.RunSession(cl).Report(what)
}
