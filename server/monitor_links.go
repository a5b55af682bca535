package server

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/server/consensus"
)

const (
	// linkChecks is how many consecutive checks, problemsEvery apart, must find a link broken. The
	// members notice a peer's start or exit up to three seconds apart.
	linkChecks = 5
	// heardWithin is for how long a Raft message shows that its sender is running.
	heardWithin = 2 * time.Second
)

// probingLog is implemented by logs that probe their peers.
type probingLog interface {
	timedLog
	Probed(since time.Time) map[uint64]consensus.MemberLevel
	LastHeard(replica uint64) time.Time
}

// linkFindings are the fields of [health.Report] that describe broken links.
type linkFindings struct {
	broken  []health.BrokenLink
	relayed []health.Server
}

type link struct{ from, to uint64 }

type linkOutage struct {
	since  time.Time
	checks int
}

// watchLinks finds broken links by comparing which peers each server reaches. It also judges the
// links between other servers, whose release may not do so.
func (m *monitor) watchLinks(ctx context.Context) {
	raft, ok := m.raft.Log.(probingLog)
	if !ok {
		return
	}
	var outages map[link]linkOutage
	repeat(ctx, machineClock{}, problemsEvery, func(now time.Time) {
		view := newLinkView(now, uint64(m.me), raft)
		var found linkFindings
		current := map[link]linkOutage{}
		for _, l := range view.failing(m.raft.Status()) {
			outage, known := outages[l]
			if !known {
				outage.since = now
			}
			outage.checks++
			current[l] = outage
			if outage.checks >= linkChecks {
				found.broken = append(found.broken, health.BrokenLink{From: l.from, To: l.to, Since: outage.since})
			}
		}
		outages = current
		for _, peer := range view.peers {
			if _, broken := health.LinkProblem(peer.ID, found.broken); broken {
				found.relayed = append(found.relayed, peer)
			}
		}
		m.links.Store(&found)
		p, broken := health.LinkProblem(uint64(m.me), found.broken)
		m.problems.Set(now, broken, p, "the link-broken warning has ended")
	})
}

// linkView is what one server knows of the cluster's connectivity at one moment.
type linkView struct {
	peers   []health.Server               // those that answer its probes
	reaches map[uint64]map[uint64]float64 // round-trip times, by source and target
	running map[uint64]bool
}

func newLinkView(now time.Time, self uint64, raft probingLog) linkView {
	own := raft.Timing().PeerRTTSeconds
	v := linkView{reaches: map[uint64]map[uint64]float64{self: own}, running: map[uint64]bool{self: true}}
	probed := raft.Probed(time.Time{})
	for _, id := range slices.Sorted(maps.Keys(probed)) {
		_, responds := own[id]
		// Raft's small heartbeats still cross a link that drops large packets.
		if responds || now.Sub(raft.LastHeard(id)) < heardWithin {
			v.running[id] = true
		}
		if responds {
			v.addPeer(probed[id])
		}
	}
	if len(own) == 0 && len(v.running) > 1 {
		// Only heartbeats arrive, and followers send none to each other. Their silence is then no
		// sign that they are down.
		for id := range probed {
			v.running[id] = true
		}
	}
	return v
}

func (v *linkView) addPeer(peer consensus.MemberLevel) {
	report, err := health.UnmarshalReport(peer.Report)
	if err != nil || report.Timing == nil {
		return // it is starting, or its release does not measure
	}
	report.Relayed, report.Credentials = nil, nil // keeps a relayed report small
	v.peers = append(v.peers, health.Server{ID: peer.ID, Release: peer.Release, Report: report})
	for id := range report.Timing.PeerRTTSeconds {
		v.running[id] = true
	}
	if report.Ready { // a server that is catching up may not know all members yet
		v.reaches[peer.ID] = report.Timing.PeerRTTSeconds
	}
}

// failing returns the links on which a running member does not answer probes.
func (v *linkView) failing(status consensus.Status) (links []link) {
	members := slices.AppendSeq(slices.Collect(maps.Keys(status.Members)), maps.Keys(status.Observers))
	slices.Sort(members)
	for _, from := range members {
		reached, known := v.reaches[from]
		for _, to := range members {
			_, responds := reached[to]
			// Observers do not probe each other.
			probes := from != to && (status.Members[from] != "" || status.Members[to] != "")
			if known && probes && !responds && v.running[to] {
				links = append(links, link{from, to})
			}
		}
	}
	return links
}
