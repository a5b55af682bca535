package server

import (
	"context"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/znode"
)

// Status is a server's view of itself and its cluster.
type Status struct {
	Server      uint64            `json:"server"`
	Version     string            `json:"version"`     // program version
	Commit      string            `json:"commit"`      // build commit; empty if unknown
	CommitDate  string            `json:"commit_date"` // date of Commit, in RFC 3339 format
	Ready       bool              `json:"ready"`
	Draining    bool              `json:"draining,omitempty"` // the server is shutting down
	Leader      uint64            `json:"leader"`             // 0 if no leader is known
	Term        uint64            `json:"term"`
	Applied     uint64            `json:"applied_index"`
	Members     map[string]string `json:"members"`   // Raft addresses of voters, by id
	Joining     map[string]string `json:"joining"`   // addresses of members still catching up
	Observers   map[string]string `json:"observers"` // addresses of observers
	Zxid        znode.Zxid        `json:"zxid"`
	ClockMS     int64             `json:"cluster_clock_ms"`
	Znodes      int64             `json:"znodes"`
	DataBytes   int64             `json:"data_bytes"`
	Sessions    int               `json:"sessions"`
	Connections int               `json:"connections"`
	Watches     int               `json:"watches"`
	// UsedIDs lists the current and former members, whose IDs a new server cannot have.
	UsedIDs []uint64 `json:"used_ids,omitempty"`
	// The number of Connections that use the ZooKeeper protocol, and the ZooKeeper requests and
	// replies (including events) since startup.
	ZooKeeperConnections int    `json:"zookeeper_connections"`
	ZooKeeperRequests    uint64 `json:"zookeeper_requests"`
	ZooKeeperReplies     uint64 `json:"zookeeper_replies"`
	// Usage of the other limits. The per-address and per-user values are those of the address or
	// user with the highest usage. ConnectionsPerAddress ignores loopback addresses.
	RequestsInFlight      int64 `json:"requests_in_flight"`
	BytesInFlight         int64 `json:"bytes_in_flight"`
	ConnectionsPerAddress int   `json:"connections_per_address"`
	ConnectionsPerUser    int   `json:"connections_per_user"`
	SessionsPerUser       int   `json:"sessions_per_user"`
	// The change history serves resumed watches and paged lists. It contains all changes after
	// HistoryFrom.
	HistoryFrom    znode.Zxid `json:"history_from"`
	HistoryChanges int        `json:"history_changes"`
	HistoryBytes   int64      `json:"history_bytes"`
	FreeDisk       uint64     `json:"free_disk_bytes"`
	LowDisk        bool       `json:"low_disk"`
	// MemoryUsed is the live memory and MemoryLimit the process limit. Both are 0 without a limit.
	MemoryUsed  uint64 `json:"memory_used_bytes"`
	MemoryLimit uint64 `json:"memory_limit_bytes"`
	LowMemory   bool   `json:"low_memory"`
	// WritesRefused is why the cluster rejects writes that add data; empty if it accepts them.
	WritesRefused string `json:"writes_refused,omitempty"`
	// Problems lists this server's problems, causes first. The leader also reports unreachable
	// members.
	Problems []health.Problem `json:"problems"`
	// Timing holds the measured fsync and round-trip times, and the recent elections.
	Timing *health.Timing `json:"timing,omitempty"`
	// Migration is nil unless the cluster was created to take over from ZooKeeper.
	Migration *health.Migration `json:"migration,omitempty"`
	// Level is the feature level of the cluster, and ClusterID its identity: 32 hexadecimal digits,
	// empty at the first level.
	Level     uint64 `json:"level"`
	ClusterID string `json:"cluster_id"`
	// LoginRequired is set if the cluster requires logins, and HasUsers if it has a user other than
	// the super user.
	LoginRequired bool `json:"login_required"`
	HasUsers      bool `json:"has_users"`
	// OpenToAll warns that other machines can use the cluster without a login or change its data
	// through the Raft port, and says how to prevent it. It is empty otherwise.
	OpenToAll string `json:"open_to_all,omitempty"`
	// Digest is a hash of the replicated state, and MarkDigest its value at cluster clock
	// MarkClockMS. Servers with the same applied index must have the same Digest, and servers with
	// the same MarkClockMS the same MarkDigest.
	Digest      string `json:"digest"`
	MarkClockMS int64  `json:"mark_clock_ms"`
	MarkDigest  string `json:"mark_digest"`
}

// Status returns the current status. It does not block on the log.
func (s *Server) Status() Status {
	raft := s.raft.Status()
	v := Status{
		Server: uint64(s.me), Version: s.config.Version, Commit: s.config.Commit, CommitDate: s.config.CommitDate,
		Ready: s.IsReady(), Draining: s.conns.isDraining(), Leader: raft.Leader, Term: raft.Term,
		Members: decimalKeys(raft.Members), Joining: decimalKeys(raft.Joining), Observers: decimalKeys(raft.Observers),
		Connections: s.conns.count(), FreeDisk: s.resources.freeDisk.Load(), LowDisk: s.resources.lowDisk.Load(),
		WritesRefused: s.WritesRefused(), MemoryLimit: s.limits.Load().MemoryLimit, LowMemory: s.resources.full.Load(),
		Problems: s.problems.Current(), Timing: s.raft.Timing(), Migration: s.replica.migrationHealth(), UsedIDs: raft.UsedIDs,
	}
	v.MemoryUsed, _ = s.resources.memory.Used()
	v.ZooKeeperConnections, v.ZooKeeperRequests, v.ZooKeeperReplies = s.zookeeper.stats()
	v.RequestsInFlight, v.BytesInFlight = s.work.InFlight()
	_, v.ConnectionsPerAddress, v.ConnectionsPerUser = s.conns.usage()
	s.watches.with(func(t *watch.Table[*conn]) { v.Watches = t.Len() })
	s.replica.read(func(st *store) {
		mark := st.Mark()
		v.Applied = max(raft.Applied, st.index) // the log's index trails the state briefly
		v.Zxid, v.ClockMS = st.Zxid(), int64(st.Sessions().Clock())
		v.Znodes, v.DataBytes = st.Tree().Len(), st.Tree().DataBytes()
		v.Sessions, v.SessionsPerUser = st.Sessions().Len(), st.MostSessions()
		v.HistoryFrom, v.HistoryChanges, v.HistoryBytes = st.history.Floor(), st.history.Len(), st.history.Bytes()
		v.OpenToAll = strings.Trim(s.openToAll(s.replica.mode())+"; "+raft.OpenToAll, "; ")
		v.LoginRequired, v.HasUsers = st.Access().Required(), st.Access().HasUsers()
		v.Level, v.ClusterID = uint64(st.Level()), st.Cluster().String()
		v.Digest, v.MarkClockMS, v.MarkDigest = backup.DigestText(st.Digest()), int64(mark.Clock), backup.DigestText(mark.Digest)
	})
	return v
}

func decimalKeys(addrs map[uint64]string) map[string]string {
	converted := make(map[string]string, len(addrs))
	for id, addr := range addrs {
		converted[strconv.FormatUint(id, 10)] = addr
	}
	return converted
}

// Cluster collects the health of all members. It needs no quorum and takes at most two seconds. The
// result is cached for a second to limit the load on the members.
func (s *Server) Cluster(ctx context.Context) health.Cluster {
	return s.clusterFor(ctx, func(string) bool { return false })
}

// clusterFor is like Cluster, but also names the expiring credentials of the users for which
// visible returns true.
func (s *Server) clusterFor(ctx context.Context, visible func(user string) bool) health.Cluster {
	return nameCredentials(s.monitor.overview.get(ctx, s.monitor.pollCluster), visible)
}

func (s *Server) watchers(ctx context.Context) clusterWatchers {
	return s.monitor.watchers.get(ctx, s.monitor.pollWatchers)
}
