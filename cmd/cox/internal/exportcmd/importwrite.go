package exportcmd

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/export"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/wire"
)

// prepare does what must precede the plan's steps.
func (p *ImportPlan) prepare() error {
	if err := p.raiseZxid(); err != nil || len(p.destination.missing) == 0 {
		return err
	}
	if err := p.createNamespaces(); err != nil {
		return err
	}
	// The namespaces' roots exist now, so plan again. They have no data that could be lost.
	*p = ImportPlan{
		Call: p.Call, File: p.File, Replace: p.Replace, delete: p.delete, deleteACLs: p.deleteACLs,
		unordered: p.unordered, allowExposure: p.allowExposure, fresh: p.destination.missing,
	}
	return p.Make()
}

// raiseZxid raises the cluster's zxid to the file's, so that its fences continue above the source's.
func (p *ImportPlan) raiseZxid() error {
	cl, err := p.Call.Client()
	if err != nil {
		return err
	}
	if p.File.Fence <= cl.LastZxid() || p.Call.Has("allow-lower-fences") {
		return nil
	}
	ctx, cancel := p.Call.RequestContext()
	defer cancel()
	err = plumbing.ImportPart(ctx, cl, &wire.ImportPart{Zxid: p.File.Fence})
	if errors.Is(err, client.ErrNoAuth) {
		return fmt.Errorf("the export has zxid %v, so this cluster's fences would be lower; nothing was imported. "+
			"Import as an administrator, or add --allow-lower-fences", p.File.Fence)
	}
	return err
}

// CarryOut applies the plan, in one transaction if it fits.
func (p *ImportPlan) CarryOut() error {
	if _, err := p.Call.Client(); err != nil {
		return err
	}
	opsMax := bulk.OpsPerBatch
	if !p.fitsOne() {
		opsMax = bulk.BatchOps(p.Call)
	}
	for done := 0; done < len(p.steps); {
		n := nextPart(p.steps[done:], opsMax)
		if err := p.write(p.steps[done : done+n]); err != nil {
			if done > 0 {
				p.Call.Out.ShowProgress("")
				p.Call.Out.Note("%d of %d changes were applied before the failure; rerun the import to resume", done, len(p.steps))
			}
			return err
		}
		done += n
		if n < len(p.steps) {
			p.Call.Out.ShowProgress(fmt.Sprintf("%d of %d changes", done, len(p.steps)))
		}
	}
	if len(p.steps) > 0 && !p.fitsOne() {
		p.Call.Out.ShowProgress("")
	}
	return p.raiseCounters()
}

// fitsOne reports whether all changes fit in one transaction.
func (p *ImportPlan) fitsOne() bool { return nextPart(p.steps, bulk.OpsPerBatch) == len(p.steps) }

// nextPart returns how many of the first steps fit in one transaction.
func nextPart(steps []importStep, opsMax int) int {
	n, ops, bytes := 0, 0, 0
	var revision client.Zxid
	for _, step := range steps {
		ops += step.ops()
		bytes += step.bytes
		revision = cmp.Or(revision, step.revision)
		if n > 0 && (ops > opsMax || bytes > bulk.BytesPerBatch) || step.revision > revision {
			break
		}
		n++
	}
	// Keep a job's delay with its item, which a consumer could otherwise take at once.
	if n > 1 && n < len(steps) && layout.IsDelay(steps[n].path) {
		n--
	}
	return n
}

// write commits steps in one transaction.
func (p *ImportPlan) write(steps []importStep) error {
	ops := make([]client.Op, 0, len(steps))
	for i := range steps {
		more, err := p.operations(&steps[i])
		if err != nil {
			return err
		}
		ops = append(ops, more...)
	}
	results, err := bulk.Commit(p.Call, ops)
	if err == nil {
		return checkCounters(steps, results)
	}
	rejected, ok := errors.AsType[*client.Error](err)
	for _, changed := range []error{
		client.ErrNodeExists, client.ErrNoNode, client.ErrMismatch, client.ErrBadVersion, client.ErrNotEmpty, client.ErrNoChildrenForEphemerals,
	} {
		if ok && errors.Is(err, changed) {
			rejected.Detail = "modified by another session during the import; run it again"
		}
	}
	return err
}

// ops returns the number of operations that s needs.
func (s *importStep) ops() int {
	switch {
	case s.leased() && s.change == rewritten:
		return 3
	case s.acl, s.leased():
		return 2
	}
	return 1
}

// operations returns the client operations that carry out s.
func (p *ImportPlan) operations(s *importStep) ([]client.Op, error) {
	if s.change == deleted {
		return []client.Op{client.DeleteOp(s.path, client.IfMzxid(s.mzxid))}, nil
	}
	n, err := p.File.Node(s.node)
	overwrite := func() client.Op {
		return s.withCounters(data(&n, client.SetOp(s.path, n.Data, client.IfMzxid(s.mzxid))))
	}
	switch {
	case err != nil:
		return nil, err
	case s.change == protected:
		return []client.Op{client.CheckOp(s.path, client.IfMzxid(s.mzxid)), client.SetACLOp(s.path, n.ACL)}, nil
	case s.acl:
		return []client.Op{overwrite(), client.SetACLOp(s.path, n.ACL)}, nil
	case s.change == set:
		return []client.Op{overwrite()}, nil
	case s.change == rewritten:
		return p.rewrite(s.path, &n), nil
	}
	options := []client.CreateOption{client.WithACL(n.ACL)}
	if n.Path == "" {
		options = append(options, client.Parents())
	}
	switch {
	case n.Kind == client.KindContainer && !s.lasts:
		// An export does not say who asked for a container. Provisional keeps what is stored in it
		// later, as a recipe's parent would.
		options = append(options, client.Container(), client.Provisional())
	case n.Kind == client.KindTTL:
		options = append(options, client.TTL(n.Lifetime(time.Now())))
	}
	create := s.withCounters(data(&n, client.CreateOp(s.path, n.Data, options...)))
	if s.leased() {
		return p.leasedOps(s.path, &n, create), nil
	}
	return []client.Op{create}, nil
}

// data returns op, changed to write null instead of empty data if n's data is null.
func data(n *export.Node, op client.Op) client.Op {
	if n.Null {
		return plumbing.NullData(op)
	}
	return op
}
