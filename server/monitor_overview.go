package server

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/wire"
)

// overviewAge is how long the result of [Server.Cluster] is cached.
const overviewAge = time.Second

type pollCache[T any] struct {
	mu     sync.Mutex // held while polling
	at     time.Time
	result T
}

func (o *pollCache[T]) get(ctx context.Context, poll func(context.Context) T) T {
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.at) >= overviewAge {
		// Ignore this caller's cancellation, because other callers share the result. The poll has
		// its own time limit.
		o.result, o.at = poll(context.WithoutCancel(ctx)), time.Now()
	}
	return o.result
}

func (m *monitor) pollCluster(ctx context.Context) health.Cluster {
	status := m.raft.Status()
	c := health.Cluster{Asked: uint64(m.me), Leader: status.Leader, Level: uint64(m.replica.level()), Migration: m.replica.migrationHealth()}
	if id := m.replica.clusterID(); id != (wire.Cluster{}) {
		c.ID = id.String()
	}
	servers := map[uint64]*health.Server{}
	for id, addr := range status.Joining {
		servers[id] = &health.Server{ID: id, RaftAddr: addr, Role: "joining"}
	}
	for id, addr := range status.Observers {
		servers[id] = &health.Server{ID: id, RaftAddr: addr, Role: "observer"}
	}
	for id, addr := range status.Members {
		servers[id] = &health.Server{ID: id, RaftAddr: addr, Role: "voter"}
		if id == status.Leader {
			servers[id].Role = "leader"
		}
	}
	for _, peer := range m.pollMembers(ctx) {
		server := servers[peer.ID]
		if server == nil {
			continue // the member has just been removed
		}
		server.Answers, server.Release = peer.Err == nil || peer.Report != nil, peer.Release
		server.Starting = peer.Starting()
		if peer.Err != nil {
			server.Error = peer.Err.Error()
		}
		if report, err := health.UnmarshalReport(peer.Report); err == nil {
			server.Report = report
		}
	}
	for _, id := range slices.Sorted(maps.Keys(servers)) {
		c.Servers = append(c.Servers, *servers[id])
	}
	c.Complete()
	return c
}

// pollMembers queries all members. A query needs a new connection, so it can fail while the
// periodic probes on existing connections still succeed. In that case pollMembers returns the
// member's recent probe response along with the query's error, unless the new connection was
// refused.
func (m *monitor) pollMembers(ctx context.Context) []consensus.MemberLevel {
	before := m.raft.Probed(time.Now().Add(-overviewAge))
	members := m.raft.MemberLevels(ctx)
	after := m.raft.Probed(time.Now().Add(-overviewAge))
	for i, member := range members {
		if member.Err == nil || errors.Is(member.Err, syscall.ECONNREFUSED) {
			continue
		}
		if before[member.ID].Report != nil && after[member.ID].Report != nil {
			// Use the probe response from before the query. The later response may be newer than
			// the other members' responses, which would make those members seem to lag.
			members[i] = before[member.ID]
			members[i].Err = member.Err
		}
	}
	return members
}

// report returns this server's health, or nil until the log is open.
func (m *monitor) report() *health.Report {
	if m.replica.header().Boot == 0 {
		return nil
	}
	raft := m.raft.Status()
	sessions, _, _ := m.conns.usage()
	r := &health.Report{
		Ready: m.ready(), Leader: raft.Leader, Applied: raft.Applied, FreeDisk: m.resources.freeDisk.Load(),
		Sessions: sessions, Connections: m.conns.count(), Timing: m.raft.Timing(), EtcdURL: m.ports.etcdURL(&m.config),
	}
	r.ClientBytes = m.budget.Held(budget.Resident)
	r.DataBytes, r.MemoryLimit = m.replica.published.footprint.Load(), m.limits.Load().MemoryLimit
	if r.MemoryLimit > 0 {
		r.SpareBytes = new(m.budget.Usage().RestoreRoom)
	}
	if named := m.namedCredentials.Load(); named != nil {
		r.Credentials = *named
	}
	if links := m.links.Load(); links != nil {
		r.BrokenLinks, r.Relayed = links.broken, links.relayed
	}
	r.Raise = m.raiseReport()
	r.Settings = m.sharedSettings()
	r.Unimported = m.replica.hasUnimported()
	if m.replica.hasServed() {
		r.OpenToAll = m.openToAll(m.replica.mode())
	}
	m.checkMirrors() // a new leader serves clients before its next periodic check
	m.checkImport()
	for _, p := range m.problems.Current() {
		switch p.Code {
		case health.QuotaReached, health.AllowanceExceeded, health.ShareLow, health.TokenExpires, health.ClientCertificateExpires:
			r.Notices = append(r.Notices, p)
		default:
			r.Problems = append(r.Problems, p)
		}
	}
	return r
}

// sharedSettings returns [health.Report].Settings. Paths and networks may differ between servers, so
// only their presence is compared.
func (m *monitor) sharedSettings() map[string]string {
	c := &m.config
	return map[string]string{
		"--audit-log":                  strconv.FormatBool(c.AuditLog != ""),
		"--check-networks":             strconv.FormatBool(c.ChecksHealth),
		"--super-user-file":            strconv.FormatBool(c.SuperUserFile != ""),
		"--preferred-leaders":          m.limits.Load().preferredLeaders,
		"--zookeeper-container-grace":  c.ZooKeeper.ContainerGrace.String(),
		"--zookeeper-container-unused": c.ZooKeeper.ContainerUnused.String(),
	}
}

func (m *monitor) encodedReport() []byte {
	if r := m.report(); r != nil {
		return r.Marshal()
	}
	return nil
}

// raiseReport returns this server's view of the automatic raise, or nil if there is none to come.
func (m *monitor) raiseReport() *health.Raise {
	timer := m.raise.Load()
	if timer == nil || m.replica.level() == state.LevelNewest {
		return nil
	}
	m.replica.read(func(st *store) { timer.NoteMirrors(st.Mirrors(), time.Now()) })
	return timer.Report(uint64(m.me), time.Now())
}
