package server

import (
	"context"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/server/internal/links"
)

// linkChecks is how many consecutive checks, problemsEvery apart, must find a link broken before it
// is reported. When a peer starts or exits, one member may notice up to three seconds before
// another, and meanwhile the link looks broken.
const linkChecks = 5

// linkFindings are the fields of [health.Report] that describe broken links.
type linkFindings struct {
	broken  []health.BrokenLink
	relayed []health.Server
}

type linkOutage struct {
	since  time.Time
	checks int
}

// watchLinks finds broken links by comparing which peers each server reaches. It also checks the
// links between other servers.
func (m *monitor) watchLinks(ctx context.Context) {
	var outages map[links.Link]linkOutage
	repeat(ctx, machineClock{}, problemsEvery, func(now time.Time) {
		view := links.NewView(now, uint64(m.me), m.raft)
		var found linkFindings
		current := map[links.Link]linkOutage{}
		for _, l := range view.Failing(m.raft.Status()) {
			outage, known := outages[l]
			if !known {
				outage.since = now
			}
			outage.checks++
			current[l] = outage
			if outage.checks >= linkChecks {
				found.broken = append(found.broken, health.BrokenLink{From: l.From, To: l.To, Since: outage.since})
			}
		}
		outages = current
		for _, peer := range view.Peers {
			if _, broken := health.LinkProblem(peer.ID, found.broken); broken {
				found.relayed = append(found.relayed, peer)
			}
		}
		m.links.Store(&found)
		p, broken := health.LinkProblem(uint64(m.me), found.broken)
		m.problems.Set(now, broken, p, "the link-broken warning has ended")
	})
}
