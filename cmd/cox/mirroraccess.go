package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/mirror"
	"github.com/coxswain-io/coxswain/wire"
)

// mirrorAccess implements --access: m repeats access copy --delete whenever the source changes.
func (c *call) mirrorAccess(m *mirror.Mirror, source *shell) error {
	if source.root != "" || c.shell.root != "" {
		return c.Misuse("--access applies to whole clusters; remove the namespace, and the path from the server addresses")
	}
	m.Access = accessMirror{c, m.Notify}
	return nil
}

// accessMirror implements [mirror.Access].
type accessMirror struct {
	call   *call
	notify func(mirror.Event)
}

func (a accessMirror) Check(source, target *client.Client) error {
	p, err := a.call.planAccess(source, target, false)
	if err != nil {
		return err
	}
	lost := slices.DeleteFunc(p.Kept, func(path string) bool { return path == p.to.own })
	if len(lost) > 0 {
		a.call.shell.hint = "create them in the source, or delete them with access copy --delete"
		return fmt.Errorf("--access would delete records that only this cluster has, such as %s", lost[0])
	}
	return nil
}

func (a accessMirror) Copy(source, target *client.Client, root string) error {
	p, err := a.call.planAccess(source, target, true)
	if err != nil {
		return err
	}
	// If the target is still a standby, the plan knows no record from after a promotion, and its guards
	// fail for those that change from now on.
	if follows, err := a.followsOneSource(target, root); err != nil || !follows {
		return err
	}
	for _, batch := range p.batches {
		if _, err := a.call.commitOn(target, batch); err != nil {
			return err
		}
	}
	if len(p.batches) > 0 {
		a.notify(mirror.Event{Kind: "access", Message: fmt.Sprintf("%d records created, %d set and %d deleted", p.Created, p.Set, p.Deleted)})
	}
	return nil
}

// followsOneSource reports whether root is a standby, and fails if another has a different source.
func (a accessMirror) followsOneSource(target *client.Client, root string) (bool, error) {
	ctx, cancel := a.call.requestContext()
	defer cancel()
	all, err := target.Mirrors(ctx, "/")
	standbys := slices.DeleteFunc(all, func(m wire.MirrorState) bool { return m.Phase != wire.MirrorStandby })
	if err != nil || !slices.ContainsFunc(standbys, func(m wire.MirrorState) bool { return m.Path == root }) {
		return false, err
	}
	if slices.ContainsFunc(standbys, func(m wire.MirrorState) bool { return m.Source != standbys[0].Source }) {
		return false, errors.New("this cluster is a standby of several sources; use access copy instead of --access")
	}
	return true, nil
}

func (c *call) planAccess(source, target *client.Client, deletes bool) (*accessCopy, error) {
	from, err := c.readAccess(source)
	if err != nil {
		return nil, fmt.Errorf("source: %v", err) // not wrapped: the usual hints would concern the wrong cluster
	}
	to, err := c.readAccess(target)
	if err != nil {
		return nil, err
	}
	return planAccessCopy(from, to, deletes), nil
}
