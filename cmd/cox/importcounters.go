package main

import (
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/export"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

func countersOf(s client.Stat) znode.Counters {
	return znode.Counters{Sequence: (s.Cversion + s.NumChildren) / 2, Version: s.Version}
}

// importParent is a node of the file whose children are still being planned.
type importParent struct {
	path     string
	existing *export.Node // nil if it is created
	step     int          // that writes its data, or -1
	sequence int64        // the least that it must have after the import
	creates  int64        // of children, each of which advances the counter
}

// planCounters takes note of a node of the file and its step, which is the next one unless it is unchanged.
// A sequence continues after the file's counter, and after every name that looks sequential.
func (p *importPlan) planCounters(pair export.Pair, step *importStep) {
	p.finishParents(step.path)
	if n := len(p.parents); n > 0 && p.parents[n-1].path == nodepath.Parent(step.path) {
		parent := &p.parents[n-1]
		if sequence, ok := znode.SequenceOf(step.path); ok && p.file.Foreign == "" {
			parent.sequence = max(parent.sequence, sequence+1)
		}
		if step.change == created {
			parent.creates++
		}
	}
	node := importParent{path: step.path, step: -1, sequence: pair.New.Counters.Sequence}
	if pair.Old != nil {
		node.existing = new(*pair.Old)
	}
	if step.change == created || step.change == set {
		node.step, step.counters.Version = len(p.steps), pair.New.Counters.Version
	}
	p.parents = append(p.parents, node)
}

// finishParents raises the sequence counters of the parents that do not contain next; "" finishes all.
func (p *importPlan) finishParents(next string) {
	for len(p.parents) > 0 {
		parent := p.parents[len(p.parents)-1]
		if next != "" && nodepath.Within(next, parent.path) {
			return
		}
		p.parents = p.parents[:len(p.parents)-1]
		var has int64
		if parent.existing != nil {
			has = parent.existing.Counters.Sequence
		}
		switch {
		case has+parent.creates >= parent.sequence:
		case parent.step >= 0:
			p.steps[parent.step].counters.Sequence = parent.sequence - parent.creates
		case parent.existing != nil:
			step := importStep{
				change: raised, path: parent.path, existing: parent.existing, counters: znode.Counters{Sequence: parent.sequence},
				mzxid: parent.existing.Mzxid, bytes: len(parent.path) + len(parent.existing.Data) + importOpBytes,
			}
			p.steps = append(p.steps, step)
			p.bytes += step.bytes
		}
	}
}

// withCounters adds the counters of s, if any, to the operation that writes its data.
func (s *importStep) withCounters(op client.Op) client.Op {
	if s.counters == (znode.Counters{}) {
		return op
	}
	return client.WithCounters(op, s.counters.Sequence, s.counters.Version)
}

// keptCounters reports whether the cluster has applied the counters of steps.
func keptCounters(steps []importStep, results []client.Result) bool {
	written := map[string]znode.Counters{}
	for _, r := range results {
		written[r.Path] = countersOf(r.Stat)
	}
	for _, s := range steps {
		if c, ok := written[s.path]; ok && (c.Sequence < s.counters.Sequence || c.Version < s.counters.Version) {
			return false
		}
	}
	return true
}
