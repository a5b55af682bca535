package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/duty"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
	"github.com/coxswain-io/coxswain/internal/service/problem"
)

// monitor logs leader changes and reports quorum loss, a slow disk and, on the leader, unresponsive
// members.
type monitor struct {
	log      zerolog.Logger
	problems *problem.List
	self     uint64

	observed     time.Time            // time of the newest observation
	leader, term uint64               // as last observed
	since        time.Time            // when this replica became leader, follower or leaderless
	led          bool                 // a leader has been known since the start
	lost         bool                 // the quorum is lost
	silent       map[uint64]time.Time // last contact with each unresponsive member
	synced       time.Time            // time of the last disk check
}

// observation is the state of the cluster as a replica knows it at one moment.
type observation struct {
	leader, term uint64            // leader is 0 if none is known
	votes        bool              // this replica is a voter
	others       map[uint64]string // raft addresses of the other voting members
	observers    map[uint64]string // Raft addresses of the other observers
	heard        func(replica uint64) time.Time
	failure      func(replica uint64) error // connection error, or nil if connected
	rtts         map[uint64]float64         // RTTs in seconds of the members that answer probes
	stalled      bool                       // this replica's disk hangs
}

func newMonitor(log zerolog.Logger, problems *problem.List, self uint64) *monitor {
	now := time.Now()
	return &monitor{log: log, problems: problems, self: self, observed: now, since: now, silent: map[uint64]time.Time{}, synced: now}
}

// runMonitor observes the cluster periodically and on each leader change.
func (l *Log) runMonitor() {
	m := newMonitor(l.cfg.Log, l.cfg.Problems, l.cfg.ReplicaID)
	ticker := time.NewTicker(monitorEvery)
	defer ticker.Stop()
	checkFiles, stop := duty.Background(func() {
		if err := l.cfg.task("checking the data directory").Run(duty.StallLimit, l.checkFiles); err != nil {
			l.roster.noteEnd(err)
		}
	})
	defer stop()
	for {
		v, others, observers := l.leadership.view(), l.raft.voters(), l.roster.observers()
		_, votes := others[l.cfg.ReplicaID]
		delete(others, l.cfg.ReplicaID)
		delete(observers, l.cfg.ReplicaID)
		failure := func(replica uint64) error { return l.transport.Failure(cmp.Or(others[replica], observers[replica])) }
		now := time.Now()
		m.observe(now, observation{
			leader: v.leader, term: v.term, votes: votes, others: l.book.Addrs(others), observers: l.book.Addrs(observers),
			heard: l.transport.LastHeard, failure: failure, rtts: l.Timing().PeerRTTSeconds, stalled: l.DiskStalled(),
		})
		m.judgeElections(now, l.pacer.recentElections())
		l.strays.report(now, l.cfg.Problems)
		l.reportClaim(now)
		if now.Sub(m.synced) >= syncJudgeEvery {
			m.judgeDisk(now, l.files.MeanSync(now))
		}
		select {
		case <-v.changed:
		case <-ticker.C:
			checkFiles()
		case <-l.closing:
			return
		}
	}
}

// task returns the handle through which the named background task is monitored for stalls.
func (c *Config) task(name string) *duty.Duty { return c.Problems.Task(c.ReplicaID, name) }

// checkFiles returns an error if the data directory has been deleted, moved or unmounted. The
// replica must then stop, because its votes and acknowledgements would not survive a restart.
func (l *Log) checkFiles() error {
	_, err := l.cfg.fileSystem.Stat(l.dir.file(identityName))
	if err = cmp.Or(err, l.files.CheckSegments()); err != nil {
		return fmt.Errorf("data directory %s was deleted, moved or replaced while in use; put it back, or replace this server: %w", l.dir.path, err)
	}
	return nil
}

func (m *monitor) observe(now time.Time, s observation) {
	if now.Sub(m.observed) > sleepMin && !m.lost {
		// This process was suspended. Restart the timer so that the gap is not blamed on the other
		// servers.
		m.since = now
	}
	m.observed = now
	if m.role(s.leader) != m.role(m.leader) {
		m.problems.End(now, health.NoQuorum, m.self, "quorum is back")
		m.since, m.lost = now, false
		if s.leader != 0 {
			// Clear the reports about silent members. The current leader reports them again if they
			// stay silent.
			clear(m.silent)
			m.problems.Forget(health.MemberSilent)
		}
	}
	if s.leader != 0 && (s.leader != m.leader || s.term != m.term) {
		m.log.Info().Uint64("leader", s.leader).Uint64("term", s.term).Msgf("server %d leads, term %d", s.leader, s.term)
	}
	m.leader, m.term, m.led = s.leader, s.term, m.led || s.leader != 0
	switch m.role(s.leader) {
	case leaderless:
		m.reportQuorum(now, s)
	case leading:
		if s.stalled {
			// A stalled leader sends nothing and may have been deposed, so do not count its
			// followers as silent.
			m.since = now
		}
		m.reportFollowers(now, s)
	}
}

type role uint8

const (
	leaderless role = iota
	following
	leading
)

func (m *monitor) role(leader uint64) role {
	switch leader {
	case 0:
		return leaderless
	case m.self:
		return leading
	}
	return following
}

// reportQuorum reports why there is no leader, once an election should have finished, and updates
// the report on later calls. A silent member counts as down only if it does not answer probes
// either, because a member that still has a leader ignores vote requests.
func (m *monitor) reportQuorum(now time.Time, s observation) {
	after := quorumReportAfter
	if !m.led {
		after = startReportAfter
	}
	away := now.Sub(m.since)
	if len(s.others) == 0 || away < after {
		return
	}
	report := func(do, what string, args ...any) {
		m.lost = true
		m.problems.Begin(health.Problem{Code: health.NoQuorum, Server: m.self, Since: m.since, What: fmt.Sprintf(what, args...), Do: do})
	}
	others := slices.Sorted(maps.Keys(s.others))
	if !s.votes {
		// A non-voter receives messages only from a leader, so it cannot tell which voters are
		// down.
		report(fmt.Sprintf("check that a majority of %s is running and can reach this server", usertext.Servers(others)),
			"no quorum: this non-voting server cannot reach a leader; it rejects reads and writes")
		return
	}
	var down []uint64
	var reasons []string
	voters, electing, cutOff := len(others)+1, 1, true
	for _, id := range others {
		_, responds := s.rtts[id]
		heard := s.heard(id).After(m.since) && (responds || now.Sub(s.heard(id)) < quorumReportAfter)
		if heard {
			electing++
		}
		if heard || responds {
			m.problems.End(now, health.MemberSilent, id, fmt.Sprintf("server %d answers again", id))
			continue
		}
		down = append(down, id)
		err := s.failure(id)
		cutOff = cutOff && unreachable(err)
		reasons = append(reasons, fmt.Sprintf("server %d at %s (%v)", id, s.others[id], reason(err)))
	}
	switch {
	case electing > voters/2:
		if m.lost || away >= electionReportAfter {
			report("check for overloaded machines, slow disks and one-way packet loss",
				"no leader although a majority of servers is reachable; reads and writes are rejected")
		}
	case voters-len(down) > voters/2:
		report("check its network connections to the other servers, and their disks",
			"no quorum: this server cannot reach a leader; it rejects reads and writes")
	case cutOff:
		report("check the network connection to "+strings.Join(reasons, ", "),
			"no quorum: this server cannot reach %s, which may continue without it; it rejects reads and writes", usertext.Servers(down))
	default:
		verb := "do"
		if len(down) == 1 {
			verb = "does"
		}
		report("start "+strings.Join(reasons, ", "), "no quorum: %s %s not answer; reads and writes are rejected", usertext.Servers(down), verb)
	}
	if voters-len(down) <= voters/2 {
		for _, id := range down {
			m.problems.Follow(m.silence(id, cmp.Or(m.silent[id], m.since), s))
		}
	}
}

// reportFollowers reports unresponsive followers.
func (m *monitor) reportFollowers(now time.Time, s observation) {
	members := maps.Clone(s.others)
	maps.Copy(members, s.observers)
	for _, id := range slices.Sorted(maps.Keys(members)) {
		last := s.heard(id)
		if before, silent := m.silent[id]; silent {
			if last.After(before) {
				m.problems.End(last, health.MemberSilent, id, fmt.Sprintf("server %d answers again", id))
				delete(m.silent, id)
			}
			continue
		}
		if last.Before(m.since) {
			last = m.since
		}
		if now.Sub(last) >= memberReportAfter {
			m.problems.Begin(m.silence(id, last, s))
			m.silent[id] = last
		}
	}
	for id := range m.silent {
		if _, member := members[id]; !member {
			m.problems.End(now, health.MemberSilent, id, fmt.Sprintf("server %d was removed", id))
			delete(m.silent, id)
		}
	}
}

func (m *monitor) silence(id uint64, last time.Time, s observation) health.Problem {
	what := "server %d does not answer"
	if _, observes := s.observers[id]; observes {
		what = "observer %d does not answer"
	}
	do := "start it or check its network"
	if _, responds := s.rtts[id]; responds {
		do = "it is running, so check its log, disk and network"
	}
	return health.Problem{
		Code: health.MemberSilent, Server: id, Since: last, What: fmt.Sprintf(what, id),
		Do: fmt.Sprintf("%s; it should be at %s (%v)", do, cmp.Or(s.others[id], s.observers[id]), reason(s.failure(id))),
	}
}

// judgeElections reports election churn. A cluster that keeps changing leaders is never without
// one for long enough to report a lost quorum.
func (m *monitor) judgeElections(now time.Time, recent int) {
	m.problems.Set(now, recent >= churnElections, health.Problem{
		Code: health.LeaderUnstable, Server: m.self,
		What: fmt.Sprintf("leadership is unstable: %d elections in the last minute", recent),
		Do:   "check for CPU starvation, slow disks and packet loss, or raise --election-timeout",
	}, "leadership is stable again")
}

// judgeDisk reports a slow disk if mean, the mean fsync time since the last call, reaches
// slowSyncMin. To avoid flapping, it clears the report only when mean falls to half of that.
func (m *monitor) judgeDisk(now time.Time, mean time.Duration) {
	before := m.synced
	m.synced = now
	if mean > slowSyncMin/2 && mean < slowSyncMin {
		return
	}
	m.problems.Set(now, mean >= slowSyncMin, health.Problem{
		Code: health.DiskSlow, Server: m.self, Since: before,
		What: fmt.Sprintf("the disk is slow: it takes %v to sync the log, and each write waits for that", mean.Round(time.Millisecond)),
		Do:   "check for competing disk I/O, or move the data to a faster disk",
	}, "the disk is fast enough again")
}

// reason returns the cause of a connection failure, without the address. If failure is nil, it
// returns an error saying that the peer is connected but does not respond.
func reason(failure error) error {
	if failure == nil {
		return errors.New("connected, but received no response")
	}
	var network *net.OpError
	if errors.As(failure, &network) {
		return network.Err
	}
	return failure
}

// unreachable reports whether err is a timeout, a lost connection or a routing failure, any of
// which could mean that this machine is cut off from the network.
func unreachable(err error) bool {
	var network net.Error
	return errors.As(err, &network) && network.Timeout() ||
		errors.Is(err, transport.ErrDisconnected) || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
}
