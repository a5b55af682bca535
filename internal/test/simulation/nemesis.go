package simulation

import (
	"context"
	"slices"
	"sync"
	"time"
)

// A fault returns when it has been repaired, which it does early if the nemesis stops.
type fault struct {
	name    string
	weight  int
	inflict func(m *nemesis, n *node)
}

// nemesis inflicts overlapping faults.
type nemesis struct {
	*cluster
	ctx        context.Context
	faults     []fault
	exiled     bool
	quietUntil time.Time // no further faults begin before then
}

// disturb inflicts faults and, if changes is set, changes the membership. It returns when ctx is
// done or the run has failed, and all faults are repaired.
func (c *cluster) disturb(ctx context.Context, faults []fault, changes bool) {
	c.disturbed = true
	defer func() { c.disturbed = false }()
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if changes {
		running.Go(func() { c.operate(ctx) })
	}
	m := &nemesis{cluster: c, ctx: ctx}
	// Each run omits some kinds. That finds more than an even mix, in which faults mask each other.
	for _, f := range faults {
		if len(m.faults) == 0 || c.rng.IntN(3) > 0 {
			m.faults = append(m.faults, slices.Repeat([]fault{f}, f.weight)...)
		}
	}
	// Sparse faults leave clients more to do between them.
	every := oneOf(c.rng, faultEvery, 2*faultEvery)
	for wait(ctx, max(c.about(every), time.Until(m.quietUntil))) && !c.failed() {
		running.Go(func() { m.inflict(oneOf(c.rng, m.faults...)) })
	}
}

func (m *nemesis) inflict(f fault) {
	n := m.victim()
	m.note(f.name, n.id)
	f.inflict(m, n)
}

// hold lets a fault last for about the given time.
func (m *nemesis) hold(mean time.Duration) { wait(m.ctx, m.about(mean)) }

// set changes a setting for the duration of a fault.
func (m *nemesis) set(setting *time.Duration, to time.Duration) {
	*setting = to
	m.hold(faultLasts)
	*setting = 0
}
