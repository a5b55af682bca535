package mirrorcmd

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/core/revocation"
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
	"github.com/coxswain-io/coxswain/wire"
)

// AccessMirror implements [mirror.Access] by doing what "cox access copy --delete" does. Unlike
// that command, it does not exempt the caller's own user record, because a second mirror process or
// a switch-over may log in as a different user.
type AccessMirror struct {
	Call   *command.Call
	Notify func(mirror.Event)
}

func (a AccessMirror) Check(source, target *client.Client) error {
	from, to, err := a.read(source, target)
	if err != nil {
		return err
	}
	switch kept := planAccessCopy(from, to, to.own, false).Kept; {
	case slices.Contains(kept, to.own):
		return fmt.Errorf("--access would replace %s, as whom it logs in; use a user that access copy has brought from the source", to.own)
	case len(kept) > 0:
		return fmt.Errorf("--access would delete records that only this cluster has, such as %s; create them in the source, or discard them with access copy --delete", kept[0])
	}
	return nil
}

func (a AccessMirror) Differences(source, target *client.Client) (int, error) {
	from, to, err := a.read(source, target)
	if err != nil {
		return 0, err
	}
	return planAccessCopy(from, to, "", true).changes(), nil
}

func (a AccessMirror) Revoked(source, target *client.Client, sinceMS int64) (names []string, _ error) {
	from, to, err := a.read(source, target)
	if err != nil {
		return nil, err
	}
	for path, e := range from.nodes {
		switch next, exists := to.nodes[path]; {
		case revocation.OfRecord(path) == "":
		case exists && e.Stat.MtimeMS < sinceMS:
			names = append(names, revocation.Missing(path, e.Data, next.Data, time.Now().UnixMilli())...)
		case !exists && e.Stat.CtimeMS < sinceMS:
			names = append(names, revocation.OfRecord(path))
		}
	}
	slices.Sort(names)
	return names, nil
}

// Copy copies the access records from source to target. After a failure it retries as long as the
// number of remaining changes keeps falling, because a second mirror process or a switch-over may
// be making the same changes.
func (a AccessMirror) Copy(source, target *client.Client, root string) error {
	var failure error
	for remaining := math.MaxInt; ; {
		p, err := a.plan(source, target, root)
		if err != nil {
			return err
		}
		changes := p.changes()
		if changes == 0 {
			return nil
		}
		if changes >= remaining {
			return failure
		}
		done, err := commitAccessCopy(a.Call, target, p)
		if err == nil {
			a.Notify(mirror.Event{Kind: "access", Message: fmt.Sprintf("%d records created, %d set and %d deleted", p.Created, p.Set, p.Deleted)})
			return nil
		}
		remaining, failure = changes, fmt.Errorf("after %d of %d transactions: %w", done, len(p.batches), err)
	}
}

// plan returns the changes that make target's access records match source's. The plan is empty if
// the subtree at root is no longer a standby.
func (a AccessMirror) plan(source, target *client.Client, root string) (*AccessCopy, error) {
	from, to, err := a.read(source, target)
	if err != nil {
		return nil, err
	}
	// Check that the target is still a standby, and do so after reading its records. If it is, none
	// of the records was written after a promotion. If one changes later, the plan's preconditions
	// fail.
	ctx, cancel := a.Call.RequestContext()
	defer cancel()
	m, err := mirror.Find(ctx, target, root)
	if err != nil || m.Phase != wire.MirrorStandby {
		return new(AccessCopy), err
	}
	if err := keepRevocations(a.Call, from, target, &m); err != nil {
		return nil, err
	}
	return planAccessCopy(from, to, "", true), nil
}

// keepRevocations edits the source's records in from so that copying them does not restore access
// that was revoked directly in the standby m. If the source has since made the same revocation, it
// tells target to stop tracking that revocation.
func keepRevocations(c *command.Call, from *accessState, target *client.Client, m *wire.MirrorState) error {
	pending := map[string]bool{}
	revoked := func(name string) bool {
		pending[name] = slices.Contains(m.Revoked, name)
		return pending[name]
	}
	for path, e := range from.nodes {
		name := revocation.OfRecord(path)
		if name == "" {
			continue
		}
		e.Data = revocation.Strip(path, e.Data, revoked)
		from.nodes[path] = e
		if revoked(name) {
			delete(from.nodes, path)
		}
	}
	for _, name := range m.Revoked {
		if pending[name] {
			continue
		}
		ctx, cancel := c.RequestContext()
		err := plumbing.Mirror(ctx, target, wire.MirrorCommand{Action: wire.MirrorConfirm, Path: m.Path, Problem: name})
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// actAsMirror opens a separate session with the mirror's right to update target's users. It returns
// nil if those users are not mirrored from the cluster whose ID is source. It does not use the
// shell's session, which would keep that right for later commands.
func actAsMirror(c *command.Call, from *accessState, target *client.Client, source string) (*client.Client, error) {
	ctx, cancel := c.RequestContext()
	defer cancel()
	mirrors, err := plumbing.Mirrors(ctx, target, "/")
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(mirrors, func(m wire.MirrorState) bool {
		return m.Access && m.Phase == wire.MirrorStandby && m.Source.String() == source
	})
	if i < 0 {
		return nil, nil
	}
	copier, err := c.Endpoint().Dial(ctx, c.Endpoint().Config())
	if err != nil {
		return nil, err
	}
	if err = plumbing.Mirror(ctx, copier, wire.MirrorCommand{Action: wire.MirrorClaimAccess, Path: mirrors[i].Path}); err == nil {
		err = keepRevocations(c, from, copier, &mirrors[i])
	}
	if err != nil {
		closeCopier(c, copier)
		return nil, err
	}
	return copier, nil
}

func closeCopier(c *command.Call, copier *client.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), command.CloseMax)
	defer cancel()
	// The error can be ignored: the session holds nothing, and expires by itself.
	_ = copier.Close(ctx)
}

func (a AccessMirror) read(source, target *client.Client) (from, to *accessState, err error) {
	if from, err = readAccess(a.Call, source); err != nil {
		// Use %v, not %w: the hints printed for a wrapped error would refer to the wrong cluster.
		return nil, nil, fmt.Errorf("source: %v", err)
	}
	to, err = readAccess(a.Call, target)
	return from, to, err
}
