package consensus

import "time"

// campaignAfterReplay starts an election as soon as a restarted replica has replayed its log, if no
// leader is known and either the replica is the only voter or the replay took longer than two
// election timeouts. Dragonboat skips campaigns during the replay, and would otherwise wait for
// another timeout, even on a sole voter.
func (l *Log) campaignAfterReplay() {
	for began := time.Now(); l.raft.timer != nil; {
		v := l.leadership.view()
		if v.leader != 0 {
			return
		}
		if voters := l.raft.shardInfo().Replicas; len(voters) > 0 && l.Replayed() {
			if len(voters) == 1 && voters[l.cfg.ReplicaID] != "" || time.Since(began) > 2*l.pacer.electionTimeout() {
				l.raft.timer.expire()
			}
			return
		}
		if _, err := l.awaitChange(l.ctx, v, l.cfg.Tick); err != nil {
			return
		}
	}
}
