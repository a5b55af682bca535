package consensus

import (
	"time"

	"github.com/lni/dragonboat/v4/raftio"
)

// raftEvents receives leader changes, in order, from one Dragonboat goroutine.
type raftEvents struct{ log *Log }

func (e raftEvents) LeaderUpdated(info raftio.LeaderInfo) {
	if e.log.pacer.leaderChanged(time.Now(), info.LeaderID, info.Term) {
		e.log.stats.elections.Inc()
	}
	e.log.leadership.set(info.LeaderID, info.Term)
	e.log.cfg.LeaderChanged(info.LeaderID, info.Term)
}

// systemEvents receives events about snapshots and the membership. Dragonboat's workers wait for
// each call.
type systemEvents struct{ log *Log }

func (e systemEvents) SnapshotRecovered(info raftio.SnapshotInfo) {
	if info.Index == 0 {
		return // the replica started without a snapshot
	}
	e.log.stats.snapshotsRecovered.Inc()
	e.log.snapshots.recover(info.Index, e.log.cfg.snapshotBytes(), e.log.cfg.StateBytes())
	e.log.raiseApplied(info.Index)
	e.log.cfg.Log.Info().Uint64("index", info.Index).Msg("state recovered from a snapshot")
}

func (e systemEvents) SnapshotReceived(info raftio.SnapshotInfo) {
	e.log.cfg.Log.Info().Uint64("from", info.From).Msg("snapshot received: the leader has compacted the entries that this replica needs")
}

func (e systemEvents) SendSnapshotStarted(info raftio.SnapshotInfo) {
	e.log.cfg.Log.Info().Uint64("to", info.ReplicaID).Msg("sending a snapshot: the entries that the peer needs have been compacted")
}

// NodeDeleted is called when this replica applies its own removal.
func (e systemEvents) NodeDeleted(raftio.NodeInfo) {
	e.log.roster.noteEnd(removedRefusal(e.log.cfg.ReplicaID))
}

func (e systemEvents) MembershipChanged(raftio.NodeInfo) {
	e.log.roster.noteChange()
	e.log.succession.noteVoters(len(e.log.raft.shardInfo().Replicas))
}
