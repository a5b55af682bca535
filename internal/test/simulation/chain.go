package simulation

import (
	"context"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/wire"
)

// A chain is a standby of a standby.
type chain struct {
	*failover           // from the first standby to the second
	upstream  *failover // from the source to the first
	checked   wire.Checkpoint
}

// startChain mirrors f's standby to a new cluster. finish promotes that, and must precede the
// promotion of f's standby.
func (f *failover) startChain() (finish func()) {
	last := site{newServers(f.newCluster("chained-"), state.New()), f.standby.root}
	last.holdLevel = f.standby.holdLevel
	if !last.found(1) || !last.prepare(state.LevelNewest) {
		return func() {}
	}
	f.keys.sites = append(f.keys.sites, last)
	checker, stopChecker := checkMirror(f.standby, last)
	c := &chain{failover: &failover{mirrorChecker: checker, keys: f.keys}, upstream: f}
	last.truth.observe(c.follow)
	mirrors := newGroup()
	mirrors.run(func(ctx context.Context) {
		f.awaitFirstBatch(ctx)
		c.keepMirroring(ctx)
	})
	return func() {
		defer last.stop()
		defer stopChecker()
		defer mirrors.stop()
		if c.catchesUp() {
			c.takeOver()
		}
	}
}

// follow checks that the second standby never settles on a part of the first one's resynchronization.
func (c *chain) follow(*step) {
	if c.record.Phase != wire.MirrorStandby || !c.record.Checkpoint.Complete() || c.record.Checkpoint == c.checked {
		return
	}
	c.checked = c.record.Checkpoint
	c.count("complete states in a chain")
	isCopied := func(s sourceState) bool { return c.copy.copies(s.image) }
	if !slices.ContainsFunc(c.upstream.past, isCopied) {
		c.fail("M1: at checkpoint %+v the end of a chain equals no state of its source", c.checked)
	}
}

// takeOver checks that the end of the chain knows its origin: the identity, the zxids and the keys.
func (c *chain) takeOver() {
	ctx, cancel := context.WithTimeout(context.Background(), healthyWithin)
	defer cancel()
	origin := c.upstream.source
	if c.newMirror(c.standby, origin).Reset(ctx) == nil {
		c.fail("M6: the source has become a standby of the end of its chain")
	}
	issued := origin.truth.st.Zxid()
	if !c.promote(ctx, false) || !c.mayFollow(issued, c.zxid) {
		c.fail("M4: the end of a chain continues at transaction %d, but its source has issued %d", c.zxid, issued)
	}
	c.standby.inSession(client.Config{}, func(ctx context.Context, session *client.Client) error {
		c.keys.retryRecent(ctx, c.standby, session)
		return nil
	})
	time.Sleep(pollEvery) // for batches that are still on their way
}
