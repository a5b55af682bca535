package links

import (
	"maps"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/consensus"
)

// heardWithin is how long after its last Raft message a member still counts as running.
const heardWithin = 2 * time.Second

// A Prober is a consensus log that probes its peers.
type Prober interface {
	Timing() *health.Timing
	Probed(since time.Time) map[uint64]consensus.MemberLevel
	LastHeard(replica uint64) time.Time
}

// Link is one direction of the connection between two members.
type Link struct{ From, To uint64 }

// View is what one server knows of the cluster's connectivity at one moment.
type View struct {
	Peers   []health.Server               // peers that respond to this server's probes
	reaches map[uint64]map[uint64]float64 // round-trip times, keyed by source, then target
	running map[uint64]bool
}

// NewView returns the view of server self.
func NewView(now time.Time, self uint64, raft Prober) View {
	own := raft.Timing().PeerRTTSeconds
	v := View{reaches: map[uint64]map[uint64]float64{self: own}, running: map[uint64]bool{self: true}}
	probed := raft.Probed(time.Time{})
	for _, id := range slices.Sorted(maps.Keys(probed)) {
		_, responds := own[id]
		// Count a peer as running if it sends Raft messages, even if probes fail. A link that drops
		// large packets still delivers Raft's small heartbeats.
		if responds || now.Sub(raft.LastHeard(id)) < heardWithin {
			v.running[id] = true
		}
		if responds {
			v.addPeer(probed[id])
		}
	}
	if len(own) == 0 && len(v.running) > 1 {
		// No peer responds to probes, so only Raft heartbeats get through. Followers send no
		// heartbeats to each other, so silence proves nothing. Assume that all peers are running.
		for id := range probed {
			v.running[id] = true
		}
	}
	return v
}

func (v *View) addPeer(peer consensus.MemberLevel) {
	report, err := health.UnmarshalReport(peer.Report)
	if err != nil || report.Timing == nil {
		return // the peer is starting, or its release reports no timings
	}
	report.Relayed, report.Credentials = nil, nil // drop these, so that the report stays small when it is relayed
	v.Peers = append(v.Peers, health.Server{ID: peer.ID, Release: peer.Release, Report: report})
	for id := range report.Timing.PeerRTTSeconds {
		v.running[id] = true
	}
	if report.Ready { // a server that is catching up may not know all members yet
		v.reaches[peer.ID] = report.Timing.PeerRTTSeconds
	}
}

// Failing returns the links over which a running member does not respond to probes.
func (v *View) Failing(status consensus.Status) (links []Link) {
	members := slices.AppendSeq(slices.Collect(maps.Keys(status.Members)), maps.Keys(status.Observers))
	slices.Sort(members)
	for _, from := range members {
		reached, known := v.reaches[from]
		for _, to := range members {
			_, responds := reached[to]
			// Observers do not probe each other.
			probes := from != to && (status.Members[from] != "" || status.Members[to] != "")
			if known && probes && !responds && v.running[to] {
				links = append(links, Link{from, to})
			}
		}
	}
	return links
}
