package simulation

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
	"github.com/coxswain-io/coxswain/internal/test/checker/history"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// switching moves a subtree back and forth between two sites, with commands that compete and are killed.
type switching struct {
	*world
	sites  [2]site
	phases [2]wire.MirrorPhase
	frozen image // of the source, at its freeze
	holds  []*recipes.Hold

	froze chan struct{} // unbuffered; tells one waiting operator that a source has just frozen
}

// runSwitches starts with a writable source, and a standby that has yet to follow it.
func runSwitches(source, standby site) {
	w := &switching{world: source.world, sites: [2]site{source, standby}, froze: make(chan struct{})}
	if w.failed() || !source.plant() {
		return
	}
	following := standby.eventually("M5: the mirror does not start", func(ctx context.Context) bool {
		return w.newMirror(source, standby).Reset(ctx) == nil
	})
	if !following {
		return
	}
	w.phases = [2]wire.MirrorPhase{wire.MirrorPromoted, wire.MirrorStandby}
	var taken history.Tokens // at both sites together
	work := newGroup()
	defer work.stop()
	var stopChecks [2]func()
	for i, s := range w.sites {
		stopChecks[i] = s.truth.observe(func(st *step) { w.follow(i, st) })
		work.run(func(ctx context.Context) { s.disturb(ctx, slices.Concat(machineFaults, serverFaults), false) })
		work.run(func(ctx context.Context) { s.inSessions(ctx, thinkMean, s.change) })
		work.run(func(ctx context.Context) { s.inSessions(ctx, 3*thinkMean, s.passJob) })
		work.run(func(ctx context.Context) { s.takeTokens(ctx, &taken) })
		work.run(func(ctx context.Context) { w.holdLocks(ctx, s) })
		work.run(w.operate)
	}
	work.run(func(ctx context.Context) { _ = w.newMirror(source, standby).RunBothWays(ctx) }) // faults can fail its start
	time.Sleep(switchesLast)
	work.stop()
	if !source.heals() || !standby.heals() {
		return
	}
	// Nothing interrupts the last switch-overs, so they last long enough to evict a holder.
	holders := newGroup()
	for _, s := range w.sites {
		holders.run(func(ctx context.Context) { w.holdLocks(ctx, s) })
	}
	order := w.rng.Perm(2)
	for _, i := range order {
		time.Sleep(faultLasts)
		w.sites[i].eventually("M10: the switch-over does not finish", func(ctx context.Context) bool { return w.switchTo(ctx, i) == nil })
	}
	holders.stop()
	stopChecks[0]()
	stopChecks[1]()
	last := w.sites[order[0]]
	last.setUp(func(ctx context.Context, c *client.Client) error { // or its TTL nodes would never expire
		_, err := mirror.Promote(ctx, c, last.root, 0, false, healthyWithin)
		return err
	})
}

func (w *switching) switchTo(ctx context.Context, i int) error {
	return w.newMirror(w.sites[1-i], w.sites[i]).Switch(ctx, mirror.Patience{Wait: mirror.WaitDefault})
}

// operate runs switch-overs in either direction until ctx is done. Some are interrupted, and some lose
// their sessions at once, so that they cannot clean up.
func (w *switching) operate(ctx context.Context) {
	for wait(ctx, w.about(faultLasts)) {
		i := w.rng.IntN(2)
		m := w.newMirror(w.sites[1-i], w.sites[i])
		life, end := context.WithTimeout(ctx, w.about(oneOf(w.rng, 10*w.sites[i].commitTime(), sessionTimeout, switchesLast)))
		if w.oneIn(2) {
			m.Source, m.Target = killedWith(life, m.Source), killedWith(life, m.Target)
		} else if w.oneIn(2) {
			go w.interruptAtFreeze(life, end)
		}
		if _, unfinished := errors.AsType[*mirror.UnfinishedError](m.Switch(life, mirror.Patience{Wait: mirror.WaitDefault})); unfinished {
			w.count("switch-over left unfinished")
		}
		end()
	}
}

// interruptAtFreeze calls end when a source freezes, so that its switch-over must be undone. A random
// deadline rarely falls between the freeze and the promotion.
func (w *switching) interruptAtFreeze(life context.Context, end func()) {
	select {
	case <-w.froze:
		end()
	case <-life.Done():
	}
}

// killedWith returns a side whose clients are abandoned when life is done.
func killedWith(life context.Context, s mirror.Side) mirror.Side {
	dial := s.Dial
	s.Dial = func(ctx context.Context) (*client.Client, error) {
		c, err := dial(ctx)
		if err == nil {
			context.AfterFunc(life, func() { c.Detach() })
		}
		return c, err
	}
	return s
}

// holdLocks contends for one lock, and sometimes keeps it until it is lost.
func (w *switching) holdLocks(ctx context.Context, s site) {
	s.inSessions(ctx, thinkMean, func(call context.Context, c *client.Client) {
		hold, err := recipes.NewLock(c, nodepath.Join(s.root, "lock")).Acquire(call)
		if err != nil {
			return
		}
		w.holds = slices.DeleteFunc(w.holds, func(h *recipes.Hold) bool { return h.Context().Err() != nil })
		if w.holds = append(w.holds, hold); len(w.holds) > 1 && hold.Context().Err() == nil {
			w.fail("M10: a lock has holders with fences %v and %v", w.holds[0].Fence(), hold.Fence())
		}
		select {
		case <-time.After(w.about(oneOf(w.rng, thinkMean, switchesLast))):
		case <-hold.Context().Done():
		case <-ctx.Done():
		}
		release, cancel := context.WithTimeout(context.Background(), callWithin)
		defer cancel()
		_ = hold.Release(release) // otherwise the session expires
	})
}

// follow checks a command of site i.
func (w *switching) follow(i int, st *step) {
	s, other := w.sites[i], w.sites[1-i]
	was, now := w.phases[i], wire.MirrorPromoted
	if records := s.truth.st.Mirrors(); len(records) > 0 {
		now = records[0].Phase
	}
	w.phases[i] = now
	if slices.ContainsFunc(st.effects, func(e state.Effect) bool { return e.Kind == state.Evicted }) {
		w.count("holder evicted")
	}
	switch {
	case now == was:
	case now == wire.MirrorFrozen:
		w.frozen = s.image().durable(s.truth.st.Mirrors()[0].Successor.Leases)
		select {
		case w.froze <- struct{}{}:
		default:
		}
	case was == wire.MirrorFrozen && now == wire.MirrorPromoted:
		w.count("switch-over undone")
	case was == wire.MirrorStandby:
		w.count("switch-over")
		w.checkPromotion(other, s)
	}
	if writable := func(p wire.MirrorPhase) bool { return p == wire.MirrorPromoted || p == wire.MirrorPromoting }; writable(now) && writable(w.phases[1-i]) {
		w.fail("M10: both sites are writable")
	}
}

// checkPromotion checks the first step of a promotion. Only expiry may have changed the frozen source.
func (w *switching) checkPromotion(source, standby site) {
	promoted := standby.image()
	want := w.frozen.keptIn(promoted)
	maps.DeleteFunc(want, func(path string, n nodeImage) bool {
		_, kept := promoted[path]
		return !kept && n.Kind.Expires()
	})
	if difference := promoted.withoutLeases().difference(want); difference != "" {
		w.fail("M10: the promoted standby differs from its frozen source: %s", difference)
	}
	for n := range walk(source.truth.st.Tree(), source.root) {
		if n.Kind() == znode.Ephemeral && !promoted[nodepath.Rebase(n.Path(), source.root, "/")].Leased {
			w.fail("M10: the standby is promoted while its source has %s", n.Path())
		}
	}
	if issued, next := source.truth.st.Zxid(), standby.truth.st.Zxid(); next <= issued {
		w.fail("M4: the promoted standby continues at transaction %d, but its source has issued %d", next, issued)
	}
	for path := range promoted {
		standby.model.touched[nodepath.Rebase(path, "/", standby.root)] = source.model.touched[nodepath.Rebase(path, "/", source.root)]
	}
}
