package disk

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/plugin/tan"
	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"
)

// LogDBFactory returns the factory for a replica's log store: tan, wrapped in the layers that the
// package comment lists, some of which update index. The factory reports tan's name, because the
// data directory records it.
//
// newestSnapshot is the path from [Survey] if that snapshot is complete and verified, and otherwise
// empty. Opening the store fails if the log has no record of that snapshot.
func LogDBFactory(newestSnapshot string, index *DurableIndex) config.LogDBFactory {
	return logDBFactory{tan.Factory, newestSnapshot, index}
}

// LogDBConfig is the configuration of the log store.
func LogDBConfig() config.LogDBConfig {
	c := config.GetTinyMemLogDBConfig()
	c.KVWriteBufferSize = logBufferBytes
	return c
}

type logDBFactory struct {
	config.LogDBFactory
	newestSnapshot string
	index          *DurableIndex
}

// Create implements LogDBFactory.
func (f logDBFactory) Create(host config.NodeHostConfig, busy config.LogDBCallback, dirs, walDirs []string) (raftio.ILogDB, error) {
	db, err := f.LogDBFactory.Create(host, busy, dirs, walDirs)
	if err != nil {
		return nil, err
	}
	home := dirs[0]
	if err := checkKnowsSnapshot(db, f.newestSnapshot, home); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	f.index.db = newCommitSkippingLogDB(staleTailLogDB{boundedReadLogDB{readErrorLogDB{db, home, f.index.readFailed}}}, home)
	f.index.background = newBackgroundLogDB(durableIndexLogDB{f.index.db, f.index})
	return &backlogLogDB{ILogDB: &membershipLogDB{backgroundLogDB: f.index.background, durable: f.index}, durable: f.index}, nil
}

// checkKnowsSnapshot returns an error if the log has no record of the snapshot file newest, or if
// the snapshot that it does record is corrupt. [Survey] returns only snapshots that were once
// recorded, so a missing record means that the end of the log is lost, and Dragonboat would delete
// the snapshot. home is the log store's directory.
func checkKnowsSnapshot(db raftio.ILogDB, newest, home string) error {
	replicas, err := db.ListNodeInfo()
	if err != nil {
		return err
	}
	for _, r := range replicas {
		known, err := db.GetSnapshot(r.ShardID, r.ReplicaID)
		if err != nil {
			return err
		}
		if err := checkRecordedSnapshot(known, newest, home); err != nil {
			return err
		}
	}
	return nil
}

// checkRecordedSnapshot implements [checkKnowsSnapshot] for known, the log's newest snapshot.
func checkRecordedSnapshot(known raftpb.Snapshot, newest, home string) error {
	name := fmt.Sprintf("snapshot-%016X%s", known.Index, snapshotSuffix)
	if newest != "" && name < filepath.Base(newest) {
		return fmt.Errorf("a log file is damaged: the log has no record of snapshot %s", movedSnapshot(newest, home))
	}
	if known.Index == 0 || known.Filepath == "" || name == filepath.Base(newest) {
		// The log records no snapshot file, or it records newest, which the caller has already
		// verified.
		return nil
	}
	return CheckSnapshot(movedSnapshot(known.Filepath, home))
}
