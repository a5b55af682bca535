package consensus

import "github.com/lni/dragonboat/v4/raftpb"

// encodingBytes is the size of the header that Dragonboat puts before an uncompressed entry.
const encodingBytes = 1

// mayForward reports whether a queued proposal may still be forwarded to the leader; it implements
// [transport.Config].MayForward. The proposal is dropped if its Submit has returned or its command
// has been revised. Packs and other replicas' entries, which Raft tries to forward when this
// replica stops leading, are always dropped, because only the originating replica knows whether
// they are still wanted.
func (s *submitter) mayForward(to uint64, e *raftpb.Entry) bool {
	if to != s.leadership.view().leader {
		return false
	}
	if e.Type != raftpb.EncodedEntry { // always forward a membership change
		return true
	}
	from, cmd, ok := splitEntry(e.Cmd[encodingBytes:])
	return ok && from.replica == s.cfg.ReplicaID && s.submissions.awaited(from.seq) && s.revise(from.seq, cmd) == nil
}

// revise calls [Config].Revise, if it is set.
func (s *submitter) revise(seq uint64, cmd []byte) []byte {
	if s.cfg.Revise == nil {
		return nil
	}
	return s.cfg.Revise(cmd, s.submissions.isResent(seq))
}

// discardForwarded drops the entries that are still in transit to a leader whenever this replica
// loses that leader. The kernel would otherwise deliver them when a partition heals.
func (l *Log) discardForwarded() {
	for v := l.leadership.view(); ; {
		select {
		case <-v.changed:
		case <-l.closing:
			return
		}
		next := l.leadership.view()
		if v.leader != 0 && v.leader != l.cfg.ReplicaID {
			l.submitter.entries.Discard(v.leader)
		}
		v = next
	}
}
