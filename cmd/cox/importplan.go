package main

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/export"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/etcd/keyspace"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

// importPlan is what an import will change. It is complete before anything is written. It has the paths of the nodes, but not their data.
type importPlan struct {
	call       *call
	file       *export.File
	replace    bool // set nodes that have other data
	delete     bool // delete nodes that the file does not have
	deleteACLs bool // remove ACLs that the file does not have
	dryRun     bool // print each change

	steps                            []importStep
	bytes                            int // of all steps
	created, set, deleted, unchanged int64

	trailing []string // deleted nodes that sort after the last node in the file

	kept         map[string]bool // nodes that are never deleted, and all above them: ephemeral ones, and those that the user may not read
	unreadable   map[string]bool // nodes that are there and that the user may not read
	unknown      string          // the last node of the file that its export could not read
	conflicts    []string        // why the first nodes that differ must not be changed
	conflict     int             // how many nodes that are
	parents      []importParent  // the ancestors of the current node, and itself
	raises       []importStep    // of sequence counters, after the steps
	lostCounters bool            // the cluster is too old to raise them
	otherKind    int64           // nodes that have another kind or TTL than in the file
}

// importStep is the change of one node.
type importStep struct {
	change change
	path   string
	node   int         // the node of the file; not for a delete
	mzxid  client.Zxid // of the node that is there: if another session changes it meanwhile, the transaction fails
	bytes  int         // that the operation takes
	acl    bool        // the node that is there gets the access control list of the file

	counters znode.Counters
}

type change uint8

const (
	unchanged change = iota
	created
	set
	protected // it has the data of the file, and gets its access control list
	deleted
)

// make compares the file with the nodes that are there. It fails if some of them must not be changed.
func (p *importPlan) make() error {
	if err := p.findKept(); err != nil {
		return err
	}
	var deletes []importStep
	node := -1 // of the file
	for pair, err := range export.Compare(p.existing(), p.file.Nodes()) {
		if err != nil {
			return err
		}
		step := importStep{change: p.change(pair)}
		if pair.New != nil {
			node++
			p.trailing = nil
			step.path, step.node, step.bytes = p.file.Path(pair.New), node, len(pair.New.Data)
		}
		if pair.Old != nil {
			step.path, step.mzxid = p.file.Path(pair.Old), pair.Old.Mzxid
		}
		step.acl = step.change == protected || step.change == set && p.otherACL(pair)
		if pair.New != nil {
			step.bytes += len(pair.New.ACL.String())
		}
		step.bytes += len(step.path) + importOpBytes
		if pair.New != nil {
			p.planCounters(pair, &step)
		}
		switch step.change {
		case unchanged:
			continue
		case deleted:
			deletes = append(deletes, step)
			p.trailing = append(p.trailing, step.path)
		default:
			p.steps = append(p.steps, step)
		}
		p.bytes += step.bytes
		if p.dryRun && p.conflict == 0 {
			if err := p.call.printDifference(pair); err != nil {
				return err
			}
		}
	}
	p.finishParents("")
	slices.Reverse(deletes) // children before their parents
	p.steps = append(p.steps, deletes...)
	return p.report()
}

// change decides what is done with a node, and counts it.
func (p *importPlan) change(pair export.Pair) change {
	before, after := pair.Old, pair.New
	if after != nil && after.Unreadable {
		if p.unknown = p.file.Path(after); before != nil || !after.Implied {
			return unchanged
		}
	}
	switch {
	case after == nil && (!p.delete || p.kept[p.file.Path(before)] || p.unknown != "" && nodepath.Within(p.file.Path(before), p.unknown)):
		return unchanged
	case before == nil && p.unreadable[p.file.Path(after)]:
		if after.Implied {
			return unchanged
		}
		return p.refuse(after, "already exists and is not readable")
	case before == nil && after.Mzxid != 0 && p.file.Zxid != 0:
		return p.refuse(after, "was deleted after the export")
	case before == nil:
		p.created++
		return created
	case before.Kind == client.KindEphemeral:
		return p.refuse(before, "is an ephemeral node")
	case after != nil && (after.Implied || before.SameData(after) && !p.otherACL(pair)):
		if p.unchanged++; !after.Implied && (before.Kind != after.Kind || before.TTLMS != after.TTLMS) {
			p.otherKind++
		}
		return unchanged
	case after != nil && !p.replace && p.otherACL(pair):
		return p.refuse(before, "has a different ACL (--replace overwrites it)")
	case after != nil && !p.replace:
		return p.refuse(before, "has different data (--replace overwrites it)")
	case p.file.Zxid != 0 && before.Mzxid > p.file.Zxid:
		return p.refuse(before, "was changed after the export")
	case after == nil:
		p.deleted++
		return deleted
	}
	p.set++
	if before.SameData(after) {
		return protected
	}
	return set
}

// otherACL reports whether an existing node needs a different ACL. By default a node without an ACL
// in the file keeps its own, because foreign and older exports have none.
func (p *importPlan) otherACL(pair export.Pair) bool {
	return pair.Old != nil && pair.New != nil && (pair.New.ACL != nil || p.deleteACLs) &&
		!slices.Equal(pair.Old.ACL, pair.New.ACL)
}

// refuse notes that a node must not be changed.
func (p *importPlan) refuse(n *export.Node, why string) change {
	if p.conflict++; p.conflict <= importConflictsShown {
		p.conflicts = append(p.conflicts, p.file.Path(n)+" "+why)
	}
	return unchanged
}

// report returns an error if there are conflicts. If there are several, it prints them before.
func (p *importPlan) report() error {
	switch {
	case p.conflict == 1:
		return errors.New(p.conflicts[0] + "; nothing was imported")
	case p.conflict > 1:
		for _, conflict := range p.conflicts {
			p.call.out.Note("%s", conflict)
		}
		return fmt.Errorf("%d nodes must not be changed; nothing was imported", p.conflict)
	case p.otherKind > 0:
		p.call.out.Note("%s kept a kind or TTL that differs from the file", render.Count(p.otherKind, "node"))
	}
	return nil
}

// existing returns the nodes that are there; none if the root is missing.
func (p *importPlan) existing() iter.Seq2[export.Node, error] {
	return func(yield func(export.Node, error) bool) {
		var unreadable []string // findKept has found them
		for n, err := range p.call.nodes(p.file.Root, &unreadable) {
			if errors.Is(err, client.ErrNoNode) || !yield(n, err) {
				return
			}
		}
	}
}

// findKept finds the nodes that cannot be deleted because they, or nodes below, are ephemeral or may not be read. An export does not have
// those, but they are in use.
func (p *importPlan) findKept() error {
	p.kept, p.unreadable = map[string]bool{}, map[string]bool{}
	keep := func(path string) {
		for ; !p.kept[path]; path = nodepath.Parent(path) {
			p.kept[path] = true
		}
	}
	unreadable, err := p.call.readableSubtree(p.file.Root, func(e client.Entry) error {
		if keyspace.Transient(e.Path, e.Stat.Kind) {
			keep(e.Path)
		}
		return nil
	})
	if errors.Is(err, client.ErrNoNode) {
		return nil
	}
	for _, path := range unreadable {
		p.unreadable[path] = true
		keep(path)
	}
	if len(unreadable) > 0 && p.delete {
		p.call.out.Note("%s not deleted for lack of read permission: %s", render.Count(int64(len(unreadable)), "node"), some(unreadable))
	}
	return err
}
