package consensus

import (
	"errors"
	"syscall"
	"time"
)

// LastHeard returns when this replica last received a Raft message from another. A leader hears
// from every live member at each heartbeat.
func (l *Log) LastHeard(replica uint64) time.Time { return l.transport.LastHeard(replica) }

// MajorityStopped reports whether so many voters refuse connections that the rest are no quorum. A
// voter that is merely silent does not count, because it may be serving beyond a partition.
func (l *Log) MajorityStopped() bool {
	voters, stopped := l.raft.voters(), 0
	for _, name := range voters {
		if errors.Is(l.transport.Failure(name), syscall.ECONNREFUSED) {
			stopped++
		}
	}
	return stopped > 0 && len(voters)-stopped <= len(voters)/2
}
