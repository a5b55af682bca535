package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/export"
)

// carryOut applies the plan, in one transaction if it fits.
func (p *importPlan) carryOut() error {
	if _, err := p.call.client(); err != nil {
		return err
	}
	opsMax := importOpsMax
	if !p.fitsOne() {
		opsMax = p.call.batchOps()
	}
	for done := 0; done < len(p.steps); {
		n := p.nextPart(done, opsMax)
		if err := p.write(p.steps[done : done+n]); err != nil {
			if done > 0 {
				p.call.out.ShowProgress("")
				p.call.out.Note("%d of %d changes were applied before the failure; rerun the import to resume", done, len(p.steps))
			}
			return err
		}
		done += n
		if n < len(p.steps) {
			p.call.out.ShowProgress(fmt.Sprintf("%d of %d changes", done, len(p.steps)))
		}
	}
	if len(p.steps) > 0 && !p.fitsOne() {
		p.call.out.ShowProgress("")
	}
	return p.raiseCounters()
}

// fitsOne reports whether all changes fit in one transaction.
func (p *importPlan) fitsOne() bool { return p.nextPart(0, importOpsMax) == len(p.steps) }

// nextPart returns how many steps, starting at index first, fit in one transaction.
func (p *importPlan) nextPart(first, opsMax int) int {
	n, ops, bytes := 0, 0, 0
	for _, step := range p.steps[first:] {
		ops += step.ops()
		bytes += step.bytes
		if ops > opsMax || n > 0 && bytes > importBytesMax {
			break
		}
		n++
	}
	return n
}

// write commits steps in one transaction.
func (p *importPlan) write(steps []importStep) error {
	ops := make([]client.Op, 0, len(steps))
	for i := range steps {
		more, err := p.operations(&steps[i])
		if err != nil {
			return err
		}
		ops = append(ops, more...)
	}
	results, err := p.call.commitBatch(ops)
	if err == nil {
		return checkCounters(steps, results)
	}
	rejected, ok := errors.AsType[*client.Error](err)
	for _, changed := range []error{
		client.ErrNodeExists, client.ErrNoNode, client.ErrMismatch, client.ErrNotEmpty, client.ErrNoChildrenForEphemerals,
	} {
		if ok && errors.Is(err, changed) {
			rejected.Detail = "modified by another session during the import; run it again"
		}
	}
	return err
}

// ops returns the number of operations that s needs.
func (s *importStep) ops() int {
	if s.acl {
		return 2
	}
	return 1
}

// operations returns the client operations that carry out s.
func (p *importPlan) operations(s *importStep) ([]client.Op, error) {
	if s.change == deleted {
		return []client.Op{client.DeleteOp(s.path, client.IfMzxid(s.mzxid))}, nil
	}
	n, err := p.file.Node(s.node)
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
	}
	options := []client.CreateOption{client.WithACL(n.ACL)}
	if n.Path == "" {
		options = append(options, client.Parents())
	}
	switch n.Kind {
	case client.KindContainer:
		// An export does not say who asked for a container. Provisional keeps what is stored in it
		// later, as a recipe's parent would.
		options = append(options, client.Container(), client.Provisional())
	case client.KindTTL:
		options = append(options, client.TTL(time.Duration(n.TTLMS)*time.Millisecond))
	}
	return []client.Op{s.withCounters(data(&n, client.CreateOp(s.path, n.Data, options...)))}, nil
}

// data returns op, changed to write null instead of empty data if n's data is null.
func data(n *export.Node, op client.Op) client.Op {
	if n.Null {
		return client.NullData(op)
	}
	return op
}
