package exportcmd

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/export"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/znode"
)

// An ImportPlan lists the changes that an import will make. It is complete before anything is
// written, and holds the nodes' paths but not their data.
type ImportPlan struct {
	Call       *command.Call
	File       *export.File
	Replace    bool // overwrite nodes whose data differs
	delete     bool // delete nodes that the file does not have
	deleteACLs bool // remove ACLs that the file does not have
	dryRun     bool // print each change
	unordered  bool // do not keep the order of etcd revisions

	allowExposure bool
	destination   destination
	fresh         []export.Namespace // created by this import, so their roots may be overwritten

	steps                            []importStep
	bytes                            int // total size of all steps
	created, set, deleted, unchanged int64
	raised                           int64 // existing nodes whose sequence counter rises

	// kept holds the paths that are never deleted: ephemeral and unreadable nodes, and their
	// ancestors.
	kept       map[string]bool
	inUse      map[string]bool // see noteUse
	unreadable map[string]bool // existing nodes that the user may not read
	unknown    string          // most recent path that the file marks as unreadable
	conflicts  []string        // messages for the first importConflictsShown conflicts
	conflict   int             // total number of conflicts
	parents    []importParent  // stack of the current node and its ancestors
	raises     []importStep    // sequence counters to raise after the steps
	otherKind  int64           // count of nodes whose kind or TTL differs from the file's
	liveKeys   int64           // count of existing leased keys whose data differs from the file's
}

// An importStep is the change to one node.
type importStep struct {
	change change
	path   string
	node   int         // index of the node in the file; unused for a delete
	mzxid  client.Zxid // the existing node's mzxid, which guards against concurrent changes
	bytes  int         // estimated size of the operation
	acl    bool        // set the existing node's ACL to the file's
	lasts  bool        // create a persistent node in place of a container; see keepAboveQueues

	counters  znode.Counters
	essential bool        // for a step in raises; see importParent.essential
	key       export.Key  // from the file
	revision  client.Zxid // if not 0, steps with another revision need another transaction
}

type change uint8

const (
	unchanged change = iota
	created
	set
	protected // the data is unchanged, and only the ACL is set
	rewritten // an etcd key is set to the same data, to give it its mod revision
	deleted
)

// Make builds the plan by comparing the file with the existing nodes. It fails on conflicts.
func (p *ImportPlan) Make() error {
	if err := p.findKept(); err != nil {
		return err
	}
	if err := p.inspectDestination(); err != nil {
		return err
	}
	p.inUse = map[string]bool{}
	var deletes []importStep
	configured := map[string]int{} // see keepAboveQueues
	node := -1                     // index in the file
	for pair, err := range export.Compare(p.existing(), p.File.Nodes()) {
		if err != nil {
			return err
		}
		p.noteUse(pair)
		step := importStep{change: p.change(pair)}
		if pair.New != nil {
			node++
			step.path, step.node, step.bytes = p.File.Path(pair.New), node, len(pair.New.Data)
			step.key = pair.New.Key
		}
		if pair.Old != nil {
			step.path, step.mzxid = p.File.Path(pair.Old), pair.Old.Mzxid
		}
		step.acl = step.change == protected || step.change == set && p.otherACL(pair)
		if pair.New != nil {
			step.bytes += len(pair.New.ACL.String())
		}
		step.bytes += len(step.path) + bulk.BytesPerOp
		if step.leased() {
			step.bytes += len(step.path) + bulk.BytesPerOp
		}
		if pair.New != nil {
			p.planCounters(pair, &step)
		}
		switch step.change {
		case unchanged:
			continue
		case deleted:
			deletes = append(deletes, step)
		default:
			if err := p.checkExposure(pair); err != nil {
				return err
			}
			p.steps = append(p.steps, step)
			if step.change == created && pair.New.Kind == client.KindContainer {
				p.keepAboveQueues(pair.New, configured)
			}
		}
		p.bytes += step.bytes
		if p.dryRun && p.conflict == 0 {
			if err := printDifference(p.Call, pair); err != nil {
				return err
			}
		}
	}
	p.finishParents("")
	p.orderKeys()
	slices.Reverse(deletes) // delete children before their parents
	p.steps = append(p.steps, deletes...)
	return p.report()
}

// keepAboveQueues makes containers with data or an ACL persistent if they lie above a queue. An export
// from feature level 15, which kept them, does not say whether someone stored those settings. n is the
// container that the last step creates, and configured holds the steps of the earlier ones by path.
func (p *ImportPlan) keepAboveQueues(n *export.Node, configured map[string]int) {
	path := p.File.Path(n)
	if len(n.Data) > 0 || n.ACL != nil {
		configured[path] = len(p.steps) - 1
	}
	if !layout.MayHoldItems(path) {
		return
	}
	for path = nodepath.Parent(path); path != "/"; {
		path = nodepath.Parent(path)
		if i, ok := configured[path]; ok {
			p.steps[i].lasts = true
		}
	}
}

// change decides what to do with a node and updates the counts.
func (p *ImportPlan) change(pair export.Pair) change {
	before, after := pair.Old, pair.New
	if after != nil && after.Unreadable {
		p.unknown = p.File.Path(after)
		if before != nil || !after.Implied {
			return unchanged
		}
	}
	switch {
	case after == nil && (!p.delete || p.kept[p.File.Path(before)] || p.unknown != "" && nodepath.Within(p.File.Path(before), p.unknown)):
		return unchanged
	case before == nil && p.unreadable[p.File.Path(after)]:
		if after.Implied {
			return unchanged
		}
		return p.refuse(after, "already exists and is not readable")
	case before == nil && after.Key.Lease != 0 && p.File.Zxid != 0:
		return unchanged // its lease has ended since the export
	case before == nil && after.Key.Lease != 0 && nodepath.Name(nodepath.Parent(p.File.Path(after))) != keyspace.KeysName:
		return p.refuse(after, "has a lease, so its parent must be named "+keyspace.KeysName)
	case before == nil && after.Mzxid != 0 && p.File.Zxid != 0:
		return p.refuse(after, "was deleted after the export")
	case before == nil:
		p.created++
		return created
	case awaitsRewrite(pair):
		p.set++
		return rewritten
	case before.Kind == client.KindEphemeral && after != nil && after.Key.Lease != 0:
		p.unchanged++ // a running program may own the key
		if !before.SameData(after) {
			p.liveKeys++
		}
		return unchanged
	case before.Kind == client.KindEphemeral:
		return p.refuse(before, "is an ephemeral node")
	case after != nil && (after.Implied || before.SameData(after) && !p.otherACL(pair)):
		p.unchanged++
		if !after.Implied && !before.SameKind(after) {
			p.otherKind++
		}
		return unchanged
	case after != nil && p.File.Path(before) == access.Root && !access.RequiresLogins(after.Data):
		if access.RequiresLogins(before.Data) {
			p.Call.Out.Note("logins stay required, unlike in the file; to change that, run cox access open")
		}
		p.unchanged++
		return unchanged
	case after != nil && p.isFresh(after):
	case after != nil && !p.Replace && p.otherACL(pair):
		return p.refuse(before, "has a different ACL (--replace overwrites it)")
	case after != nil && !p.Replace:
		return p.refuse(before, "has different data (--replace overwrites it)")
	case p.File.Zxid != 0 && before.Mzxid > p.File.Zxid:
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

// otherACL reports whether the import must change an existing node's ACL. Without --delete-acls, a
// node that has no ACL in the file keeps its current one, because etcd, Consul and older cox
// exports contain no ACLs.
func (p *ImportPlan) otherACL(pair export.Pair) bool {
	return pair.Old != nil && pair.New != nil && (pair.New.ACL != nil || p.deleteACLs) &&
		!slices.Equal(pair.Old.ACL, pair.New.ACL)
}

// refuse records a conflict: n differs from the file but must not be changed.
func (p *ImportPlan) refuse(n *export.Node, why string) change {
	p.conflict++
	if p.conflict <= importConflictsShown {
		p.conflicts = append(p.conflicts, p.File.Path(n)+" "+why)
	}
	return unchanged
}

// report returns an error if there are conflicts. If there are several, it prints them first.
func (p *ImportPlan) report() error {
	switch {
	case p.conflict == 1:
		return errors.New(p.conflicts[0] + "; nothing was imported")
	case p.conflict > 1:
		for _, conflict := range p.conflicts {
			p.Call.Out.Note("%s", conflict)
		}
		return fmt.Errorf("%d nodes must not be changed; nothing was imported", p.conflict)
	}
	if p.otherKind > 0 {
		p.Call.Out.Note("%s kept a kind or TTL that differs from the file", render.Count(p.otherKind, "node"))
	}
	if p.liveKeys > 0 {
		p.Call.Out.Note("%s kept a value that differs from the file, because existing leased keys are never changed", render.Count(p.liveKeys, "key"))
	}
	return nil
}

// existing iterates over the nodes in the cluster. It yields none if the root is missing.
func (p *ImportPlan) existing() iter.Seq2[export.Node, error] {
	return func(yield func(export.Node, error) bool) {
		var unreadable []string // unused: findKept has already found them
		for n, err := range subtreeNodes(p.Call, p.File.Root, &unreadable) {
			if errors.Is(err, client.ErrNoNode) || !yield(n, err) {
				return
			}
		}
	}
}

// findKept finds the nodes that must not be deleted because they or their descendants are ephemeral
// or unreadable. Such nodes are missing from an export even though they are in use.
func (p *ImportPlan) findKept() error {
	p.kept, p.unreadable = map[string]bool{}, map[string]bool{}
	unreadable, err := bulk.ReadableSubtree(p.Call, p.File.Root, func(e client.Entry) error {
		if keyspace.Transient(e.Path, e.Stat.Kind) {
			markUpward(p.kept, e.Path)
		}
		return nil
	})
	if errors.Is(err, client.ErrNoNode) {
		return nil
	}
	for _, path := range unreadable {
		p.unreadable[path] = true
		markUpward(p.kept, path)
	}
	if len(unreadable) > 0 && p.delete {
		p.Call.Out.Note("%s not deleted for lack of read permission: %s", render.Count(int64(len(unreadable)), "node"), render.Some(unreadable))
	}
	return err
}

// markUpward adds path and its ancestors to paths.
func markUpward(paths map[string]bool, path string) {
	for ; !paths[path]; path = nodepath.Parent(path) {
		paths[path] = true
	}
}
