package server

import (
	"io"
	"sync"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/backup"
)

// Restore creates a data directory for a new cluster from a backup, and returns the backup's
// header. All initial members must be restored from the same backup with the same Members before
// any of them starts. They need not be the old cluster's members.
//
// Restore uses DataDir, ID, RaftAddr or AdvertiseRaftAddr, Members and Log; start the server with
// the same values.
//
// Sessions and ephemeral nodes are dropped, and leased etcd keys get new leases. Zxids continue
// above those of every earlier cluster with this data; see [state.State.Refound].
//
// Versions and sequence counters are unchanged, except for the counters of queues. To avoid reusing
// values that lost writes may have issued, call [state.State.SkipCounters] and then [RestoreState].
func Restore(config Config, from io.Reader) (backup.Header, error) {
	header, st, err := backup.ReadState(from)
	if err != nil {
		return header, err
	}
	return header, RestoreState(config, st)
}

// RestoreState is like [Restore] for a state from [backup.ReadState], which it modifies.
func RestoreState(config Config, st *state.State) error {
	if err := config.validate(); err != nil {
		return err
	}
	beginning, err := refound(st)
	if err != nil {
		return err
	}
	return consensus.Restore(consensus.Config{
		DataDir: config.DataDir, ReplicaID: config.ID, RaftAddr: config.AdvertiseRaftAddr, Members: config.Members, Unlisted: config.unlisted,
		OutdatedMembers: config.OutdatedMembers, Log: *config.Log,
		Level: func() uint64 { return uint64(st.Level()) }, Release: config.release(),
	}, beginning)
}

// refound converts st to a new cluster's initial state, and returns where the new Raft log begins.
// The first index is derived from the zxid, so that it lies beyond the end of the old log. It also
// depends on the state's digest, so that servers restored from different states detect the
// mismatch.
func refound(st *state.State) (consensus.Beginning, error) {
	st.SkipItemIDs()
	if err := st.Refound(); err != nil {
		return consensus.Beginning{}, err
	}
	const (
		indexSpread = 1 << 16 // small, so that a later backup has a higher index
		termShift   = 8       // elections are far rarer than transactions
	)
	first := uint64(st.Zxid()) + state.ZxidGap
	return consensus.Beginning{
		Index: first + st.Digest()%indexSpread, Term: first >> termShift,
		Write: func(w io.Writer) error {
			snapshot := st.Snapshot()
			defer snapshot.Close()
			return snapshot.WriteTo(w, new(sync.Mutex), nil)
		},
	}, nil
}
