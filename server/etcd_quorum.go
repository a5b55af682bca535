package server

import (
	"context"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	etcd "github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// quorumPollEvery is how often a request checks whether a lost quorum is back.
const quorumPollEvery = 50 * time.Millisecond

func (c *etcdClient) Quorum() etcd.QuorumState {
	switch {
	case c.checkCutOff() == nil:
		return etcd.InQuorum
	case c.freshness.cutOffFor() < etcdIsolatedAfter:
		return etcd.QuorumLost
	}
	return etcd.Isolated
}

func (c *etcdClient) MajorityStopped() bool { return c.raft.MajorityStopped() }

// withQuorum calls attempt, waiting out a short outage as etcd does, because most clients do not
// retry. It delays the call while the quorum is lost. If repeatable is set, it also retries a call
// that failed for lack of a quorum. The wait parameter limits the total time for delays and
// retries. All attempts share one deadline, measured from the call to withQuorum.
func (c *etcdClient) withQuorum(ctx context.Context, wait time.Duration, repeatable bool, attempt func(deadline time.Time) error) error {
	began := time.Now()
	for {
		if c.Quorum() != etcd.QuorumLost || time.Since(began) >= wait {
			err := attempt(began.Add(etcd.RequestTimeout))
			if !lacksQuorum(err) || !repeatable || time.Since(began) >= wait || c.Quorum() == etcd.Isolated {
				return err
			}
		}
		if err := sleep.For(ctx, quorumPollEvery); err != nil {
			return err
		}
	}
}

func lacksQuorum(err error) bool {
	failed, ok := err.(*znode.Error)
	if !ok {
		return false
	}
	code := wire.Code(failed.Code)
	return code == wire.CodeNoQuorum || code == wire.CodeForgotten || code == wire.CodeBusy
}

// await is like [freshness.awaitLog], but keeps waiting for done even if the Raft log makes no
// progress. That extra wait ends after the duration patience, at the deadline, or when the call or
// the connection ends. await waits beyond the deadline only while the log makes progress.
func (c *etcdClient) await(ctx context.Context, done <-chan struct{}, patience time.Duration, deadline time.Time) bool {
	began := time.Now()
	left := deadline.Sub(began)
	if c.freshness.awaitLogWithin(done, min(c.raft.progressTimeout(), left)) {
		return true
	}
	select {
	case <-done:
	case <-ctx.Done():
	case <-c.owner.closing.Done():
	case <-time.After(min(patience, left) - time.Since(began)):
	}
	return isClosed(done)
}

// awaitRenewal is like await, but gives up after quorumWait or once the server is isolated: the
// lease may be running out, and another server may have a quorum. Until then it keeps waiting for
// the same proposal. The proposer resends that proposal by itself, so proposing the renewal again
// would apply it twice.
func (c *etcdClient) awaitRenewal(ctx context.Context, done <-chan struct{}, quorumWait time.Duration, deadline time.Time) bool {
	giveUp := deadline.Add(quorumWait - etcd.RequestTimeout)
	for !c.await(ctx, done, quorumPollEvery, deadline) {
		if ctx.Err() != nil || c.owner.closing.Err() != nil || !time.Now().Before(giveUp) || c.Quorum() == etcd.Isolated {
			return false
		}
	}
	return true
}

func (c *etcdClient) awaitCurrent(ctx context.Context, deadline time.Time) error {
	if err := c.checkCutOff(); err != nil {
		return err
	}
	patience := etcd.RequestTimeout
	if clientDeadline, ok := ctx.Deadline(); ok { // leave time to retry the read on another server
		patience = time.Until(clientDeadline) / 2
	}
	if !c.freshness.passBarrier(func(done <-chan struct{}) bool { return c.await(ctx, done, patience, deadline) }) {
		return c.notCurrent()
	}
	return nil
}
