package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper"
	"github.com/coxswain-io/coxswain/internal/service/audit"
	"github.com/coxswain-io/coxswain/internal/service/backup/archive"
	"github.com/coxswain-io/coxswain/internal/service/login"
	"github.com/coxswain-io/coxswain/internal/service/measure"
	"github.com/coxswain-io/coxswain/internal/service/overload"
	"github.com/coxswain-io/coxswain/wire"
)

// Types of [Config]'s fields.
type (
	TLSFiles  = consensus.TLSFiles // names the PEM files of a CA, a certificate and its key
	Operation = measure.Operation  // a completed request; see [Config].Traced
	Heap      = overload.Heap      // a measurement of the memory in use; see [Config].ReadHeap
)

// Config configures a server. A zero field selects the documented default.
type Config struct {
	// DataDir is the data directory, which is created if needed (default ./coxswain-data).
	DataDir string
	// ID identifies the server in its cluster (default 1). It is fixed for a data directory.
	ID uint64
	// ClientAddr is the client listen address (default 127.0.0.1:7181). Port 0 picks a free port.
	ClientAddr string
	// ZooKeeperAddr enables the ZooKeeper protocol on this address. ClientTLS applies by default.
	ZooKeeperAddr string
	// HTTPAddr is the IP address and port of an HTTP gateway in this process, if any. The server
	// does not listen on it, but applies AllowAnonymous to it.
	HTTPAddr string
	// ChecksHealth says that the gateway at HTTPAddr runs health checks, as all or none should.
	ChecksHealth bool
	// ConsoleAddr is like HTTPAddr, for a console that demands a login or a client certificate.
	ConsoleAddr string
	// EtcdAddr opens a port for etcd clients on this address, and the serve command serves that
	// port through [Server.Etcd]. ClientTLS applies.
	EtcdAddr string
	// AdvertiseEtcdAddr is the host and port that etcd's member list gives for this server (default
	// EtcdAddr, with RaftAddr's host in place of a wildcard).
	AdvertiseEtcdAddr string
	// EtcdTxnOpsMax limits the conditions and each branch of an etcd transaction (default 128).
	EtcdTxnOpsMax int
	// ZooKeeperWords lists the enabled four-letter words, or "*" for all (default srvr, ruok, isro
	// and mntr).
	ZooKeeperWords []string
	// ZooKeeper configures sessions, TLS and authentication for ZooKeeper clients.
	ZooKeeper ZooKeeperConfig
	// RaftAddr is the listen address for other servers (default 127.0.0.1:7182).
	RaftAddr string
	// AdvertiseRaftAddr is the address that other servers dial (default RaftAddr). It is required
	// if RaftAddr is a wildcard or behind NAT. Changing it requires [Server.UpdateMember] on
	// another server, or consensus.MoveServers.
	AdvertiseRaftAddr string
	// Members maps the ids of the initial servers to their Raft addresses (default: this server
	// alone). It must be identical on all of them, and is used only on the first start.
	Members map[uint64]string
	// OutdatedMembers is used only by [Restore]. It is a second member list: the restored server
	// starts if it is configured with either this list or Members.
	//
	// Unstable: not for applications; it may change in any release.
	OutdatedMembers map[uint64]string
	// Join makes the first start wait for [Server.AddMember] instead of creating a cluster.
	Join bool
	// HoldLevel has the effect of [Server.HoldLevel] from the start. A new cluster then gets the
	// newest feature level of the previous release.
	HoldLevel bool
	// RaiseDelay is how long after the last member's upgrade the feature level rises by itself
	// (default 24 hours).
	RaiseDelay time.Duration
	// TLS secures the Raft port. It is required unless RaftAddr is loopback or InsecureRaft is set.
	TLS TLSFiles
	// RaftPlaintext also accepts peers without TLS, for a rolling migration to TLS. While
	// RaftPlaintext is set, anyone who can reach RaftAddr can change all data.
	RaftPlaintext bool
	// InsecureRaft allows a non-loopback Raft port without TLS. Anyone who can reach it can change
	// all data.
	InsecureRaft bool
	// ClientTLS secures the client ports. Cert and Key enable TLS. CA, which should differ from the
	// Raft CA, requires client certificates. Changed files apply to new connections.
	ClientTLS TLSFiles
	// ClientCertOptional accepts clients without a certificate even if ClientTLS has a CA.
	ClientCertOptional bool
	// ClientPlaintext also accepts clients without TLS, for a rolling migration.
	ClientPlaintext bool
	// SuperUserFile contains one line, NAME:PASSWORD, that grants administrator access on this
	// server. Its mode must be 0600. It may be missing, and may change at any time. A new cluster
	// with a super user requires logins, unless AllowAnonymous or TakeOver is set.
	SuperUserFile string
	// InitialAdmin makes a new cluster require logins like SuperUserFile, and creates an
	// administrator with this name, who logs in with a client certificate.
	InitialAdmin string
	// AllowAnonymous lets clients beyond loopback use a cluster that does not require logins.
	// Without it, they need a client certificate or SASL, and if the cluster has users, they must
	// be administrators. If a port would accept other clients, Start or [Server.Ready] returns
	// [ErrAnonymousNotAllowed].
	AllowAnonymous bool
	// AuditLog names a file that records each login and write, without data or secrets. It is
	// rotated at AuditLogSize bytes (default 100 MiB), and five old files are kept.
	AuditLog     string
	AuditLogSize uint64
	// AuditOptional keeps serving clients while AuditLog is not writable, which can lose records.
	AuditOptional bool
	// ConnectionsMax limits client connections (default 20,000). It is lowered to fit the open file
	// limit.
	ConnectionsMax int
	// OtherFiles reserves file descriptors for the rest of the program.
	OtherFiles int
	// ConnectionsPerAddressMax and ConnectionsPerUserMax limit the connections from one
	// non-loopback address and from one user (default unlimited).
	ConnectionsPerAddressMax, ConnectionsPerUserMax int
	// SessionsPerUserMax limits a user's sessions across the cluster (default unlimited). It is
	// checked when a session is opened on this server, so concurrent opens can exceed it.
	SessionsPerUserMax int
	// WatchesMax limits the watches of all connections (default 5 million).
	WatchesMax int
	// WatchesPerConnectionMax limits the watches of one connection (default 100,000).
	WatchesPerConnectionMax int
	// RequestsInFlightMax and BytesInFlightMax limit the pending requests of all connections
	// (default 500,000 and 1 GiB). Package overload describes how load is shed.
	RequestsInFlightMax, BytesInFlightMax int64
	// SlowLog is the threshold for logging slow requests (default 1 s). Negative disables it.
	SlowLog time.Duration
	// Traced, if set, receives each completed request that belongs to a sampled trace. It must not
	// block or call the server.
	//
	// Unstable: not for applications; it may change in any release.
	Traced func(Operation)
	// Metrics, if set, adds samples in the Prometheus text format to [Server.WriteMetrics].
	//
	// Unstable: not for applications; it may change in any release.
	Metrics func(io.Writer)
	// DiskWatermark is the free disk space, in bytes, below which the cluster rejects writes that
	// add data (default 512 MiB).
	DiskWatermark uint64
	// MemoryLimit is the process memory limit in bytes (default unlimited). When memory use reaches
	// two thirds of the limit, the cluster rejects writes that add data. The caller is responsible
	// for [runtime/debug.SetMemoryLimit].
	MemoryLimit uint64
	// HistorySize and HistoryAge limit the changes that are kept for resumed watches and for reads
	// at an earlier zxid (default 64 MiB and 10 minutes). At most an eighth of MemoryLimit is used.
	// With EtcdAddr, changes to etcd keys have no age limit unless HistoryAge is set.
	HistorySize int64
	HistoryAge  time.Duration
	// ReadHeap measures the memory in use (default [overload.ReadHeap], which covers the whole
	// process).
	//
	// Unstable: not for applications; it may change in any release.
	ReadHeap func() Heap
	// TuneGC lets the server call [runtime/debug.SetGCPercent], to keep less garbage as the tree
	// grows. Set it only if the process runs nothing else.
	TuneGC bool
	// BackupDir enables periodic backups to this directory, which a cluster's servers may share.
	BackupDir string
	// BackupEvery is the backup interval (default 1 hour), and BackupKeep the number of backups to
	// retain (default 24).
	BackupEvery time.Duration
	BackupKeep  int
	// SnapshotEntries is the number of log entries between snapshots. See [consensus.Config].
	SnapshotEntries uint64
	// Tick is the unit of Raft timeouts (default 20 ms).
	Tick time.Duration
	// ElectionTimeout is the minimum election timeout (default 10 ticks, which is also the lowest
	// value). The effective timeout grows with the measured round-trip and fsync times.
	ElectionTimeout time.Duration
	// NoOffers keeps this server, as the leader, from letting distant followers commit early.
	NoOffers bool
	// OffersMinRTT is the minimum round-trip time at which a follower counts as distant (default 5
	// ms). See NoOffers.
	OffersMinRTT time.Duration
	// PreferredLeaders lists the IDs of the servers that should lead, best first. A server uses
	// only its own position, so set the same list on all of them.
	PreferredLeaders []uint64
	// Interrupt, when closed, cancels a first start that is waiting for other members.
	//
	// Unstable: not for applications; it may change in any release.
	Interrupt <-chan struct{}
	// Waiting, if set, is called every few seconds with what a first start is waiting for. Clients
	// receive the same text.
	//
	// Unstable: not for applications; it may change in any release.
	Waiting func(what string)
	// Clock drives the lease, session timeouts and the cluster clock (default: the monotonic clock,
	// including time spent suspended). Raft and connection timeouts always use real time. See
	// package servertest.
	//
	// Unstable: not for applications; it may change in any release.
	Clock Clock
	// DialRaft dials other servers, beneath TLS (default TCP). See package servertest.
	//
	// Unstable: not for applications; it may change in any release.
	DialRaft func(ctx context.Context, network, addr string) (net.Conn, error)
	// ListenRaft opens the Raft port, beneath TLS (default net.Listen).
	//
	// Unstable: not for applications; it may change in any release.
	ListenRaft func(network, addr string) (net.Listener, error)
	// Listen opens the client ports (default net.Listen).
	//
	// Unstable: not for applications; it may change in any release.
	Listen func(network, addr string) (net.Listener, error)
	// Pipe returns the ends of a buffered connection for [Server.Connect] (default: a socket pair).
	//
	// Unstable: not for applications; it may change in any release.
	Pipe func() (client, server net.Conn)
	// OpenLog opens the replicated log (default consensus.Open). The log may apply entries to m
	// before OpenLog returns.
	//
	// Unstable: not for applications; it may change in any release.
	OpenLog func(cfg consensus.Config, m consensus.Machine) (Log, error)
	// Version, Commit and CommitDate identify the build in [Status] and metrics.
	Version, Commit, CommitDate string
	// Log receives log messages (default: discarded).
	Log *zerolog.Logger
	// Fatal is called when continuing could produce wrong results, for example if the log is not
	// writable or replicas have diverged. It must not return (default: log and exit with status 1).
	//
	// Unstable: not for applications; it may change in any release.
	Fatal func(error)

	// Test hooks.
	freeDisk    func(dir string) (uint64, error)
	openFiles   func() (uint64, error)
	unlisted    bool // Members was empty
	descriptors int  // see [Config.boundConnections]
}

func (c *Config) validate() error {
	c.DataDir, c.ID = cmp.Or(c.DataDir, "./coxswain-data"), cmp.Or(c.ID, 1)
	c.ClientAddr, c.RaftAddr = cmp.Or(c.ClientAddr, "127.0.0.1:7181"), cmp.Or(c.RaftAddr, "127.0.0.1:7182")
	if c.ZooKeeperWords == nil {
		c.ZooKeeperWords = []string{"srvr", "ruok", "isro", "mntr"}
	}
	for _, word := range c.ZooKeeperWords {
		if word != "*" && !slices.Contains(zookeeper.Words, word) {
			return fmt.Errorf("unknown four-letter word %q; valid words are %s", word, strings.Join(zookeeper.Words, ", "))
		}
	}
	if err := c.validateLimits(); err != nil {
		return err
	}
	if c.BackupEvery < 0 || c.BackupKeep < 0 {
		return fmt.Errorf("the backup interval (%v) and retention count (%d) must not be negative", c.BackupEvery, c.BackupKeep)
	}
	c.BackupEvery, c.BackupKeep = cmp.Or(c.BackupEvery, backupEveryDefault), cmp.Or(c.BackupKeep, backupKeepDefault)
	if c.OffersMinRTT < 0 {
		return fmt.Errorf("--offers-min-rtt (%v) must not be negative", c.OffersMinRTT)
	}
	if c.HistorySize < 0 || c.HistoryAge < 0 {
		return fmt.Errorf("--history-size (%d) and --history-age (%v) must not be negative", c.HistorySize, c.HistoryAge)
	}
	c.HistorySize = cmp.Or(c.HistorySize, watch.RingBytes)
	if c.EtcdTxnOpsMax < 0 || c.EtcdTxnOpsMax > kv.OpsCeiling {
		return fmt.Errorf("--etcd-max-txn-ops must be between 1 and %d", kv.OpsCeiling)
	}
	c.EtcdTxnOpsMax = cmp.Or(c.EtcdTxnOpsMax, kv.OpsMax)
	if c.Clock == nil {
		c.Clock = machineClock{}
	}
	if c.Listen == nil {
		c.Listen = net.Listen
	}
	if c.OpenLog == nil {
		c.OpenLog = openLog
	}
	if c.Log == nil {
		nop := zerolog.Nop()
		c.Log = &nop
	}
	if c.freeDisk == nil {
		c.freeDisk = consensus.FreeDisk
	}
	if c.ReadHeap == nil {
		c.ReadHeap = overload.ReadHeap
	}
	if c.openFiles == nil {
		c.openFiles = openFiles
	}
	for _, a := range []struct{ what, addr string }{{"client", c.ClientAddr}, {"ZooKeeper", c.ZooKeeperAddr}, {"secure ZooKeeper", c.ZooKeeper.SecureAddr}, {"raft", c.RaftAddr}} {
		if a.addr == "" {
			continue // the ZooKeeper port is optional
		}
		if _, _, err := net.SplitHostPort(a.addr); err != nil {
			return fmt.Errorf("%s address %q is not HOST:PORT: %w", a.what, a.addr, err)
		}
	}
	if files := c.ClientTLS; (files.Cert == "") != (files.Key == "") || files.Cert == "" && (files.CA != "" || c.ClientCertOptional || c.ClientPlaintext) {
		return errors.New("client TLS requires --tls-cert and --tls-key")
	}
	if c.ClientCertOptional && c.ClientTLS.CA == "" {
		return errors.New("verifying client certificates requires --tls-client-ca")
	}
	if err := c.validateInitialAdmin(); err != nil {
		return err
	}
	if err := c.ZooKeeper.validate(c.ClientTLS); err != nil {
		return err
	}
	var err error
	if c.AdvertiseRaftAddr, err = consensus.AdvertisedAddr(c.RaftAddr, c.AdvertiseRaftAddr, len(c.Members) <= 1 && !c.Join); err != nil {
		return err
	}
	if len(c.Members) == 0 {
		c.Members, c.unlisted = map[uint64]string{c.ID: c.AdvertiseRaftAddr}, true
	}
	if _, ok := c.Members[c.ID]; !ok && !c.Join {
		return fmt.Errorf("server %d is not among the members: give every server the same list, including its own id", c.ID)
	}
	return nil
}

func (c *Config) validateInitialAdmin() error {
	if c.InitialAdmin == "" {
		return nil
	}
	if c.ClientTLS.CA == "" {
		return errors.New("--initial-admin logs in with a client certificate, so it requires --tls-client-ca")
	}
	if err := access.CheckName(c.InitialAdmin); err != nil {
		return fmt.Errorf("--initial-admin: %w", err)
	}
	return nil
}

// ClientAuth returns the client certificate policy of the client ports.
//
// Unstable: not for applications; it may change in any release.
func (c *Config) ClientAuth() tls.ClientAuthType {
	return clientAuth(c.ClientTLS, c.ClientCertOptional)
}

func clientAuth(files consensus.TLSFiles, optional bool) tls.ClientAuthType {
	switch {
	case files.CA == "":
		return tls.NoClientCert
	case optional:
		return tls.VerifyClientCertIfGiven
	}
	return tls.RequireAndVerifyClientCert
}

// Check fills in the defaults and validates c. lowered describes any limit that was reduced.
//
// Unstable: not for applications; it may change in any release.
func (c *Config) Check() (lowered string, err error) {
	if err := c.validate(); err != nil {
		return "", err
	}
	return c.boundConnections()
}

// ofLog returns the log's part of the configuration.
func (c *Config) ofLog() consensus.Config {
	offerLevel := uint64(state.LevelFloor)
	if c.NoOffers {
		offerLevel = 0
	}
	return consensus.Config{
		DataDir: c.DataDir, ReplicaID: c.ID, RaftAddr: c.AdvertiseRaftAddr, ListenAddr: c.RaftAddr, Members: c.Members, Join: c.Join, Unlisted: c.unlisted,
		TLS: c.TLS, Plaintext: c.RaftPlaintext, InsecureRaft: c.InsecureRaft,
		Tick: c.Tick, ElectionTimeout: c.ElectionTimeout, OffersMinRTT: c.OffersMinRTT, SnapshotEntries: c.SnapshotEntries, QueueBytes: c.raftQueueBytes(),
		NewestLevel: uint64(state.LevelNewest), FloorLevel: uint64(state.LevelFloor), FloorRelease: state.FloorRelease, CheckHold: c.checkHold,
		PackLevel: uint64(state.LevelFloor), OfferLevel: offerLevel, Release: c.release(),
		Interrupt: c.Interrupt, Dial: c.DialRaft, Listen: c.ListenRaft, Log: *c.Log,
	}
}

// raftQueueBytes returns the memory for log entries that are not yet applied, or 0 for the default.
// The amount is an eighth of the memory limit at startup, clamped to between 18 and 256 MiB. An
// entry that copies a subtree counts as the full size of that subtree. In addition, the log index
// takes 80 bytes per entry until the entry's 64 MiB log file is deleted.
func (c *Config) raftQueueBytes() uint64 {
	if c.MemoryLimit == 0 {
		return 0
	}
	return min(max(c.MemoryLimit/requestsShare, consensus.CommandBytesMax+wire.FrameMax), consensus.QueueBytesDefault)
}

// release returns the version for display.
func (c *Config) release() string {
	switch {
	case c.Version == "":
		return "(unknown)"
	case c.Commit == "":
		return c.Version
	}
	return c.Version + " (commit " + c.Commit + ")"
}

// CheckDataDir returns the Raft addresses stored in the data directory, if any, and the error with
// which [Start] would reject it. Call Check first. It is read-only and safe while the server runs.
//
// Unstable: not for applications; it may change in any release.
func (c *Config) CheckDataDir() (servers map[uint64]string, err error) {
	return consensus.Examine(c.ofLog())
}

// CheckFiles returns any problems with SuperUserFile, AuditLog and BackupDir. They do not prevent
// startup; each feature is unavailable until its problem is fixed.
//
// Unstable: not for applications; it may change in any release.
func (c *Config) CheckFiles() (superUser, auditLog, backups error) {
	if c.SuperUserFile != "" {
		superUser = login.CheckSuperUserFile(c.SuperUserFile)
	}
	if c.AuditLog != "" {
		auditLog = audit.CheckFile(c.AuditLog)
	}
	if c.BackupDir != "" {
		backups = archive.CheckDirectory(c.BackupDir)
	}
	return superUser, auditLog, backups
}

// newHistory returns an empty change history. etcd discards revisions only on compaction, and its
// clients rely on that, so changes to etcd keys have an age limit only if HistoryAge is set.
func (c *Config) newHistory() *watch.Ring {
	age := cmp.Or(c.HistoryAge, watch.RingAgeMS*time.Millisecond)
	history := watch.NewRing(c.HistorySize, age.Milliseconds())
	if c.EtcdAddr != "" {
		history.RetainKeys()
	}
	if c.EtcdAddr != "" && c.HistoryAge != 0 {
		history.ExpireKeys()
	}
	return history
}

// leaderRank returns this server's 1-based position in PreferredLeaders, or 0 if it is not listed.
func (c *Config) leaderRank() uint { return uint(slices.Index(c.PreferredLeaders, c.ID) + 1) }

// mayLead reports whether PreferredLeaders lets this server ask for the leadership.
func (c *Config) mayLead() bool { return len(c.PreferredLeaders) == 0 || c.leaderRank() > 0 }
