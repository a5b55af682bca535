package consensus

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/lni/dragonboat/v4/raftpb"
	"github.com/lni/dragonboat/v4/tools"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/consensus/loglines"
)

// importName is the temporary subdirectory used to create a log from a state.
const importName = "import"

// Beginning is the initial state of a new cluster's log.
type Beginning struct {
	// Index and Term are the state's log position. Different states need different indexes, so that
	// members detect mismatched backups. Both must exceed the old cluster's, so that a server with
	// the old log cannot be elected.
	Index, Term uint64
	// Write writes the state as [Machine].Recover reads it.
	Write func(io.Writer) error
	// removed holds the IDs of the other servers of a [Survivor]'s old cluster, which can never be
	// members.
	removed map[uint64]bool
}

// Restore creates the data directory for an initial member of a new cluster with the given state,
// ready for [Open]. The directory must be new or empty. Restore uses only DataDir, ReplicaID,
// RaftAddr, Members, Unlisted, OutdatedMembers, Cluster, Release and Level.
func Restore(cfg Config, b Beginning) error {
	cfg.InsecureRaft, cfg.Join = true, false // Restore opens no port, so it needs no TLS
	cfg, err := cfg.complete()
	if err != nil {
		return err
	}
	dir, err := openDataDir(cfg.DataDir, cfg.fileSystem)
	if err != nil {
		return err
	}
	defer dir.close()
	id, err := dir.readIdentity()
	if err != nil {
		return err
	}
	if id != nil {
		return &Refusal{Reason: ReasonInUse, Detail: fmt.Sprintf("data directory %s already contains data for server %d; choose a new or empty one", dir.path, id.Replica)}
	}
	dir.release = cfg.Release
	if err := errors.Join(dir.mark(cfg.Level()), dir.beginFirstStart()); err != nil {
		return err
	}
	if err := cfg.beginLog(dir, b); err != nil {
		return err
	}
	if _, err := dir.nextBoot(true); err != nil {
		return err
	}
	// Leave the marker of the first start in place, because the members have yet to verify that
	// they were restored from the same state.
	return dir.recordBeginning(cfg, b)
}

// compareRestored waits until all initial members confirm the same member list and initial state.
func (l *Log) compareRestored(id *identity) error {
	starting, err := l.dir.has(startingName)
	if err != nil || !starting || id.Beginning == 0 {
		return err
	}
	l.started.Store(false)
	if err := l.firstStart.foundCluster(id, true); err != nil {
		return err
	}
	l.started.Store(true)
	return l.dir.endFirstStart()
}

// restoredAloneRefusal returns the error for a server that was restored from a backup while its
// peers were not.
func restoredAloneRefusal(self, id uint64, addr string) error {
	return &Refusal{Reason: ReasonAmnesia, Detail: fmt.Sprintf("server %d was restored from a backup, but server %d at %s belongs to a cluster in which "+
		"it has run before. To restore the cluster, stop all servers and restore each one. To repair only this server, %s", self, id, addr, restoreOrReplace(self, 0))}
}

func otherBackupRefusal(id uint64, addr string) error {
	return &Refusal{Reason: ReasonRestored, Detail: fmt.Sprintf("server %d at %s was not restored from the same backup as this one: "+
		"restore one backup for all servers of the new cluster, into new data directories, before any of them starts", id, addr)}
}

// beginLog creates a log with an initial state in Dragonboat's empty directory.
func (c Config) beginLog(dir *dataDir, b Beginning) (err error) {
	defer recoverStart(c, &err)
	if _, err := ownHostname(); err != nil {
		return err
	}
	snapshot := dir.file(importName)
	defer func() { err = errors.Join(err, os.RemoveAll(snapshot)) }()
	if err := os.RemoveAll(snapshot); err != nil {
		return err
	}
	record := raftpb.Snapshot{
		Index: b.Index, Term: b.Term, ShardID: shardID, Type: raftpb.ConcurrentStateMachine, Membership: raftpb.Membership{Removed: b.removed},
	}
	if err := disk.WriteSnapshot(snapshot, record, b.Write); err != nil {
		return fmt.Errorf("the log in %s could not be written: %w", c.raftDir(), err)
	}
	defer loglines.Attach(c.Log)()
	return tools.ImportSnapshot(c.storeConfig(disk.LogDBFactory("", new(disk.DurableIndex)), nil), snapshot, c.Members, c.ReplicaID)
}
