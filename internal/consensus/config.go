package consensus

import (
	"cmp"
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

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
	"github.com/coxswain-io/coxswain/internal/service/problem"
)

// TLSFiles names the PEM files for the Raft port. Cert must list the host of RaftAddr in its SANs.
// Any certificate signed by CA grants access as a peer, so CA should not sign client certificates.
type TLSFiles = tlsfiles.Files

// Config configures a [Log].
type Config struct {
	// DataDir holds the durable state. It is created with mode 0700 if needed.
	DataDir string
	// ReplicaID is a positive ID. It is fixed for a data directory and must never be reused.
	ReplicaID uint64
	// RaftAddr is the host:port that peers dial. After the first start, changing it requires
	// [Log.UpdateMember] or [MoveServers].
	RaftAddr string
	// ListenAddr is the host:port to listen on, which may be a wildcard (default RaftAddr).
	ListenAddr string
	// Members maps the initial members' IDs, including this replica's, to Raft addresses (default:
	// this replica alone). It must be identical on all of them, and is used only on first start.
	Members map[uint64]string
	// Unlisted reports that no member list was configured, so a single-server cluster may be
	// unintended.
	Unlisted bool
	// OutdatedMembers is used only by [Restore]. It is the member list from before the restore. If
	// the restored replica is later started with that list, Open does not refuse it.
	OutdatedMembers map[uint64]string
	// Join makes the first start ignore Members and wait for [Log.AddMember] on an existing member.
	Join bool
	// Cluster is the cluster name, up to 255 bytes (default "coxswain"). All members must agree.
	Cluster string
	// TLS secures the raft port. Without it, only loopback addresses are allowed, unless
	// InsecureRaft is set.
	TLS TLSFiles
	// Plaintext also allows connections to and from peers without TLS, for a rolling migration.
	Plaintext bool
	// InsecureRaft allows connections from other machines without TLS. Anyone who can reach the
	// raft port can then change everything.
	InsecureRaft bool
	// Tick is the unit of Raft timeouts, in whole milliseconds (default 20 ms). The heartbeat
	// interval is 2 ticks and the election timeout 10 to 20. All members must agree.
	Tick time.Duration
	// ElectionTimeout is the minimum election timeout. The default, 10 ticks, is also the lowest
	// allowed value. The actual timeout grows with the measured round-trip and fsync times. Members
	// may use different values.
	ElectionTimeout time.Duration
	// SnapshotEntries is the number of entries between snapshots (default 20,000, or more for a
	// large state). A snapshot is also due when the log has grown by 64 MiB or by the previous
	// snapshot's size, whichever is larger, or when its replay would take long.
	SnapshotEntries uint64
	// QueueBytes bounds the entries that are held in memory until they are applied (default 256
	// MiB). It must exceed the largest command.
	QueueBytes uint64
	// DiskLow reports whether the disk of DataDir is nearly full. Then a snapshot is written
	// whenever that frees disk space (default: never).
	DiskLow func() bool
	// MemoryTight reports whether snapshots should finish quickly to free memory (default: never).
	// A snapshot in progress retains all nodes deleted or replaced since it began.
	MemoryTight func() bool
	// StateBytes estimates the size of the state, and so of the next snapshot (default: 0). It may
	// be called from any goroutine, but is never called from within a Machine method.
	StateBytes func() uint64
	// ReplayTime is called after each Machine.Apply, by the same goroutine. It returns how long
	// applying the same entries would take during a replay (default: as long as that call took).
	ReplayTime func() time.Duration
	// NewestLevel is the highest feature level that the machine supports, and Level returns its
	// current level (both default to 1). Level is called for every message and must not block on
	// the machine.
	NewestLevel uint64
	Level       func() uint64
	// FloorLevel is the feature level to which the machine raises older data by itself, and
	// FloorRelease names the release that introduced it. Below that level, the replica does not
	// run beside an older release, and does not start if CheckHold, which is optional, fails.
	FloorLevel   uint64
	FloorRelease string
	CheckHold    func() error
	// Observes reports whether the machine marks a replica as a non-voting observer (default:
	// none). SetObserves changes the mark and waits until that is applied. The mark can precede and
	// outlast membership.
	Observes    func(replica uint64) bool
	SetObserves func(ctx context.Context, replica uint64, observes bool) error
	// PackLevel is the lowest feature level at which the leader combines entries from several
	// replicas into one log entry. Zero disables packing.
	PackLevel uint64
	// OfferLevel is the lowest feature level at which a leader lets distant followers commit early.
	// Zero disables that.
	OfferLevel uint64
	// OffersMinRTT is the minimum round-trip time at which a follower counts as distant, and so may
	// be allowed to commit early; see OfferLevel (default 5 ms).
	OffersMinRTT time.Duration
	// NeedsReplay reports whether the machine holds state that a replay of the log would rebuild
	// but a snapshot would omit (default: false). While it returns true, the time spent applying
	// entries does not make a snapshot due.
	NeedsReplay func() bool
	// BeforeCompaction is called before each snapshot. It may be nil.
	BeforeCompaction func()
	// Revise, if set, is called each time a submitted command is about to be sent. It returns a
	// replacement to send from then on, or nil to keep cmd. resend is false during the first
	// attempt and true during retries. Revise must not block or retain cmd.
	Revise func(cmd []byte, resend bool) []byte
	// NoOp is a command that has no effect, or nil. Before resending a large command, the log
	// commits NoOp. If the first copy was merely slow, it is applied before NoOp, and the resend is
	// skipped.
	NoOp []byte
	// LeaderRank returns this replica's position among the preferred leaders, starting at 1, or 0
	// if it is not preferred (the default), and whether it is fit to lead. A fit replica without a
	// rank may become the leader if it is nearer to a majority. LeaderRank must not block.
	LeaderRank func() (rank uint, fit bool)
	// Release is the version reported to peers. It may be empty.
	Release string
	// Report, if set, returns this server's health report for its peers' [Log.MemberLevels]. It may
	// be called from any goroutine, even before Open returns.
	Report func() []byte
	// Watchers is like Report, but returns this server's response to a peer's [Log.PeerWatchers].
	Watchers func() []byte
	// Dial opens the connections to peers, on which TLS is then layered (default: TCP with
	// keep-alive).
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Listen opens the Raft port. TLS is layered on its connections (default: net.Listen).
	Listen func(network, addr string) (net.Listener, error)
	// Log receives log messages. Dragonboat's logger is global, so its messages go to the most
	// recently opened log.
	Log zerolog.Logger
	// Problems collects problems with this replica and its peers (default: a private list).
	Problems *problem.List
	// LeaderChanged is called when this replica learns of another leader; 0 means that there is
	// none. Called in order by one goroutine; must not block. May be nil.
	LeaderChanged func(leader, term uint64)
	// Fatal is called when the process must stop because the state can no longer be trusted, or
	// because this replica was removed from the cluster. It must not return. Default: log and exit
	// with status 1. Dragonboat itself panics when its files fail.
	Fatal func(error)
	// Interrupt, when closed, cancels an Open that is waiting for peers or to be added. It may be
	// nil.
	Interrupt <-chan struct{}
	// Waiting, if set, is called every few seconds with what Open is waiting for. The data
	// directory is already locked. It is not called after Open returns.
	Waiting func(what string)

	fileSystem     disk.FileSystem // replaced in tests
	backgroundSync bool            // forces background syncs; for tests
}

// WithFileSystem returns c with all durable writes directed through files, which must also make
// them visible below DataDir. Simulations use it to inject delays, errors and power failures.
func (c Config) WithFileSystem(files disk.FileSystem) Config {
	c.fileSystem = files
	return c
}

// complete checks the configuration and fills in defaults.
func (c Config) complete() (Config, error) {
	refuse := func(format string, args ...any) (Config, error) {
		return c, &Refusal{Reason: ReasonConfig, Detail: fmt.Sprintf(format, args...)}
	}
	c.Cluster = cmp.Or(c.Cluster, "coxswain")
	c.Tick = cmp.Or(c.Tick, tickDefault)
	c.QueueBytes = cmp.Or(c.QueueBytes, QueueBytesDefault)
	c.Release = peerquery.ReleaseName(c.Release)
	if c.Listen == nil {
		c.Listen = net.Listen
	}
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
			log.Error().Err(err).Msg("fatal error; exiting")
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
			return refuse("member %d=%q: want a positive ID and host:port", id, addr)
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
	} else if !c.Join && !c.hasIdentity() {
		// The mismatch is an error only on the first start, because later starts ignore Members.
		return refuse("the members give server %d the raft address %s, but its own raft address is %s: make them equal", c.ReplicaID, addr, c.RaftAddr)
	}
	return c, c.checkExposure()
}

func (c Config) hasIdentity() bool {
	_, err := os.Lstat(filepath.Join(c.DataDir, identityName))
	return err == nil
}

// checkExposure rejects plaintext on non-loopback addresses.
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

// openToAll returns a warning and a remedy if other machines can modify data through the Raft port
// without authenticating, and "" otherwise.
func (c Config) openToAll() string {
	ends := "remove --raft-allow-plaintext when all servers have TLS"
	if c.TLS == (TLSFiles{}) {
		ends = "set --raft-cert, --raft-key and --raft-ca on one server at a time, initially with --raft-allow-plaintext"
	}
	if raftaddr.Loopback(c.ListenAddr) || c.TLS != (TLSFiles{}) && !c.Plaintext {
		return ""
	}
	return fmt.Sprintf("anyone who can reach %s, the raft port, can change all data: %s", c.ListenAddr, ends)
}

func (c Config) newestLevel() uint64 { return max(c.NewestLevel, 1) }

// deploymentID is the number by which Dragonboat distinguishes clusters.
func (c Config) deploymentID() uint64 {
	sum := sha256.Sum256([]byte(c.Cluster))
	// Set the low bit to avoid 0, which would mean "any deployment".
	return binary.BigEndian.Uint64(sum[:8]) | 1
}

// raftDir is Dragonboat's own directory.
func (c Config) raftDir() string { return filepath.Join(c.DataDir, "raft") }
