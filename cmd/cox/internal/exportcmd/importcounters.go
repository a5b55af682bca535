package exportcmd

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/export"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/znode"
)

func CountersOf(s client.Stat) znode.Counters {
	return znode.Counters{Sequence: layout.NextSequence(s.Cversion, s.NumChildren), Version: s.Version}
}

// importParent tracks a node's sequence counter while the import of its children is being planned.
type importParent struct {
	path      string
	step      int // index of the step that writes the node's data, or -1
	isNew     bool
	container bool
	had       int64 // its sequence counter before the import
	creates   int64 // number of children that the import creates
	named     int64 // one more than the highest sequence number in a child's name
	recorded  int64 // the counter in the file
	exact     bool  // the file's format records every counter
	numbered  bool  // a child in the file has a sequential name

	prefix     string // name prefix of the latest child that matched paddedName
	number     int64  // that child's number
	inSequence bool   // two children with that prefix had consecutive numbers
}

var (
	// queueItemName accepts at most 14 digits, because a longer number could exceed the highest
	// value that a sequence counter can be set to.
	queueItemName = regexp.MustCompile(`/` + layout.ItemsName + `/\d{3}-(\d{10,14})(-(delayed|retry)-\d+)?$`)
	paddedName    = regexp.MustCompile(`^(.*)0\d{9}$`)
)

// sequenceOf returns the sequence number at the end of path, if it appears to have one. It must be
// called for p's children in order. A number of 100 million or more might be a timestamp or
// telephone number, so it counts only if path is a queue item, or if it has a leading zero and two
// siblings have consecutive numbers.
func (p *importParent) sequenceOf(path string) (sequence int64, ok bool) {
	if m := queueItemName.FindStringSubmatch(path); m != nil {
		sequence, err := strconv.ParseInt(m[1], 10, 64)
		return sequence, err == nil
	}
	if layout.IsItem(path) {
		// This queue item has a longer number, which came from the cluster rather than from the
		// parent's counter, so ignore it.
		return 0, false
	}
	sequence, ok = znode.SequenceOf(path)
	if m := paddedName.FindStringSubmatch(path); m != nil {
		p.inSequence = m[1] == p.prefix && (p.inSequence || sequence == p.number+1)
		p.prefix, p.number = m[1], sequence
		return sequence, ok || p.inSequence
	}
	return sequence, ok
}

// planCounters plans the version and sequence counters for one node in the file. Unless the node is
// unchanged, step must be the next one appended to p.steps. A parent's sequence counter is planned
// to continue after the counter in the file and, unless that is exact, after every child name that
// looks sequential.
func (p *ImportPlan) planCounters(pair export.Pair, step *importStep) {
	p.finishParents(step.path)
	if n := len(p.parents); n > 0 && p.parents[n-1].path == nodepath.Parent(step.path) {
		parent := &p.parents[n-1]
		sequence, ok := parent.sequenceOf(step.path)
		ok = ok && !access.Reserved(p.wholePath(pair.New.Path))
		if ok && p.File.Foreign == "" && !(parent.exact && parent.recorded > 0) {
			parent.named = max(parent.named, sequence+1)
		}
		parent.numbered = parent.numbered || ok
		if step.change == created {
			parent.creates++
		}
	}
	node := importParent{path: step.path, step: -1, container: pair.New.Kind == client.KindContainer, recorded: pair.New.Counters.Sequence}
	node.exact = p.File.Version > 1
	if pair.New.Key != (export.Key{}) || access.Reserved(p.wholePath(pair.New.Path)) {
		node.recorded = 0 // such nodes have no sequential children
	}
	if step.change == created || step.change == set {
		node.step = len(p.steps)
	}
	if pair.Old != nil {
		node.had = pair.Old.Counters.Sequence
		node.container = pair.Old.Kind == client.KindContainer || node.container
	} else if step.change == created {
		node.isNew, step.counters.Version = true, pair.New.Counters.Version
	}
	p.parents = append(p.parents, node)
}

// finishParents pops the nodes that are not ancestors of the path next from p.parents, and plans
// to raise each sequence counter that is lower than the file's. If next is "", it pops them all. An
// essential counter is part of the node's write, if there is one. A container gets its counter only
// after its children are created, because it could otherwise expire between two batches.
func (p *ImportPlan) finishParents(next string) {
	for len(p.parents) > 0 {
		parent := p.parents[len(p.parents)-1]
		if next != "" && nodepath.Within(next, parent.path) {
			return
		}
		p.parents = p.parents[:len(p.parents)-1]
		has, sequence := parent.had+parent.creates, max(parent.named, parent.recorded)
		// A counter would make a container that never had a child expire at once.
		if has >= sequence || has == 0 && parent.container && !parent.isQueue() {
			continue
		}
		if !parent.isNew {
			p.raised++
		}
		if parent.step >= 0 && !parent.container && parent.essential() {
			p.steps[parent.step].counters.Sequence = sequence - parent.creates
			continue
		}
		p.raises = append(p.raises, importStep{
			path: parent.path, bytes: len(parent.path) + bulk.BytesPerOp,
			counters: znode.Counters{Sequence: sequence}, essential: parent.essential(),
		})
	}
}

func (p *importParent) isQueue() bool { return p.container && layout.MayHoldItems(p.path) }

// essential reports whether the import is incomplete without the node's counter. Every child and every
// sequence gap advances a counter, so a higher one does not prove that a node issues sequential names.
func (p *importParent) essential() bool {
	return p.isNew || p.isQueue() || p.numbered && (p.exact || p.creates > 0)
}

// raiseCounters raises the sequence counters listed in p.raises, and reports those that stay lower.
func (p *ImportPlan) raiseCounters() error {
	var denied []string
	for rest := p.raises; len(rest) > 0; {
		batch := rest[:nextPart(rest, bulk.BatchOps(p.Call))]
		rest = rest[len(batch):]
		batchErr := p.raise(batch...)
		if batchErr == nil {
			continue
		}
		for _, step := range batch {
			err := batchErr
			if errors.Is(err, client.ErrNoAuth) || errors.Is(err, client.ErrNoNode) {
				err = p.raise(step) // the cause may be another node
			}
			// The counters of a file in format 1 are guesses.
			optional := !step.essential || p.File.Version == 1
			switch {
			case err == nil, errors.Is(err, client.ErrNoNode):
			case optional && errors.Is(err, client.ErrNoAuth):
				denied = append(denied, step.path)
			default:
				return fmt.Errorf("the nodes are imported, but sequence numbers may repeat until you run the import again: %v", err)
			}
		}
	}
	p.noteLowCounters(denied)
	return nil
}

// noteLowCounters reports the nodes whose counters were not raised, and takes them out of p.raised.
func (p *ImportPlan) noteLowCounters(paths []string) {
	if len(paths) == 0 {
		return
	}
	p.raised = max(p.raised-int64(len(paths)), 0)
	p.Call.Out.Note("%s kept a lower sequence counter than in the file: %s. If they get sequential children, import again "+
		"with permission to create their children", render.Count(int64(len(paths)), "node"), render.Some(paths))
}

// raise raises the sequence counters in steps in one transaction, which triggers no watch.
func (p *ImportPlan) raise(steps ...importStep) error {
	ops := make([]client.Op, len(steps))
	for i, step := range steps {
		ops[i] = client.RaiseOp(step.path, step.counters.Sequence)
	}
	_, err := bulk.Commit(p.Call, ops)
	return err
}

// withCounters adds the counters of s, if any, to the operation that writes its data.
func (s *importStep) withCounters(op client.Op) client.Op {
	if s.counters == (znode.Counters{}) {
		return op
	}
	return plumbing.WithCounters(op, s.counters.Sequence, s.counters.Version)
}

// checkCounters fails if results show that the cluster ignored the counters in steps, as an
// unsupported cluster does without an error.
func checkCounters(steps []importStep, results []client.Result) error {
	for _, s := range steps {
		own := results[0]
		if s.leased() {
			own = results[s.ops()-1]
		}
		if c := CountersOf(own.Stat); c.Sequence < s.counters.Sequence || c.Version < s.counters.Version {
			return errors.New("the cluster is too old to import counters; upgrade it, run coxswain members level, delete the nodes and import again")
		}
		results = results[s.ops():]
	}
	return nil
}
