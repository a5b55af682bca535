package mirror

import (
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/wire"
)

// Access copies users, roles, quotas and namespaces to a standby. They need separate handling
// because they are not part of any mirrored subtree.
type Access interface {
	// Check fails if the first Copy would delete one of the target's records, or change the record
	// of the calling user.
	Check(source, target *client.Client) error

	// Differences returns how many of the target's records Copy would create, change or delete.
	Differences(source, target *client.Client) (int, error)

	// Revoked returns the names of the rights that the source has had since before the time sinceMS,
	// and that the target lacks.
	Revoked(source, target *client.Client, sinceMS int64) ([]string, error)

	// Copy makes the target's records equal to the source's, if root is still a standby.
	Copy(source, target *client.Client, root string) error
}

// ErrPendingRevocation means that the source still has a user or right that was revoked in the
// standby. A switch-over deletes it from the source only if forced. A revocation records only a
// name, so the source's entry with that name may be a valid replacement for the revoked one.
var ErrPendingRevocation = errors.New("a switch-over would delete from the source what was revoked only in the standby")

var errAccessNeeded = errors.New("this mirror also copies the users, so the command needs an administrator outside any namespace")

// sharesAccess reports whether users have been mirrored between the two clusters, in either
// direction. It is enough that one cluster's mirror record says so, because a failover updates only
// one of the records.
func (s *switchOver) sharesAccess() bool {
	return s.from.record.Access && s.from.pairedWith(s.to) || s.to.record.Access && s.to.pairedWith(s.from)
}

// syncAccess brings the target's users up to date, if a mirror copies users in either direction.
func (s *switchOver) syncAccess(ctx context.Context) error {
	switch {
	case !s.to.record.Access && !s.from.record.Access:
		return nil
	case s.Access == nil:
		return errAccessNeeded
	case !s.sharesAccess():
		// The target is a new cluster, and after the switch-over the source will copy its users
		// from the target.
		if err := s.checkFirstCopy(ctx); err != nil {
			return err
		}
	case !s.to.record.Access && !s.accessFirst:
		// Fail if the target's users have changed, because only a reset may discard such changes.
		if err := s.checkDiverged(ctx); err != nil {
			return err
		}
	}
	switch err := s.send(ctx, wire.MirrorCommand{Action: wire.MirrorClaimAccess}); {
	case errors.Is(err, client.ErrNodeExists):
		s.announce(Event{"access", s.Target.Address + " gets its users from another mirror; changes to them at " + s.Source.Address + " will be lost"})
		return nil
	case err != nil:
		return accessError(err)
	}
	return s.copyAccess()
}

// syncAccessBeforeNodes is like syncAccess, but leaves a namespace that still has nodes in the target
// for a later copy to delete.
func (s *switchOver) syncAccessBeforeNodes(ctx context.Context) error {
	err := s.syncAccess(ctx)
	if _, inUse := errors.AsType[namespaceInUseError](err); inUse {
		return nil
	}
	return err
}

// checkRevocations fails with [ErrPendingRevocation] if the standby has revocations that the source
// lacks, unless the switch-over is forced. It must follow syncAccess, which confirms the
// revocations that the source has made too.
func (s *switchOver) checkRevocations(ctx context.Context) error {
	if err := s.back.readSource(ctx); err != nil {
		return err
	}
	if pending := s.to.record.Revoked; len(pending) > 0 && !s.Force {
		return fmt.Errorf("%w: %s", ErrPendingRevocation, sample(pending))
	}
	return nil
}

// warnOfUnmirroredRevocations names the rights that were revoked in the target, a former source, in
// writes that never reached its promoted standby. A reset discards the only record of that.
func (s *switchOver) warnOfUnmirroredRevocations() error {
	names, err := s.Access.Revoked(s.source, s.target, s.from.record.PromotedMS)
	for _, name := range names {
		s.Notify(Event{"access", name + " was revoked only at " + s.Target.Address + "; revoke it at " + s.Source.Address + " too"})
	}
	return err
}

// freezeAccess marks the users of a read-only source as a copy of the target's users. It does
// nothing unless users are mirrored between the clusters.
func (s *switchOver) freezeAccess(ctx context.Context) error {
	if !s.to.record.Access || s.from.record.Access {
		return nil
	}
	err := s.back.send(ctx, wire.MirrorCommand{Action: wire.MirrorClaimAccess})
	if errors.Is(err, client.ErrNodeExists) { // another mirror already copies users to the source
		return nil
	}
	return err
}

// followAccess copies the source's users, roles, quotas and namespaces to the target, unless they
// have not changed since this link last copied them.
func (l *link) followAccess(ctx context.Context) error {
	if l.Access == nil {
		return nil
	}
	if l.accessChanges != nil {
		select {
		case <-l.accessChanges.C():
			// Close the watch instead of draining it. The copy below covers its remaining events,
			// and the new watch does not repeat them.
			l.accessChanges.Close()
			l.accessChanges = nil
		default:
			return nil
		}
	}
	if err := l.claimAccess(ctx); err != nil {
		return accessError(err)
	}
	watching, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	changes, err := l.source.AddWatch(watching, access.ReservedRoot, client.Recursive(), client.SkipUnreadable())
	if err != nil {
		return &SourceError{err}
	}
	if err := l.copyAccess(); err != nil {
		changes.Close()
		return err
	}
	l.accessChanges = changes
	return nil
}

// claimAccess records in the target that this mirror copies its users. The first time, it checks
// that doing so would not discard changes to the target's own users.
func (l *link) claimAccess(ctx context.Context) error {
	record, err := l.record(ctx, l.target, l.Target.Path)
	if err == nil && !record.Access {
		err = l.checkFirstCopy(ctx)
	}
	if err != nil {
		return err
	}
	return l.send(ctx, wire.MirrorCommand{Action: wire.MirrorClaimAccess})
}

// checkFirstCopy fails if replacing the target's users with the source's would discard changes that
// were made in the target.
func (l *link) checkFirstCopy(ctx context.Context) error {
	if err := l.checkDiverged(ctx); err != nil {
		return err
	}
	return l.Access.Check(l.source, l.target)
}

// checkDiverged fails if the source's users were once copied from the target, and now differ from
// the target's. Copying them back could undo a revocation: a writable cluster does not record
// revocations, so any right that the target lacks may have been revoked there.
func (l *link) checkDiverged(ctx context.Context) error {
	copied, err := l.accessRecord(ctx, l.source)
	if err != nil {
		return &SourceError{err}
	}
	if copied == nil {
		return nil
	}
	if claimed, err := l.accessRecord(ctx, l.target); err != nil || claimed != nil {
		return err // if err is nil, a mirror already copies users to the target
	}
	s, err := newSwitchOver(ctx, l, Patience{})
	if err != nil || !copied.Source.Related(s.to.cluster) {
		return err
	}
	n, err := l.Access.Differences(l.source, l.target)
	if err != nil || n == 0 {
		return err
	}
	return fmt.Errorf("%s got its users from %s, and they now differ in %d of their records, so copying them back could undo revocations; "+
		"repeat the changes that you need at %[1]s, then discard the rest with access copy --delete at %[2]s", l.Source.Address, l.Target.Address, n)
}

// accessRecord returns the record of the mirror that copies or has copied users to c's cluster, or nil.
func (l *link) accessRecord(ctx context.Context, c *client.Client) (*wire.MirrorState, error) {
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	records, err := plumbing.Mirrors(ctx, c, "/")
	for _, m := range records {
		if m.Access {
			return &m, nil
		}
	}
	return nil, err
}

func (l *link) copyAccess() error {
	switch err := l.Access.Copy(l.source, l.target, l.Target.Path); {
	case errors.Is(err, client.ErrNotEmpty):
		return namespaceInUseError{accessError(err)}
	case err != nil:
		return accessError(err)
	}
	return nil
}

// namespaceInUseError means that the target still has nodes in a namespace that the source has
// deleted.
type namespaceInUseError struct{ error }

// accessError describes a failure to copy users. It does not wrap err, so that Run never mistakes
// it for a permanent error and always retries.
func accessError(err error) error { return fmt.Errorf("cannot copy users and quotas: %v", err) }
