package health

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// Size limits for a server's report. [Report.Marshal] truncates the excess.
const (
	problemsMax  = 30
	textBytesMax = 500
)

// Cluster is a whole cluster, as one of its servers sees it.
type Cluster struct {
	Asked uint64 `json:"asked"`      // the ID of the responding server, which queried the others
	ID    string `json:"cluster_id"` // the cluster's ID
	Level uint64 `json:"level"`      // the feature level
	// Leader is the ID of the leader that a majority of the voters follows, or otherwise of the
	// leader known to the server in Asked. It is 0 if there is none.
	Leader   uint64    `json:"leader"`
	Problems []Problem `json:"problems"` // all servers' problems, with causes before their effects
	Servers  []Server  `json:"servers"`  // the members, sorted by ID

	Notices []Problem `json:"notices,omitempty"` // all servers' notices

	// Raise is the automatic raise; set only if a server supports a higher feature level.
	Raise *Raise `json:"raise,omitempty"`

	Migration *Migration `json:"migration,omitempty"` // set only if the cluster was created to take over from ZooKeeper
}

// Server is one member of a cluster.
type Server struct {
	ID       uint64 `json:"id"`        // the server's ID
	RaftAddr string `json:"raft_addr"` // its Raft address
	Role     string `json:"role"`      // leader, voter, joining or observer
	Answers  bool   `json:"answers"`   // true if it responds
	// Starting is set if the server responds but is still loading its data. Report is then nil.
	Starting bool `json:"starting,omitempty"`
	// SilentSince is when an unresponsive member was last heard from, if that is known.
	SilentSince *time.Time `json:"silent_since,omitempty"`
	// Error says why the status query to this member failed. If Answers is also set, the member
	// responds on existing connections but accepts no new ones.
	Error   string `json:"error,omitempty"`
	Release string `json:"release,omitempty"` // the release that it runs
	// Behind is the number of log entries by which the server trails the most up-to-date one.
	Behind uint64  `json:"behind"`
	Report *Report `json:"report,omitempty"` // the server's own view, if it sent one
}

// Report is a server's description of its own state.
type Report struct {
	Ready       bool      `json:"ready"`              // true if the server serves clients
	Leader      uint64    `json:"leader"`             // the leader's ID; 0 if no leader is known
	Applied     uint64    `json:"applied_index"`      // the index of the last applied log entry
	FreeDisk    uint64    `json:"free_disk_bytes"`    // the free space for the data directory
	Sessions    int       `json:"sessions"`           // sessions attached to this server
	Connections int       `json:"connections"`        // open client connections
	Problems    []Problem `json:"problems,omitempty"` // the server's problems
	Timing      *Timing   `json:"timing,omitempty"`   // its disk and network measurements
	// EtcdURL is the URL of the server's etcd port. Its host is empty if the port listens on all
	// addresses.
	EtcdURL string `json:"etcd_url,omitempty"`

	// ClientBytes is the memory used by the server's connections, watches and streams.
	ClientBytes int64 `json:"client_bytes,omitempty"`
	// SpareBytes is the additional memory available to sessions that fail over to the server; set
	// only if there is a memory limit.
	SpareBytes *int64 `json:"spare_bytes,omitempty"`

	DataBytes   int64  `json:"data_memory_bytes,omitempty"`  // an estimate of the memory used by nodes
	MemoryLimit uint64 `json:"memory_limit_bytes,omitempty"` // the memory limit, if there is one

	// Notices are problems that affect only some users, such as a full quota, and not the cluster
	// as a whole. They are separate from Problems, because scripts treat any
	// problem as a failure.
	Notices []Problem `json:"notices,omitempty"`

	// OpenToAll warns that the server listens beyond loopback although the cluster does not require
	// logins, and says what to do. It is empty otherwise.
	OpenToAll string `json:"open_to_all,omitempty"`

	// Unimported is set while the cluster waits for an import of the ZooKeeper data on this server's
	// machine.
	Unimported bool `json:"unimported,omitempty"`

	// Raise is this server's view of the automatic raise. It is nil at the newest feature level that
	// the server supports.
	Raise *Raise `json:"raise,omitempty"`

	// Credentials holds the notices about individual users, keyed by user name. It is sent only
	// between servers. A client gets the ones that it may see in Notices.
	Credentials map[string][]Problem `json:"credentials,omitempty"`

	// BrokenLinks lists the broken links that the server knows of, including those between other
	// servers.
	BrokenLinks []BrokenLink `json:"broken_links,omitempty"`
	// Relayed holds the reports of peers that have a broken link, so that the servers which cannot
	// reach those peers still get them. It is sent only between servers.
	Relayed []Server `json:"-"`
	// Settings holds the settings that all servers should share, by flag. It is sent only between
	// servers.
	Settings map[string]string `json:"-"`
}

// peerReport is the form in which servers exchange a report. Only this form encodes Relayed, which
// contains further reports, so that the HTTP API and its schema need no recursive type.
type peerReport struct {
	Report
	Relayed  []Server          `json:"relayed,omitempty"`
	Settings map[string]string `json:"settings,omitempty"`
}

// Marshal encodes a report for other servers.
func (r *Report) Marshal() []byte {
	cut := *r
	cut.Problems = slices.Clone(r.Problems[:min(len(r.Problems), problemsMax)])
	for i := range cut.Problems {
		p := &cut.Problems[i]
		p.What, p.Do = p.What[:min(len(p.What), textBytesMax)], p.Do[:min(len(p.Do), textBytesMax)]
	}
	text, err := json.Marshal(peerReport{cut, r.Relayed, r.Settings})
	if err != nil {
		panic(err) // only a time after the year 9999 fails to marshal
	}
	return text
}

// UnmarshalReport decodes a report of another server.
func UnmarshalReport(text []byte) (*Report, error) {
	r := new(peerReport)
	if err := json.Unmarshal(text, r); err != nil {
		return nil, fmt.Errorf("malformed server report: %w", err)
	}
	r.Report.Relayed = r.Relayed
	r.Report.Settings = r.Settings
	return &r.Report, nil
}

// Complete fills in the fields derived from the servers' reports: the cluster's problems, how far
// each server lags, and when each silent member was first reported. Any two servers that can reach
// each other, directly or through one other server, produce the same result.
func (c *Cluster) Complete() {
	c.Problems, c.Notices = []Problem{}, nil
	c.adoptRelayed()
	c.adoptLeader()
	c.noteDifferingSettings(time.Now())
	var newest uint64
	silent := map[uint64]time.Time{}
	for i := range c.Servers {
		s := &c.Servers[i]
		if s.Report == nil {
			continue
		}
		newest = max(newest, s.Report.Applied)
		c.Notices = append(c.Notices, s.Report.Notices...)
		for _, p := range s.Report.Problems {
			p, valid := c.reconcile(s.ID, p)
			if !valid {
				continue
			}
			if p.Code == MemberSilent {
				if since, known := silent[p.Server]; known && !p.Since.Before(since) {
					continue
				}
				silent[p.Server] = p.Since
				c.Problems = slices.DeleteFunc(c.Problems, func(o Problem) bool { return o.Code == p.Code && o.Server == p.Server })
			}
			c.Problems = append(c.Problems, p)
		}
	}
	c.addBrokenLinks()
	c.addSilent(time.Now())
	c.addNotReady(time.Now())
	c.addFailoverRisk(time.Now())
	c.suggestStopping()
	c.combineRaises()
	Sort(c.Problems)
	for i := range c.Servers {
		s := &c.Servers[i]
		if s.Report != nil {
			s.Behind = newest - s.Report.Applied
		}
		if since, known := silent[s.ID]; known && !s.Answers {
			s.SilentSince = &since
		}
	}
}

// addSilent adds a problem for each server that failed to respond but has not been reported yet,
// since servers report a silent member only after several seconds. It adds nothing if quorum is
// lost, because that problem already names the servers.
func (c *Cluster) addSilent(now time.Time) {
	for i := range c.Servers {
		s := &c.Servers[i]
		if s.Error == "" || slices.ContainsFunc(c.Problems, func(p Problem) bool {
			return p.Code == NoQuorum || p.Code == MemberSilent && p.Server == s.ID
		}) {
			continue
		}
		p, valid := c.failedQuery(s)
		p.Since = now
		if valid {
			c.Problems = append(c.Problems, p)
		}
	}
}

// addNotReady adds a problem for each server that does not serve clients, unless a critical problem
// or a migration from ZooKeeper already explains that.
func (c *Cluster) addNotReady(now time.Time) {
	for _, s := range c.Servers {
		why := "it is starting, catching up or shutting down"
		switch r := s.Report; {
		case s.Starting:
			why = "it is starting"
		case r == nil || r.Ready || slices.ContainsFunc(r.Problems, func(p Problem) bool { return p.Code.Critical() }):
			continue
		case r.Leader == 0:
			why = "it knows no leader"
		case c.Migration != nil && !c.Migration.Serving:
			continue
		}
		c.Problems = append(c.Problems, Problem{
			Code: NotReady, Server: s.ID, Since: now, What: fmt.Sprintf("server %d is not ready: %s", s.ID, why),
			Do: "if this persists, check its log and its /readyz",
		})
	}
}

// addFailoverRisk adds a problem for each server whose clients would not fit into the other
// servers' spare memory if it failed.
func (c *Cluster) addFailoverRisk(now time.Time) {
	var ready []Server
	var spare int64
	for _, s := range c.Servers {
		if s.Report == nil || !s.Report.Ready {
			continue
		}
		if s.Report.SpareBytes == nil {
			// This server has no known memory limit, so it could take over any number of clients
			// and no server is at risk.
			return
		}
		ready = append(ready, s)
		spare += *s.Report.SpareBytes
	}
	if len(ready) < 2 {
		return
	}
	for _, s := range ready {
		if needed, others := s.Report.ClientBytes, spare-*s.Report.SpareBytes; needed > others {
			c.Problems = append(c.Problems, Problem{
				Code: FailoverAtRisk, Server: s.ID, Since: now,
				What: fmt.Sprintf("server %d has clients that take %d MiB, and if it fails, the other servers have memory for only %d MiB", s.ID, needed>>20, others>>20),
				Do:   "raise --memory-limit, add an observer, or reduce watches and data",
			})
		}
	}
}

// suggestStopping advises stopping a voter that is out of disk space or memory, if it is the only
// one and the others form a quorum. A full server blocks the cluster's writes only while it runs.
func (c *Cluster) suggestStopping() {
	isFull := func(p Problem) bool { return p.Code == DiskFull || p.Code == MemoryFull }
	var full []uint64
	voters, healthy := 0, 0
	for _, s := range c.Servers {
		if !s.votes() {
			continue
		}
		voters++
		switch {
		case s.Report == nil:
		case slices.ContainsFunc(s.Report.Problems, isFull):
			full = append(full, s.ID)
		case s.Report.Ready && !slices.ContainsFunc(s.Report.Problems, func(p Problem) bool { return p.Code == MemoryLow }):
			healthy++
		}
	}
	if len(full) != 1 || healthy <= voters/2 {
		return
	}
	for i := range c.Problems {
		if p := &c.Problems[i]; isFull(*p) && p.Server == full[0] {
			p.Do += fmt.Sprintf("; to resume writes now, stop server %d, which leaves %d of %d voters", p.Server, healthy, voters)
		}
	}
}
