package main

import (
	"errors"
	"regexp"
	"strconv"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/export"
	"github.com/coxswain-io/coxswain/internal/layout"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

func countersOf(s client.Stat) znode.Counters {
	return znode.Counters{Sequence: layout.NextSequence(s.Cversion, s.NumChildren), Version: s.Version}
}

// importParent is a node of the file whose children are still being planned.
type importParent struct {
	path      string
	step      int // index of the step that writes its data, or -1
	isNew     bool
	container bool
	had       int64 // its sequence counter before the import
	creates   int64 // the children that the import creates
	named     int64 // the smallest counter above the numbers in its children's names
	recorded  int64 // the counter in the file

	prefix     string // name prefix of the latest child that matched paddedName
	number     int64  // that child's number
	inSequence bool   // two children with that prefix had consecutive numbers
}

var (
	// Numbers with more digits could exceed what a counter can be raised to.
	queueItemName = regexp.MustCompile(`/` + layout.ItemsName + `/\d{3}-(\d{10,14})(-(delayed|retry)-\d+)?$`)
	paddedName    = regexp.MustCompile(`^(.*)0\d{9}$`)
)

// sequenceOf returns the sequence number in the path of the parent's next child. From 100 million, a
// number might be a timestamp or telephone number, so it needs more evidence: it is that of a queue
// item, or it has a leading zero and two siblings are consecutive.
func (p *importParent) sequenceOf(path string) (sequence int64, ok bool) {
	if m := queueItemName.FindStringSubmatch(path); m != nil {
		sequence, err := strconv.ParseInt(m[1], 10, 64)
		return sequence, err == nil
	}
	if layout.IsItem(path) {
		return 0, false // a longer number comes from the cluster, not from the parent
	}
	sequence, ok = znode.SequenceOf(path)
	if m := paddedName.FindStringSubmatch(path); m != nil {
		p.inSequence = m[1] == p.prefix && (p.inSequence || sequence == p.number+1)
		p.prefix, p.number = m[1], sequence
		return sequence, ok || p.inSequence
	}
	return sequence, ok
}

// planCounters updates the counter plan for a node in the file. Unless the node is unchanged, step
// must be the next one appended to p.steps. A parent's sequence continues after both the file's
// counter and every child name that looks sequential.
func (p *importPlan) planCounters(pair export.Pair, step *importStep) {
	p.finishParents(step.path)
	if n := len(p.parents); n > 0 && p.parents[n-1].path == nodepath.Parent(step.path) {
		parent := &p.parents[n-1]
		if sequence, ok := parent.sequenceOf(step.path); ok && p.file.Foreign == "" {
			parent.named = max(parent.named, sequence+1)
		}
		if step.change == created {
			parent.creates++
		}
	}
	node := importParent{path: step.path, step: -1, container: pair.New.Kind == client.KindContainer, recorded: pair.New.Counters.Sequence}
	if step.change == created || step.change == set {
		node.step = len(p.steps)
	}
	if pair.Old != nil {
		node.had = pair.Old.Counters.Sequence
	} else if step.change == created {
		node.isNew, step.counters.Version = true, pair.New.Counters.Version
	}
	p.parents = append(p.parents, node)
}

// finishParents plans the sequence counters of the parents that do not contain next; "" finishes all.
//
// A node that is written anyway gets its counter then. A container gets it only after its children, or it
// could expire between two batches.
func (p *importPlan) finishParents(next string) {
	for len(p.parents) > 0 {
		parent := p.parents[len(p.parents)-1]
		if next != "" && nodepath.Within(next, parent.path) {
			return
		}
		p.parents = p.parents[:len(p.parents)-1]
		switch sequence := max(parent.named, parent.recorded); {
		case !parent.needs(sequence):
		case parent.step >= 0 && !parent.container:
			p.steps[parent.step].counters.Sequence = sequence - parent.creates
		default:
			p.raises = append(p.raises, importStep{path: parent.path, counters: znode.Counters{Sequence: sequence}})
		}
	}
}

// needs reports whether the parent's counter must be raised to sequence. An existing node's counter
// is raised only if the import adds children and a later create would repeat a name. A queue must
// not repeat the IDs of finished items either.
func (p importParent) needs(sequence int64) bool {
	has := p.had + p.creates
	if p.container && layout.MayHoldItems(p.path) {
		return has < sequence
	}
	if p.isNew {
		return has < sequence && (p.creates > 0 || !p.container)
	}
	return has < p.named && p.creates > 0
}

// raiseCounters applies p.raises. The nodes are already imported, so a rejection is only a note.
func (p *importPlan) raiseCounters() error {
	for _, step := range p.raises {
		err := p.raise(step)
		if errors.Is(err, client.ErrNoAuth) || errors.Is(err, client.ErrMismatch) {
			p.call.out.Note("sequential creates may fail; cannot raise the counter: %v", err)
		} else if err != nil && !errors.Is(err, client.ErrNoNode) {
			return err
		}
		if p.lostCounters {
			break
		}
	}
	return nil
}

// raise rewrites a node's current data in order to set the counters in step.
func (p *importPlan) raise(step importStep) error {
	node, err := p.call.readEntry(p.call.shell.client, step.path)
	if err != nil {
		return err
	}
	set := data(&export.Node{Null: node.Null}, client.SetOp(step.path, node.Data, client.IfMzxid(node.Stat.Mzxid)))
	results, err := p.call.commitBatch([]client.Op{step.withCounters(set)})
	if err == nil {
		p.checkCounters([]importStep{step}, results)
	}
	return err
}

// withCounters adds the counters of s, if any, to the operation that writes its data.
func (s *importStep) withCounters(op client.Op) client.Op {
	if s.counters == (znode.Counters{}) {
		return op
	}
	return client.WithCounters(op, s.counters.Sequence, s.counters.Version)
}

// checkCounters prints a note, once, if results show that the cluster ignored the counters in
// steps.
func (p *importPlan) checkCounters(steps []importStep, results []client.Result) {
	for _, s := range steps {
		c := countersOf(results[0].Stat)
		results = results[s.ops():]
		if !p.lostCounters && (c.Sequence < s.counters.Sequence || c.Version < s.counters.Version) {
			p.lostCounters = true
			p.call.out.Note("counters were not imported, so queues and sequential creates may fail; raise the feature level to 12, delete the nodes and import again")
		}
	}
}
