package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// The target rejects a node that it would protect less than the source does, but only while the
// node is being copied. This file covers the one change that protects nodes without rewriting them:
// the source begins to require logins. A new ACL is copied, and a new namespace has no nodes.

var errExposed = errors.New("the source requires logins, but anonymous clients can read its copy; " +
	"run cox access required in the standby")

var errLockedOut = errors.New("the standby requires a login with all permissions on it; give the mirror one, " +
	"or run cox access open there as an administrator, such as the user in its --super-user-file")

// A protection compares the source's protection with the standby's.
type protection struct {
	*link
	// verified means that ACLs or namespaces hide every node of the open standby from anonymous
	// clients. That stays true, because the target checks each node that is copied later.
	verified bool
}

// begin confirms that the source is the cluster that the standby follows, and makes the first check.
// That check also runs if the source rejects the mirror for lack of a login or a permission.
func (p *protection) begin(ctx context.Context, source wire.Cluster) error {
	dialing, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	err := p.dialSource(dialing)
	if err == nil {
		_, err = p.fetch(ctx, source, wire.Checkpoint{Zxid: p.source.LastZxid()})
	}
	switch {
	case err == nil:
		p.sourceConfirmed = true
		if !p.permissionChecked {
			p.permissionChecked = true
			p.warnIfFailoverNeedsOperator(ctx)
		}
	case errors.Is(err, client.ErrNoAuth), p.Source.Anonymous && errors.Is(err, client.ErrAuthFailed):
	default:
		return err
	}
	return cmp.Or(p.check(ctx), err)
}

// watch repeats check until it fails or ctx is done.
func (p *protection) watch(ctx context.Context) error {
	for sleep.For(ctx, heartbeatInterval) == nil {
		if err := p.check(ctx); err != nil {
			return err
		}
	}
	return nil
}

// check fails with errExposed if anonymous clients can read a node only in the standby. It ignores
// failed requests: copying reports those, and the next check tries again.
func (p *protection) check(ctx context.Context) error {
	if !p.onlySourceRequiresLogins(ctx) {
		p.verified = false
		return nil
	}
	back := &link{Mirror: &Mirror{Source: p.Target, Timeout: p.Timeout}, source: p.target}
	for from := (wire.Checkpoint{Next: "/"}); !p.verified; {
		b, err := back.fetch(ctx, wire.Cluster{}, from)
		if err != nil || b.To == from { // a standby lists nothing while it resynchronizes
			return nil
		}
		if slices.ContainsFunc(b.Deltas, func(d znode.Delta) bool { return d.Op == znode.DeltaPut && !d.Private }) {
			return errExposed
		}
		from = b.To
		p.verified = from.Complete()
	}
	return nil
}

func (l *link) onlySourceRequiresLogins(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	// Ask the target first. It is nearer, and the source does not matter if it requires logins.
	target, err := l.target.WhoAmI(ctx)
	if err != nil || (access.Mode{Required: target.LoginRequired, Closed: target.Closed}).RequiredAt(l.Target.Path) {
		return false
	}
	if l.source == nil {
		return true // the source has rejected an anonymous mirror; see [protection.begin]
	}
	source, err := l.source.WhoAmI(ctx)
	overlaps := func(root string) bool { return nodepath.Overlap(root, l.Source.Path) }
	return err == nil && (source.LoginRequired || slices.ContainsFunc(source.Closed, overlaps))
}

// protect requires logins in the standby if failure, which ended [link.follow], shows that it is
// less protected than its source for lack of them. It reports whether it has done so.
func (l *link) protect(ctx context.Context, failure error) bool {
	if errors.Is(failure, client.ErrNoAuth) {
		// The source may just have begun to require logins, and would then reject the next link.
		failure = (&protection{link: l}).check(ctx)
	}
	exposed := errors.Is(failure, errExposed) || errors.Is(failure, client.ErrInvalidACL) && l.onlySourceRequiresLogins(ctx)
	if !exposed || !l.sourceConfirmed { // a wrong address must not lock the standby's clients out
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	who, err := l.target.WhoAmI(ctx)
	if err != nil {
		return false
	}
	// The target may serve other subtrees to anonymous clients, who must not be locked out.
	what, advice := l.Target.Address, l.keepPublishing(ctx)
	if who.Administrator && (l.Target.Path == "/" || l.Access != nil) {
		err = admin.Require(ctx, l.target, true)
	} else {
		what = l.Target.Path + " at " + what
		err = l.send(ctx, wire.MirrorCommand{Action: wire.MirrorClose})
	}
	if err != nil {
		l.Notify(Event{"access", fmt.Sprintf("cannot require logins in %s: %v", what, err)})
		return false
	}
	l.Notify(Event{"access", what + " now requires logins, because its source does" + advice})
	return true
}

// keepPublishing gives a standby that is about to require logins its source's [access.DNSRole],
// unless it has its own. Its DNS would otherwise stop answering for the mirrored services. The result
// is advice for the operator if that needs permissions that the mirror lacks.
func (l *link) keepPublishing(ctx context.Context) (advice string) {
	if l.Access != nil || !nodepath.Overlap(l.Target.Path, layout.ServicesRoot) {
		return "" // the role is copied with the others, or is not needed
	}
	roles := admin.RolesOf(l.target)
	_, err := roles.Get(ctx, access.DNSRole)
	if errors.Is(err, client.ErrNoNode) && l.Source.Path == l.Target.Path && nodepath.Within(layout.ServicesRoot, l.Target.Path) {
		var grants []access.Grant
		if grants, err = admin.RolesOf(l.source).Get(ctx, access.DNSRole); err == nil {
			err = roles.Put(ctx, access.DNSRole, grants...)
		}
	}
	if err != nil {
		return "; to publish its services in DNS, run cox access dns on there"
	}
	return ""
}

// warnIfFailoverNeedsOperator warns if the mirror could not make its source read-only after a
// failover. It ignores a failed request, which copying reports.
func (l *link) warnIfFailoverNeedsOperator(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	if allowed, _, err := l.source.May(ctx, "", access.Admin, l.Source.Path); err == nil && !allowed {
		l.Notify(Event{"access", "the mirror cannot make its source read-only after a failover; give it all permissions on " +
			l.Source.Path + " at " + l.Source.Address})
	}
}
