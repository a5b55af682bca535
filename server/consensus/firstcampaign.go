package consensus

import "time"

// campaignAfterReplay saves a restarted replica from waiting for another election timeout.
// Dragonboat skips every campaign until the log is replayed, and makes a sole voter wait although
// it has no leader to hear from.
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
