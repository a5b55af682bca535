package server

import (
	"context"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper"
	"github.com/coxswain-io/coxswain/server/internal/bulk"
	"github.com/coxswain-io/coxswain/server/internal/lease"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// backend is the set of components that serve a connection.
type backend struct {
	*env
	raft      *raftLog
	replica   *replica
	watches   *watchTable
	proposer  *proposer.Proposer[waiter]
	window    *bulk.Window
	uploader  *uploader
	lease     *lease.Lease
	attacher  *attacher
	freshness *freshness
	conns     *connections
	logins    *loginPolicy
	audit     *auditor
	resources *resources
	meter     *meter
	tenants   *tenants
	scheduler *tenant.Scheduler
	cluster   reporter
}

// reporter describes the server to health checks and four-letter words.
type reporter interface {
	ClientAddr() string
	IsReady() bool
	Status() Status
	Cluster(context.Context) health.Cluster
	clusterFor(ctx context.Context, visible func(user string) bool) health.Cluster
	watchers(context.Context) clusterWatchers
}

// leaseGrace is how long clients stay connected, unserved, after the server's lease has lapsed. It
// is zero while commits are fast. When commits are slow, a client would need longer to reattach
// elsewhere than to wait for the late lease renewal.
func (b *backend) leaseGrace() time.Duration { return 2 * b.raft.slowness() }

// checkEtcd returns why the server cannot serve etcd clients at all, or nil.
func (b *backend) checkEtcd() error {
	switch {
	case !b.replica.serves():
		return etcdError(wire.CodeBusy, belowFloorDetail)
	case b.replica.standby():
		return etcdError(wire.CodeBusy, standbyDetail)
	}
	return nil
}

// checkCutOff returns an error if the server has lost the quorum for some time.
func (b *backend) checkCutOff() error {
	if late := b.freshness.cutOffFor() - etcdCutOffAfter; late > 0 && late > b.leaseGrace() {
		return b.notCurrent()
	}
	return nil
}

// notCurrent returns the etcd error to send when this server cannot catch up. It reports a missing
// leader only if none is known, because that error makes some clients give up rather than try
// another server.
func (b *backend) notCurrent() error {
	if _, _, known := b.raft.Leader(); known {
		return etcdError(wire.CodeBusy, "this server is behind the leader; try another server")
	}
	return etcdError(wire.CodeNoQuorum, b.freshness.noQuorum())
}

// readOnlyMode reports whether read-only mode is enabled and the quorum is lost.
func (b *backend) readOnlyMode() bool {
	return b.config.ZooKeeper.ReadOnly && !b.replica.standby() && b.freshness.stalled()
}

// followerPollTimeout keeps mntr well within the one-second timeout of common probes.
const followerPollTimeout = 200 * time.Millisecond

// countFollowers counts the live members for the leader's response to the mntr command. A member
// that does not report in time counts as live if it has recently sent Raft traffic.
func (b *backend) countFollowers(f *zookeeper.Figures) {
	ctx, cancel := context.WithTimeout(context.Background(), followerPollTimeout)
	defer cancel()
	voters := b.raft.Status().Members
	for _, m := range b.raft.MemberLevels(ctx) {
		heard := time.Since(b.raft.LastHeard(m.ID)) < session.LeaseMS*time.Millisecond
		if m.ID == uint64(b.me) || m.Err != nil && !heard {
			continue
		}
		report, err := health.UnmarshalReport(m.Report)
		switch {
		case voters[m.ID] == "":
			f.Observers++
		case m.Starting() || err == nil && !report.Ready:
			f.Followers++
		default:
			f.Followers++
			f.SyncedFollowers++
		}
	}
}
