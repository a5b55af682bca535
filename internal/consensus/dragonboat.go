package consensus

import (
	"errors"
	"fmt"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// shardID is the ID of the only Raft group.
const shardID = 1

// hostConfig returns the configuration of Dragonboat's NodeHost. Opening the log with it fails
// unless the log has a record of the snapshot file newestSnapshot.
func (c Config) hostConfig(t *transport.Transport, l *Log, newestSnapshot string) config.NodeHostConfig {
	host := c.storeConfig(disk.LogDBFactory(newestSnapshot, &l.durable), l.snapshots.fail)
	host.RaftEventListener, host.SystemEventListener = raftEvents{l}, systemEvents{l}
	host.EnableMetrics = true
	host.MaxSendQueueSize, host.MaxReceiveQueueSize = QueueBytesDefault, QueueBytesDefault
	host.Expert.TransportFactory = t
	l.files = host.Expert.FS.(*disk.RaftFS)
	return host
}

// storeConfig is the part of Dragonboat's configuration that concerns its files. The data directory
// records DeploymentID, the address, the log store, Engine.ExecShards and LogDB.Shards, so they can
// never change. snapshotFailed may be nil.
func (c Config) storeConfig(store config.LogDBFactory, snapshotFailed func(error)) config.NodeHostConfig {
	return config.NodeHostConfig{
		DeploymentID:   c.deploymentID(),
		NodeHostDir:    c.raftDir(),
		RTTMillisecond: uint64(c.Tick.Milliseconds()),
		RaftAddress:    c.RaftAddr,
		Expert: config.ExpertConfig{
			LogDBFactory: store,
			LogDB:        disk.LogDBConfig(),
			FS:           disk.NewRaftFS(c.fileSystem, c.Log, snapshotFailed),
			Engine:       config.EngineConfig{ExecShards: 4, CommitShards: 4, ApplyShards: 1, SnapshotShards: 4, CloseShards: 4},
		},
	}
}

// replicaConfig is Dragonboat's configuration for the Raft group. PreVote must be the same on all
// members.
func (c Config) replicaConfig() config.Config {
	return config.Config{
		ReplicaID:               c.ReplicaID,
		ShardID:                 shardID,
		CheckQuorum:             true,
		PreVote:                 true,
		ElectionRTT:             uint64(c.ElectionTimeout / c.Tick),
		HeartbeatRTT:            heartbeatTicks,
		SnapshotEntries:         0, // see snapshotWriter
		CompactionOverhead:      compactionOverhead,
		OrderedConfigChange:     true,
		MaxInMemLogSize:         c.QueueBytes,
		SnapshotCompressionType: config.Snappy,
		EntryCompressionType:    config.NoCompression,
		WaitReady:               true,
	}
}

// startHost opens the log, converting Dragonboat's panics on unreadable files to errors.
func startHost(c Config, hc config.NodeHostConfig) (host *dragonboat.NodeHost, err error) {
	defer recoverStart(c, &err)
	if err := disk.PrepareLog(c.raftDir(), c.fileSystem); err != nil {
		return nil, unreadableLog(c, err)
	}
	host, err = dragonboat.NewNodeHost(hc)
	if err == nil && host == nil {
		err = errHostPanicked
	}
	if err != nil {
		return nil, unreadableLog(c, err)
	}
	return host, nil
}

// errHostPanicked reports a panic in a Dragonboat logger. NewNodeHost recovers and returns neither
// a host nor an error. The panic message has been logged.
var errHostPanicked = errors.New("opening the log failed; see the previous log line for the cause")

// startReplica starts the Raft group. first lists the members when bootstrapping. For a replica
// added later, join is set on its first start and joined on every start.
func startReplica(c Config, host *dragonboat.NodeHost, first map[uint64]string, join, joined bool, l *Log) (err error) {
	config := c.replicaConfig()
	// A joined replica starts as a non-voter and replays its promotion. As a voter it would reject
	// the earlier entries.
	config.IsNonVoting = joined
	if err := host.StartConcurrentReplica(first, join, l.newReplica, config); err != nil {
		return unreadableLog(c, err)
	}
	l.raft.running.Store(true)
	l.raft.timer, err = newElectionTimer(host)
	return err
}

func recoverStart(c Config, err *error) {
	if p := recover(); p != nil {
		*err = unreadableLog(c, fmt.Errorf("%v", p))
	}
}
