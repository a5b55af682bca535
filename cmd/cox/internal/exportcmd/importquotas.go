package exportcmd

import (
	"errors"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/export"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

// noteUse records an existing node that the file lacks or that has other data. Such a node shows
// that its ancestors are in use, and are not the remains of an interrupted import.
func (p *ImportPlan) noteUse(pair export.Pair) {
	old, next := pair.Old, pair.New
	if len(p.File.Quotas) == 0 || old == nil || next != nil && (next.Implied || old.SameData(next) || p.isFresh(next)) {
		return
	}
	markUpward(p.inUse, p.File.Path(old))
}

// createQuotas sets the file's quotas on the paths that have none. It skips subtrees that were in
// use, whose programs a new limit could stop. It runs after the nodes are written, because they may
// exceed a quota.
func (p *ImportPlan) createQuotas() error {
	cluster, err := p.Call.Cluster()
	if err != nil {
		return err
	}
	var created, different, inUse, denied []string
	for _, record := range p.File.Quotas {
		q, path := record.At(p.wholePath(record.Path)), p.File.Path(&export.Node{Path: record.Path})
		ctx, cancel := p.Call.RequestContext()
		above, err := cluster.Quotas(ctx, q.Path)
		switch last := len(above) - 1; {
		case err != nil:
		case last >= 0 && above[last].Path == q.Path:
			if above[last].Quota != q {
				different = append(different, q.Path)
			}
		case p.inUse[path] || p.kept[path]:
			inUse = append(inUse, q.Path)
		default:
			if !p.dryRun {
				err = admin.ChangeQuota(ctx, cluster, q.Path, func(stored *access.Quota) { *stored = q })
			}
			if err == nil {
				created = append(created, q.Path)
			}
		}
		cancel()
		if errors.Is(err, client.ErrNoAuth) {
			denied = append(denied, q.Path)
		} else if err != nil {
			return err
		}
	}
	note := func(paths []string, what string) {
		if len(paths) > 0 {
			p.Call.Out.Note("%s %s: %s", render.Count(int64(len(paths)), "quota"), what, render.Some(paths))
		}
	}
	if p.dryRun {
		note(created, "would be set")
	} else {
		note(created, "set")
	}
	note(different, "kept with other limits than in the file")
	note(inUse, "not set, because the subtree had other data (see setquota)")
	note(denied, "not set, which needs an administrator")
	return nil
}
