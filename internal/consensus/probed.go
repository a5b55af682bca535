package consensus

import "time"

// Probed is like [Log.MemberLevels], but sends no queries. It returns the latest response of each
// peer that has answered a probe sent after since.
func (l *Log) Probed(since time.Time) map[uint64]MemberLevel {
	l.peers.mu.Lock()
	defer l.peers.mu.Unlock()
	all := map[uint64]MemberLevel{}
	for id, peer := range l.peers.byID {
		if a := peer.last.Answer; peer.last.Sent.After(since) {
			all[id] = MemberLevel{ID: id, Release: a.Info.Release, Newest: a.Info.NewestLevel, Report: a.Info.Report}
		}
	}
	return all
}
