package health

import (
	"fmt"
	"iter"
	"slices"
	"strings"
)

// This file checks each server's view of its peers against the other reports, because a server that
// is partitioned or stalled blames its peers for its own fault.

// reports yields the available reports with their servers' IDs.
func (c *Cluster) reports() iter.Seq2[uint64, *Report] {
	return func(yield func(uint64, *Report) bool) {
		for _, s := range c.Servers {
			if s.Report != nil && !yield(s.ID, s.Report) {
				return
			}
		}
	}
}

// server returns the member with the given ID, or an empty one.
func (c *Cluster) server(id uint64) *Server {
	if i := slices.IndexFunc(c.Servers, func(s Server) bool { return s.ID == id }); i >= 0 {
		return &c.Servers[i]
	}
	return new(Server)
}

func (s *Server) votes() bool { return s.Role == "leader" || s.Role == "voter" }

func (s *Server) has(code Code) bool {
	return s.Report != nil && slices.ContainsFunc(s.Report.Problems, func(p Problem) bool { return p.Code == code })
}

// adoptRelayed fills in the reports of servers that did not answer the query, using the copies that
// other servers have relayed.
func (c *Cluster) adoptRelayed() {
	for _, r := range c.reports() {
		for _, relayed := range r.Relayed {
			if s := c.server(relayed.ID); !s.Answers {
				s.Answers, s.Error, s.Release, s.Report = true, "", relayed.Release, relayed.Report
			}
		}
		r.Relayed = nil
	}
}

// adoptLeader corrects c.Leader if a majority of the voters follows a different leader.
func (c *Cluster) adoptLeader() {
	voters, followers := 0, map[uint64]int{}
	for _, s := range c.Servers {
		if !s.votes() {
			continue
		}
		voters++
		if s.Report != nil {
			followers[s.Report.Leader]++
		}
	}
	for leader, n := range followers {
		if n > voters/2 && c.server(leader).votes() {
			c.server(c.Leader).Role = "voter"
			c.server(leader).Role = "leader"
			c.Leader = leader
		}
	}
}

// responded reports whether a member has responded to any server in the last few seconds.
func (c *Cluster) responded(id uint64) bool {
	for _, r := range c.reports() {
		if r.Timing == nil {
			continue
		}
		if _, measured := r.Timing.PeerRTTSeconds[id]; measured {
			return true
		}
	}
	return c.server(id).Answers || c.hasBrokenLink(id)
}

// reconcile compares p, a problem that the server with ID from has reported, with the other
// servers' reports, and returns a corrected p. It returns false if p should be dropped, because
// those reports refute or explain it.
func (c *Cluster) reconcile(from uint64, p Problem) (Problem, bool) {
	switch p.Code {
	case LinkBroken:
		return p, false // addBrokenLinks reports broken links, using all servers' lists
	case MemberSilent:
		if c.responded(p.Server) && (from != c.Leader || c.server(from).has(DiskStalled)) {
			return p, false
		}
		return c.reconcileSilence(from, p)
	case NoQuorum:
		// If p's advice blames a server that has in fact responded to some server, replace it with
		// advice to check the reporting server's own network. The advice names an unreachable
		// server as "server N at ADDRESS", and uses that phrase for nothing else.
		misjudged := func(s Server) bool {
			return strings.Contains(p.Do, fmt.Sprintf("server %d at ", s.ID)) && c.responded(s.ID)
		}
		if slices.ContainsFunc(c.Servers, misjudged) {
			p.What = "no quorum: this server cannot reach a leader; it rejects reads and writes"
			p.Do = "check its network connections to the other servers"
		}
	}
	return p, true
}

// reconcileSilence is the part of reconcile that handles a MemberSilent problem: p.Server does not
// respond to the server whose ID is from.
func (c *Cluster) reconcileSilence(from uint64, p Problem) (Problem, bool) {
	s := c.server(p.Server)
	if c.hasBrokenLink(p.Server) || s.has(DiskStalled) {
		return p, false
	}
	if s.Starting || s.Report != nil && !s.Report.Ready && s.Report.Leader == 0 {
		return p, false // s is already reported as not ready, or as having no quorum
	}
	if s.Answers {
		p.What = fmt.Sprintf("server %d is running, but its Raft messages do not reach server %d", p.Server, from)
	}
	if c.responded(p.Server) {
		p.Do = fmt.Sprintf("it responded moments ago at %s; check that it still runs and reaches server %d", s.RaftAddr, from)
	}
	return p, true
}

// failedQuery returns the problem for a failed query from server c.Asked to s. It returns false if
// another problem explains the failure.
func (c *Cluster) failedQuery(s *Server) (Problem, bool) {
	p := Problem{
		Code: MemberSilent, Server: s.ID, What: fmt.Sprintf("server %d does not answer", s.ID),
		Do: fmt.Sprintf("check that it runs, and that server %d can reach it at %s (%s)", c.Asked, s.RaftAddr, s.Error),
	}
	if s.Answers {
		p.What = fmt.Sprintf("server %d accepts no new connections from server %d", s.ID, c.Asked)
		p.Do = fmt.Sprintf("check firewalls, DNS and certificates for %s (%s)", s.RaftAddr, s.Error)
		explains := func(s *Server) bool { return s.has(DescriptorsExhausted) || c.hasBrokenLink(s.ID) }
		return p, !explains(s) && !explains(c.server(c.Asked))
	}
	// Advise starting s only if it refused the connection. A timeout may instead be the fault of
	// the server that sent the query.
	if strings.Contains(s.Error, "connection refused") {
		p.Do = fmt.Sprintf("start it or check its network; it should be at %s (%s)", s.RaftAddr, s.Error)
	}
	return c.reconcileSilence(c.Asked, p)
}
