package server

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/duty"
	"github.com/coxswain-io/coxswain/internal/tlsfiles"
	"github.com/coxswain-io/coxswain/server/backup/archive"
)

const (
	problemsEvery = time.Second      // interval of the health checks
	behindMax     = 10 * time.Second // the lag at which a member is reported
)

// monitor runs the periodic health checks. Other problems are raised where they occur, for example
// in package consensus.
type monitor struct {
	*backend
	ports   *listeners
	archive *archive.Archive // may be nil

	stalls   stallDetector
	links    atomic.Pointer[linkFindings]
	overview pollCache[health.Cluster]
	watchers pollCache[clusterWatchers]

	mirrorsMu    sync.Mutex
	notFollowing map[string]time.Time // since when, by standby root; guarded by mirrorsMu

	issueDates        issueDates
	loggedCredentials map[string]bool                             // by title; used only by run
	namedCredentials  atomic.Pointer[map[string][]health.Problem] // see [health.Report]
}

func (m *monitor) run(ctx context.Context) {
	var members laggards
	var polled time.Time
	reloadCertificates, stop := duty.Background(m.reloadCertificates)
	defer stop()
	repeat(ctx, machineClock{}, problemsEvery, func(now time.Time) {
		m.checkCapacity(now)
		m.checkMemory(now)
		m.checkDescriptors(now)
		reloadCertificates()
		m.checkCertificates(now)
		m.checkCredentials(now)
		m.checkBackups(now)
		m.refusals.Check(now)
		m.checkLockMixes(now)
		m.checkStalls(now)
		m.checkMigration(now)
		m.checkMirrors()
		if now.Sub(polled) >= behindMax {
			polled = now
			m.checkMembers(ctx, now, &members)
		}
	})
}

func (m *monitor) ready() bool {
	_, _, hasLeader := m.raft.Leader()
	return hasLeader && m.replica.hasServed() && !m.conns.unaudited.Load() && !m.conns.isDraining() &&
		!m.stalls.stalled.Load() && !m.raft.diskStalled() && !m.replica.standby()
}

func (m *monitor) checkCapacity(now time.Time) {
	elsewhere := m.resources.shortage() == shortageElsewhere
	m.problems.Set(now, elsewhere, health.Problem{
		Code: health.WritesRefused, Server: uint64(m.me), What: "writes that add data are rejected: " + shortageElsewhere,
		Do: "free disk space or memory on the server that reports disk-full or memory-full",
	}, "writes that add data are accepted again")

	limit := m.limits.Load().ConnectionsMax
	near := limit - limit/10
	if _, full := m.problems.Has(health.ConnectionsFull, uint64(m.me)); full { // hysteresis
		near -= limit / 10
	}
	m.problems.Set(now, m.conns.count() >= near, health.Problem{
		Code: health.ConnectionsFull, Server: uint64(m.me), What: fmt.Sprintf("more than %d clients are connected, and the limit is %d", near, limit),
		Do: "raise --max-connections, or find the responsible clients with cox sessions",
	}, "the connection count is back below the limit")
}

// checkMemory warns before the budget rejects new work. Data shrinks the budget, so the warning also
// precedes [health.MemoryFull].
func (m *monitor) checkMemory(now time.Time) {
	me, limit, usage := uint64(m.me), m.limits.Load().MemoryLimit, m.budget.Usage()
	threshold := limit / 16
	_, wasLow := m.problems.Has(health.MemoryLow, me)
	_, shareWasLow := m.problems.Has(health.ShareLow, me)
	if wasLow || shareWasLow { // hysteresis
		threshold = limit / 12
	}
	low := uint64(usage.Room) < threshold && !m.resources.full.Load()
	used, usable := m.resources.memory.Used()
	oneTeam := usage.Namespace != "" && used+threshold < usable
	m.problems.Set(now, low && !oneTeam, health.Problem{
		Code: health.MemoryLow, Server: me,
		What: fmt.Sprintf("less than %s of --memory-limit (%s) is left for new data, watches and connections", binaryBytes(threshold), binaryBytes(limit)),
		Do:   "raise --memory-limit, delete nodes, or move clients to other servers",
	}, "the memory-low warning has ended")
	m.problems.Set(now, low && oneTeam, health.Problem{
		Code: health.ShareLow, Server: me, What: "a namespace has nearly used its share of --memory-limit for watches and connections",
		Do: "find it with cox namespace list; reduce its watches, or raise --memory-limit",
	}, "the share-low warning has ended")
}

// checkDescriptors detects a server that keeps its connections but can make no new ones. Its peers
// would otherwise see only a network fault.
func (m *monitor) checkDescriptors(now time.Time) {
	file, err := os.Open(os.DevNull)
	if err == nil {
		file.Close()
	}
	m.problems.Set(now, errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE), health.Problem{
		Code: health.DescriptorsExhausted, Server: uint64(m.me),
		What: "no file descriptors are left, so peers and clients cannot connect",
		Do:   "raise the server's open file limit (ulimit -n or LimitNOFILE), or the system's (fs.file-max)",
	}, "file descriptors are available again")
}

// portCredentials returns the credentials of the ports that use TLS, by port name.
func (m *monitor) portCredentials() map[string]*tlsfiles.Credentials {
	all := map[string]*tlsfiles.Credentials{"client port": m.ports.tls, "ZooKeeper port": m.ports.zookeeperTLS, "raft port": m.raft.credentials()}
	maps.DeleteFunc(all, func(_ string, c *tlsfiles.Credentials) bool { return c == nil })
	return all
}

// reloadCertificates reports TLS files that hang. Unusable ones are only logged, because they are
// normal while a certificate and its key are replaced one by one.
func (m *monitor) reloadCertificates() {
	for port, credentials := range m.portCredentials() {
		_ = m.problems.Task(uint64(m.me), "reading the TLS files of the "+port).Run(duty.StallLimit, func() error {
			credentials.Refresh()
			return nil
		})
	}
}

const rotateCAAdvice = "renewing the certificate under this CA does not help; follow Rotating a CA in docs/security.md"

func (m *monitor) checkCertificates(now time.Time) {
	var ends, warn time.Time
	of, isCA := "", false
	for port, credentials := range m.portCredentials() {
		if end, from := credentials.Ends(); ends.IsZero() || now.After(from) && (!now.After(warn) || end.Before(ends)) {
			ends, warn, of = end, from, port+" ("+credentials.FirstToExpire()+")"
			isCA = credentials.CAExpiresFirst()
		}
	}
	do := fmt.Sprintf("move its files out of the CA's directory and renew it with coxswain tls init DIR --server %d=HOST, or at your own CA, "+
		"and replace its files; the server reloads them automatically", m.me)
	if isCA {
		do = rotateCAAdvice
	}
	m.problems.Set(now, of != "" && now.After(warn), health.Problem{
		Code: health.CertificateExpires, Server: uint64(m.me), What: expiryText("the certificate for the "+of, ends, now), Do: do,
	}, "the certificate was renewed")
}

func (m *monitor) checkBackups(now time.Time) {
	if m.archive == nil {
		return
	}
	if since, err := m.archive.Failing(); err != nil {
		m.problems.Follow(health.Problem{ // already logged by the archive
			Code: health.BackupFailing, Server: uint64(m.me), Since: since, What: "periodic backup failed: " + err.Error(),
			Do: "fix the cause; the server retries automatically",
		})
	} else {
		m.problems.End(now, health.BackupFailing, uint64(m.me), "")
	}
}

// laggards tracks the members that have not applied what the leader had applied one check earlier.
type laggards struct {
	applied uint64               // by the leader at the last check; 0 if it was not leading
	behind  map[uint64]time.Time // when each member fell behind
}

// checkMembers polls the members' progress if this server is the leader.
func (m *monitor) checkMembers(ctx context.Context, now time.Time, l *laggards) {
	raft := m.raft.process
	if raft == nil || !m.raft.IsLeader() {
		*l = laggards{}
		m.problems.Forget(health.MemberBehind)
		return
	}
	status := m.raft.Status()
	if l.applied > 0 {
		behind := map[uint64]time.Time{}
		for _, peer := range raft.MemberLevels(ctx) {
			report, err := health.UnmarshalReport(peer.Report)
			member := status.Members[peer.ID] != "" || status.Observers[peer.ID] != ""
			over := fmt.Sprintf("server %d has caught up", peer.ID)
			if err != nil || !member || report.Applied >= l.applied { // unreachable members are reported elsewhere
				m.problems.End(now, health.MemberBehind, peer.ID, over)
				continue
			}
			since, again := l.behind[peer.ID]
			if !again {
				since = now.Add(-behindMax)
			}
			behind[peer.ID] = since
			if again { // a single miss may be a restart
				m.problems.Begin(health.Problem{
					Code: health.MemberBehind, Server: peer.ID, Since: since,
					What: fmt.Sprintf("server %d is behind by %d log entries, more than %v", peer.ID, status.Applied-report.Applied, behindMax),
					Do:   "check its machine for a slow disk, CPU or network",
				})
			}
		}
		l.behind = behind
	}
	l.applied = status.Applied
}
