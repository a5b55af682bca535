package simulation

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
	"github.com/coxswain-io/coxswain/internal/test/checker/history"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// RunStandby mirrors one cluster to another under faults, promotes the standby, and fails back.
// On the way it restores a backup, and some runs end with switch-overs. See [RunServers] for the
// requirements.
func RunStandby(t *testing.T, cfg Config) *Result { return runStandby(t, cfg, state.LevelNewest) }

func runStandby(t *testing.T, cfg Config, first state.Level) *Result {
	return simulate(t, cfg, func(_ *testing.T, c *cluster) {
		a := site{newServers(c, state.New()), "/app"}
		b := site{newServers(c.newCluster("standby-"), state.New()), "/copies/app"}
		if c.oneIn(2) {
			a.root, b.root = "/", "/" // which includes etcd's keys
		}
		for _, s := range []site{a, b} {
			s.holdLevel = first < state.LevelNewest
			if !s.found(oneOf(c.rng, 1, 1, 3)) || !s.prepare(first) {
				return
			}
		}
		if cfg.Seed%aheadRuns == 0 && !a.passClock() { // in turn, so that a short campaign has some
			return
		}
		planned, keys := c.oneIn(2), &carriedKeys{world: c.world, sites: []site{a, b}}
		(&failover{keys: keys, planned: planned}).run(a, b)
		(&failover{keys: keys, planned: !planned, back: true}).run(b, a)
		if cfg.Seed%switchRuns == 0 {
			runSwitches(a, b)
		}
		for _, s := range []site{a, b} {
			s.empties()
			s.converges()
		}
	})
}

// A failover makes one site a standby of the other, and promotes it.
type failover struct {
	*mirrorChecker
	keys    *carriedKeys
	planned bool       // the faults end and the standby catches up before its promotion
	back    bool       // the standby is the former source, and its data must be replaced
	began   znode.Zxid // the source's, before the mirror started
	backup  []byte     // of the source
}

func (f *failover) run(source, standby site) {
	if source.failed() || !source.plant() {
		return
	}
	if f.back { // as clients do that have not noticed the failover
		f.writeKeyed(standby)
	}
	f.began = source.truth.st.Zxid()
	var stop func()
	f.mirrorChecker, stop = checkMirror(source, standby)
	defer stop()
	finishChain := func() {}
	if f.back {
		f.refusesMirror(source, client.ErrNotEmpty)
	} else if f.planned {
		finishChain = f.startChain()
	}
	mirrors := newGroup()
	defer mirrors.stop()
	mirrors.run(f.keepMirroring)
	mirrors.run(f.retryKeyed)
	if f.oneIn(2) { // before a restart or an eviction can cause the gap
		f.checkStartBreaksHistory()
	}
	work := f.startWork()
	time.Sleep(mirrorLasts/2 + f.about(mirrorLasts/2))
	if f.planned {
		work.stop()
		f.checkAtRest()
		f.checkStartBreaksHistory()
		f.writeKeyed(source)
		finishChain()
		f.promoteUnderWatches()
	} else {
		f.promoteUnderFaults()
	}
	time.Sleep(faultLasts) // for batches that are still on their way
	work.stop()
	if !source.heals() || !standby.heals() {
		return
	}
	// The scaled limits make a large tree take any number of steps, so only a standstill is a failure.
	for f.record.Phase != wire.MirrorPromoted && !f.failed() {
		before := f.record
		standby.eventually("the standby cannot be promoted", func(ctx context.Context) bool {
			return f.promote(ctx, false) || f.record.Checkpoint.Next != before.Checkpoint.Next || f.record.Unreleased != before.Unreleased
		})
	}
	if standby.settle() {
		f.staysPromoted()
		standby.checkGaps(znode.Zxid(standby.foreign), f.promoted-1)
		standby.addJobAfterBreak()
		standby.takeTokensAfterBreak()
	}
}

// checkStartBreaksHistory resumes watches on the standby from a position of the source.
func (f *failover) checkStartBreaksHistory() {
	started := f.standby.eventually("the mirror has not started", func(context.Context) bool { return f.record.Path != "" })
	if started && f.began <= f.standby.truth.st.Zxid() { // a later position is rejected
		f.standby.checkGaps(f.began)
	}
}

// promoteUnderFaults may wait for a resynchronization first. It need not succeed.
func (f *failover) promoteUnderFaults() {
	ctx, cancel := context.WithTimeout(context.Background(), mirrorLasts)
	defer cancel()
	for aimed := f.oneIn(2); aimed && f.record.Checkpoint.Complete() && f.standby.await(ctx, applied) != nil; {
	}
	f.promote(ctx, f.oneIn(4))
}

// writeKeyed makes a few keyed writes at a healthy site, and leaves time for a batch after each.
func (f *failover) writeKeyed(s site) {
	s.inSession(client.Config{}, func(ctx context.Context, c *client.Client) error {
		for range recentWrites / 2 {
			f.keys.write(ctx, s, c)
			time.Sleep(pollEvery)
		}
		return nil
	})
}

// retryKeyed retries keyed writes at the standby, before and after its promotion, until ctx is done.
func (f *failover) retryKeyed(ctx context.Context) {
	f.standby.inSessions(ctx, 3*thinkMean, func(ctx context.Context, c *client.Client) {
		if f.record.Path != "" { // a mirror does not start on data
			f.keys.retryRecent(ctx, f.standby, c)
		}
	})
}

// startWork starts the faults, and the writes to both sites.
func (f *failover) startWork() *group {
	work := newGroup()
	for _, s := range []site{f.source, f.standby} {
		work.run(func(ctx context.Context) { s.disturb(ctx, slices.Concat(machineFaults, serverFaults), false) })
	}
	for range 2 {
		work.run(func(ctx context.Context) { f.source.inSessions(ctx, thinkMean/5, f.source.change) })
	}
	work.run(func(ctx context.Context) { f.source.inSessions(ctx, thinkMean, f.source.resumeNearChange) })
	work.run(func(ctx context.Context) {
		f.source.inSessions(ctx, 2*thinkMean, func(ctx context.Context, c *client.Client) { f.keys.write(ctx, f.source, c) })
	})
	work.run(func(ctx context.Context) { f.source.inSessions(ctx, 3*thinkMean, f.source.passJob) })
	work.run(func(ctx context.Context) { f.source.takeTokens(ctx, new(history.Tokens)) })
	work.run(f.writeToStandby)
	if f.standby.holdLevel {
		work.run(f.raise)
	}
	work.run(func(ctx context.Context) { f.backup = f.source.keepBackups(ctx) })
	if f.source.root == "/" {
		etcd := f.source.newEtcdClient()
		work.run(func(ctx context.Context) {
			etcd.run(ctx)
			etcd.close()
		})
	}
	return work
}

// awaitFirstBatch waits until the standby has recorded its mirror.
func (f *failover) awaitFirstBatch(ctx context.Context) {
	for f.record.Path == "" && wait(ctx, pollEvery) {
	}
}

// writeToStandby makes writes that must have no effect until the promotion has ended.
func (f *failover) writeToStandby(ctx context.Context) {
	f.awaitFirstBatch(ctx) // a mirror does not start on data
	etcd := f.standby.newEtcdClient()
	etcd.stop() // its model would not know the mirror's changes
	defer etcd.close()
	f.standby.inSessions(ctx, thinkMean/2, func(ctx context.Context, c *client.Client) {
		if f.standby.root != "/" || f.oneIn(2) {
			f.standby.change(ctx, c)
		} else if f.record.Phase == wire.MirrorStandby {
			f.count("etcd write to a standby")
			_, _ = etcd.send(ctx, etcd.conn(f.standby.anyNode()), etcd.draw()) // the checker sees any effect
		}
	})
}

func (w *world) newMirror(from, to site) *mirror.Mirror {
	host := w.newClientHost()
	side := func(s site) mirror.Side {
		return mirror.Side{Path: s.root, Dial: func(ctx context.Context) (*client.Client, error) {
			return s.dial(ctx, host, client.Config{SessionTimeout: sessionTimeout})
		}}
	}
	return &mirror.Mirror{Source: side(from), Target: side(to), Timeout: callWithin, Notify: func(mirror.Event) {}}
}

// keepMirroring runs a mirror and a spare under supervisors, which kill them now and then.
func (f *failover) keepMirroring(ctx context.Context) {
	for first := f.newMirror(f.source, f.standby); f.back && f.record.Path == "" && wait(ctx, pollEvery); {
		_ = first.Reset(ctx) // the record shows whether it has succeeded
	}
	var running sync.WaitGroup
	defer running.Wait()
	for range 1 + f.rng.IntN(2) {
		m := f.newMirror(f.source, f.standby)
		running.Go(func() {
			for wait(ctx, f.about(oneOf(f.rng, pollEvery, pollEvery, 2*faultLasts))) {
				life, kill := context.WithTimeout(ctx, f.about(mirrorLasts/2))
				_ = new(*m).Run(life) // faults make it fail
				kill()
			}
		})
	}
}

// checkAtRest checks that the standby catches up, and that it follows no other source.
func (f *failover) checkAtRest() {
	if !f.source.heals() || !f.standby.heals() {
		return
	}
	if !f.catchesUp() || !f.movesAtQuota() || !f.hidesNode() {
		return
	}
	f.forget()
	f.refusesMirror(site{f.source.servers, nodepath.Join(f.source.root, "full")}, mirror.ErrOtherSource)
	ctx, cancel := context.WithTimeout(context.Background(), healthyWithin)
	defer cancel()
	if f.newMirror(f.standby, f.source).Reset(ctx) == nil {
		f.fail("M6: the source has become a standby of its own standby")
	}
	if f.backup == nil {
		f.backup = f.source.backUp(ctx, f.source.anyNode())
	}
	restored := f.source.restore(f.backup)
	if restored == nil {
		return
	}
	defer restored.stop()
	f.refusesMirror(site{restored, f.source.root}, mirror.ErrOtherSource)
	site{restored, f.source.root}.checkGaps(znode.Zxid(restored.foreign))
	site{restored, f.source.root}.addJobAfterBreak()
	site{restored, f.source.root}.takeTokensAfterBreak()
	etcd := restored.newEtcdClient()
	brief, cancel := context.WithTimeout(context.Background(), faultLasts)
	defer cancel()
	etcd.run(brief)
	etcd.close()
	restored.converges()
	if f.oneIn(3) {
		restored.rollBackJoiner()
	}
}

// promote tries to promote the standby until ctx is done, and reports whether it is promoted.
func (f *failover) promote(ctx context.Context, force bool) bool {
	f.forced = f.forced || force
	for host := f.newClientHost(); f.record.Phase != wire.MirrorPromoted && ctx.Err() == nil; time.Sleep(pollEvery) {
		c, err := f.standby.dial(ctx, host, client.Config{SessionTimeout: sessionTimeout})
		if err != nil {
			continue
		}
		gap := oneOf[int64](f.rng, mirror.SequenceGapDefault, 1_000_000)
		if _, err := mirror.Promote(ctx, c, f.standby.root, gap, force, callWithin); errors.Is(err, client.ErrNotReached) {
			f.count("incomplete standby not promoted")
		}
		closeClient(c)
	}
	return f.record.Phase == wire.MirrorPromoted
}
