package consensus

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/client"
	"github.com/rs/zerolog"
)

// raftHost guards Dragonboat's NodeHost, which must not be called after it is closed. Before open
// and after close, every method does nothing, and fails with ErrClosed if it can.
type raftHost struct {
	// Immutable once the replica runs.
	log     zerolog.Logger
	session *client.Session
	timer   *electionTimer

	running atomic.Bool // the replica has started

	gate sync.RWMutex // held in shared mode during calls
	host *dragonboat.NodeHost
}

func (r *raftHost) open(host *dragonboat.NodeHost, log zerolog.Logger) {
	r.gate.Lock()
	defer r.gate.Unlock()
	r.host, r.session, r.log = host, host.GetNoOPSession(shardID), log
}

// close closes Dragonboat. A panic while closing is only logged, because the replica is stopping
// anyway.
func (r *raftHost) close() {
	r.gate.Lock()
	host := r.host
	r.host = nil
	r.gate.Unlock()
	defer func() {
		if p := recover(); p != nil {
			r.log.Warn().Interface("panic", p).Msg("the log was not closed cleanly")
		}
	}()
	host.Close()
}

// use calls f if the host is open. If a close is pending, use skips f instead of waiting. Waiting
// could deadlock, because close waits for calls in progress, and one of them may need a lock that
// use's caller holds.
func (r *raftHost) use(f func(*dragonboat.NodeHost)) {
	if !r.gate.TryRLock() {
		return
	}
	defer r.gate.RUnlock()
	if r.host != nil {
		f(r.host)
	}
}

// shardInfo returns the membership in the applied part of the log. Its map must not be modified.
func (r *raftHost) shardInfo() (shard dragonboat.ShardInfo) {
	r.use(func(host *dragonboat.NodeHost) {
		info := host.GetNodeHostInfo(dragonboat.NodeHostInfoOption{SkipLogInfo: true})
		if info != nil && len(info.ShardInfoList) > 0 {
			shard = info.ShardInfoList[0] // the host has only one shard
		}
	})
	return shard
}

// voters returns the voters' original Raft addresses by ID; see package addressbook. The map is
// never nil, although a replica that has just joined knows no voters.
func (r *raftHost) voters() map[uint64]string {
	voters := map[uint64]string{}
	maps.Copy(voters, r.shardInfo().Replicas)
	return voters
}

// propose proposes a copy of entry. It returns nil if Dragonboat rejects it.
func (r *raftHost) propose(entry []byte, timeout time.Duration) (request *dragonboat.RequestState) {
	r.use(func(host *dragonboat.NodeHost) { request, _ = host.Propose(r.session, entry, timeout) })
	return request
}

func (r *raftHost) readIndex(timeout time.Duration) (request *dragonboat.RequestState, err error) {
	err = ErrClosed
	r.use(func(host *dragonboat.NodeHost) { request, err = host.ReadIndex(shardID, timeout) })
	return request, err
}

func (r *raftHost) snapshot(option dragonboat.SnapshotOption) (request *dragonboat.RequestState, err error) {
	err = ErrClosed
	r.use(func(host *dragonboat.NodeHost) { request, err = host.RequestSnapshot(shardID, option, snapshotTimeout) })
	return request, err
}

// transfer requests a leadership transfer without waiting for it.
func (r *raftHost) transfer(to uint64) {
	r.use(func(host *dragonboat.NodeHost) {
		if err := host.RequestLeaderTransfer(shardID, to); err != nil {
			r.log.Debug().Err(err).Uint64("to", to).Msg("leadership transfer rejected; retrying")
		}
	})
}

// logSatisfies reports whether the stored log is readable and passes check.
func (r *raftHost) logSatisfies(check func(dragonboat.ReadonlyLogReader) bool) (ok bool) {
	r.use(func(host *dragonboat.NodeHost) {
		reader, err := host.GetLogReader(shardID)
		ok = err == nil && check(reader)
	})
	return ok
}
