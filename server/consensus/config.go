package consensus

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/tlsfiles"
	"github.com/coxswain-io/coxswain/server/consensus/disk"
	"github.com/coxswain-io/coxswain/server/consensus/peerquery"
	"github.com/coxswain-io/coxswain/server/consensus/raftaddr"
	"github.com/coxswain-io/coxswain/server/problem"
)

// TLSFiles are PEM files for the raft port: CA signs the members' certificates, Cert is this server's, with the host of RaftAddr among its
// SANs, and Key its private key. Every server with a certificate of this CA can take part in the cluster, so use a CA that does not sign
// clients' certificates.
type TLSFiles = tlsfiles.Files

// Config of a replica's log.
type Config struct {
	// DataDir holds everything that the replica must not forget. Made with mode 0700 if absent.
	DataDir string
	// ReplicaID is the replica's number, from 1. It belongs to the data directory for good and must never be used again
	// for another one.
	ReplicaID uint64
	// RaftAddr is host:port by which the other members reach this one. After a first start it changes only with
	// [Log.UpdateMember] or [MoveServers].
	RaftAddr string
	// ListenAddr is host:port where this replica listens, also on every interface (default RaftAddr).
	ListenAddr string
	// Members are the raft addresses of the first members by replica id, the same on each, this one among them. Used at
	// the first start only. Empty: this replica is a cluster of one.
	Members map[uint64]string
	// Join is for a replica that will be added to a running cluster. Its first start waits for [Log.AddMember] on a member, and Members is not
	// used.
	Join bool
	// Cluster is the name of the cluster, up to 255 bytes (default "coxswain"). Members of another name are refused.
	Cluster string
	// TLS secures the raft port. Without it, only loopback addresses are allowed, unless InsecureRaft is set.
	TLS TLSFiles
	// Plaintext goes without TLS where the other member has none, and accepts connections without. So the members of a running cluster can
	// change to TLS one by one.
	Plaintext bool
	// InsecureRaft allows connections from other machines without TLS. Anyone who can reach the raft port can then change everything.
	InsecureRaft bool
	// Tick is the unit of Raft's timeouts, whole milliseconds (default 20 ms): the heartbeat is 2, an election 10 to 20.
	// It must be the same on all members.
	Tick time.Duration
	// ElectionTimeout is the minimum election timeout (default and at least: 10 ticks). The timeout
	// in force grows with the measured round-trip and sync times. Members may differ.
	ElectionTimeout time.Duration
	// SnapshotEntries is the number of log entries between snapshots (default 20,000, and more if the state is large). There is a
	// snapshot at the latest when the log since the last one has 64 MiB, or as much as that if it is larger.
	SnapshotEntries uint64
	// DiskLow reports whether the disk of DataDir is nearly full. Then a snapshot is written whenever that frees disk space (default: never).
	DiskLow func() bool
	// MemoryTight reports whether memory is short enough that a snapshot should be complete soon: until then it holds all nodes that were
	// deleted or replaced since it was begun (default: never).
	MemoryTight func() bool
	// StateBytes estimates the size of the state, and so of the next snapshot (default: 0). Called by any goroutine, but not during calls of
	// the machine.
	StateBytes func() uint64
	// NewestLevel is the newest feature level that the machine knows (default 1), and Level returns the one of its state (default: 1). Level
	// is called for each message, and must not wait for a call of the machine.
	NewestLevel uint64
	Level       func() uint64
	// Observes reports whether the state of the machine has a replica as an observer, which gets no vote (default: there are none). SetObserves
	// brings that into the state, and returns when it is there. An observer may be no member, or no longer.
	Observes    func(replica uint64) bool
	SetObserves func(ctx context.Context, replica uint64, observes bool) error
	// PackLevel is the feature level from which on the entries of several replicas are packed into one. 0: never.
	PackLevel uint64
	// LeaderRank returns this replica's position among the preferred leaders, from 1, or 0 (the
	// default), and whether it is fit to take over. It must not block.
	LeaderRank func() (rank uint, fit bool)
	// Release is the name of this program's release, by which others can name it. May be empty.
	Release string
	// Report returns what this server says about its health, for the result of [Log.MemberLevels] on another one (default: nothing). Called by
	// any goroutine, also before Open returns.
	Report func() []byte
	// Dial opens connections to other members' raft ports; TLS comes on top of it (default: plain TCP with keep-alive).
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Log receives log lines, also Dragonboat's. Dragonboat has one logger per process: with several logs open, its
	// lines go to the one opened last.
	Log zerolog.Logger
	// Problems gets what is wrong with this replica and the members (default: a list of its own).
	Problems *problem.List
	// LeaderChanged is called when this replica learns of another leader; 0 means that there is none. Called in order by one goroutine; must not
	// block. May be nil.
	LeaderChanged func(leader, term uint64)
	// Fatal is called when the process must stop because the state can no longer be trusted, or because this replica was
	// removed from the cluster. It must not return.
	// Default: log and exit with status 1. Dragonboat itself panics when its files fail.
	Fatal func(error)
	// Interrupt, when closed, makes Open give up waiting for other members or for being added. May be nil.
	Interrupt <-chan struct{}
	// Waiting is called every few seconds while Open waits for other members or for being added, with what it waits for. By then the data
	// directory is locked. It is not called after Open has returned. May be nil.
	Waiting func(what string)

	fileSystem disk.FileSystem // which holds DataDir; tests replace it
}

// complete checks the configuration and fills in defaults.
func (c Config) complete() (Config, error) {
	refuse := func(format string, args ...any) (Config, error) {
		return c, &Refusal{Reason: ReasonConfig, Detail: fmt.Sprintf(format, args...)}
	}
	if c.Cluster == "" {
		c.Cluster = "coxswain"
	}
	if c.Tick == 0 {
		c.Tick = tickDefault
	}
	c.Release = peerquery.ReleaseName(c.Release)
	if c.Level == nil {
		c.Level = func() uint64 { return 1 }
	}
	if c.LeaderRank == nil {
		c.LeaderRank = func() (uint, bool) { return 0, false }
	}
	if c.Observes == nil {
		c.Observes = func(uint64) bool { return false }
	}
	if c.SetObserves == nil {
		c.SetObserves = func(context.Context, uint64, bool) error { return errors.ErrUnsupported }
	}
	if c.DiskLow == nil {
		c.DiskLow = func() bool { return false }
	}
	if c.MemoryTight == nil {
		c.MemoryTight = func() bool { return false }
	}
	if c.StateBytes == nil {
		c.StateBytes = func() uint64 { return 0 }
	}
	if c.Report == nil {
		c.Report = func() []byte { return nil }
	}
	if c.Waiting == nil {
		c.Waiting = func(string) {}
	}
	if c.LeaderChanged == nil {
		c.LeaderChanged = func(uint64, uint64) {}
	}
	if c.Problems == nil {
		c.Problems = problem.New(c.Log)
	}
	if c.fileSystem == nil {
		c.fileSystem = disk.NewOSFS()
	}
	if c.Fatal == nil {
		log := c.Log
		c.Fatal = func(err error) {
			log.Error().Err(err).Msg("cannot go on")
			os.Exit(1)
		}
	}
	if c.DataDir == "" {
		return refuse("no data directory specified")
	}
	if c.ReplicaID == 0 {
		return refuse("invalid replica id 0: server IDs start at 1")
	}
	if len(c.Cluster) > peerquery.ClusterNameMax {
		return refuse("the cluster's name has %d bytes, the limit is %d", len(c.Cluster), peerquery.ClusterNameMax)
	}
	if c.Tick < time.Millisecond || c.Tick%time.Millisecond != 0 {
		return refuse("tick %v: want whole milliseconds, at least one", c.Tick)
	}
	if least := electionTicks * c.Tick; c.ElectionTimeout == 0 {
		c.ElectionTimeout = least
	} else if c.ElectionTimeout < least || c.ElectionTimeout > max(least, electionTimeoutMax) {
		return refuse("invalid election timeout %v: must be between %v and %v", c.ElectionTimeout, least, electionTimeoutMax)
	}
	if !raftaddr.Valid(c.RaftAddr) {
		return refuse("invalid raft address %q: want a host:port that peers can reach, with a fixed port", c.RaftAddr)
	}
	if c.ListenAddr == "" {
		c.ListenAddr = c.RaftAddr
	} else if !raftaddr.CanListen(c.ListenAddr) {
		return refuse("raft address %q to listen on: want host:port, with a fixed port", c.ListenAddr)
	}
	if c.Join {
		c.Members = nil
	} else if len(c.Members) == 0 {
		c.Members = map[uint64]string{c.ReplicaID: c.RaftAddr}
	}
	c.Members = maps.Clone(c.Members)
	seen := make(map[string]uint64, len(c.Members))
	for _, id := range slices.Sorted(maps.Keys(c.Members)) {
		addr := c.Members[id]
		if id == 0 || !raftaddr.Valid(addr) {
			return refuse("member %d=%q: want an id from 1 and host:port", id, addr)
		}
		if other, ok := seen[raftaddr.Canonical(addr)]; ok {
			return refuse("members %d and %d have the same raft address %s", other, id, addr)
		}
		seen[raftaddr.Canonical(addr)] = id
	}
	if addr, ok := c.Members[c.ReplicaID]; !c.Join && !ok {
		return refuse("server %d is not among the members: give every server the same list, with its own id in it", c.ReplicaID)
	} else if !c.Join && raftaddr.Same(context.Background(), addr, c.RaftAddr) {
		c.Members[c.ReplicaID] = c.RaftAddr
	} else if !c.Join && !c.hasIdentity() { // otherwise the list is not used, and the server may have moved
		return refuse("the members give server %d the raft address %s, but its own raft address is %s: make them equal", c.ReplicaID, addr, c.RaftAddr)
	}
	return c, c.checkExposure()
}

// hasIdentity reports whether a first start has been made on the data directory.
func (c Config) hasIdentity() bool {
	_, err := os.Lstat(filepath.Join(c.DataDir, identityName))
	return err == nil
}

// checkExposure refuses plaintext beyond this machine.
func (c Config) checkExposure() error {
	if c.TLS != (TLSFiles{}) {
		if c.TLS.CA == "" || c.TLS.Cert == "" || c.TLS.Key == "" {
			return &Refusal{Reason: ReasonTLS, Detail: "Raft TLS needs all three files: CA, certificate and key"}
		}
		return nil
	}
	if c.Plaintext {
		return &Refusal{Reason: ReasonTLS, Detail: "--raft-allow-plaintext requires TLS; set --raft-cert, --raft-key and --raft-ca"}
	}
	if c.InsecureRaft {
		return nil
	}
	for _, addr := range []string{c.ListenAddr, c.RaftAddr} {
		if !raftaddr.Loopback(addr) {
			return &Refusal{Reason: ReasonInsecure, Detail: fmt.Sprintf("raft address %s is reachable from other machines, and without TLS anyone who connects can modify all"+
				" data; set --raft-cert, --raft-key and --raft-ca (or --insecure-raft on a fully trusted network)", addr)}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(c.Members)) {
		if !raftaddr.Loopback(c.Members[id]) {
			return &Refusal{Reason: ReasonInsecure, Detail: fmt.Sprintf("member %d at %s is on another machine, and Raft traffic without TLS can be read and forged; set "+
				"--raft-cert, --raft-key and --raft-ca (or --insecure-raft on a fully trusted network)", id, c.Members[id])}
		}
	}
	return nil
}

// openToAll returns why everybody who reaches the raft port can change all data, and what ends that. It is empty if nobody can, or only
// from this machine.
func (c Config) openToAll() string {
	ends := "leave out --raft-allow-plaintext when all servers have TLS"
	if c.TLS == (TLSFiles{}) {
		ends = "give TLS files (--raft-cert, --raft-key, --raft-ca), at first with --raft-allow-plaintext, to one server after the other"
	}
	if raftaddr.Loopback(c.ListenAddr) || c.TLS != (TLSFiles{}) && !c.Plaintext {
		return ""
	}
	return fmt.Sprintf("everybody who reaches %s, the raft port, can change all data: %s", c.ListenAddr, ends)
}

// newestLevel is the newest feature level that this release knows.
func (c Config) newestLevel() uint64 { return max(c.NewestLevel, 1) }

// deploymentID is the number by which Dragonboat distinguishes clusters.
func (c Config) deploymentID() uint64 {
	sum := sha256.Sum256([]byte(c.Cluster))
	return binary.BigEndian.Uint64(sum[:8]) | 1 // 0 would mean "any"
}

// raftDir is Dragonboat's own directory.
func (c Config) raftDir() string { return filepath.Join(c.DataDir, "raft") }
