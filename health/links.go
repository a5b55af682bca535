package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// A BrokenLink says that server From gets no response from server To, although both are running.
type BrokenLink struct {
	From  uint64    `json:"from"`  // the ID of the server that gets no response
	To    uint64    `json:"to"`    // the ID of the server that does not respond
	Since time.Time `json:"since"` // when the link broke
}

func (l BrokenLink) touches(server uint64) bool { return l.From == server || l.To == server }

// LinkProblem returns a problem that describes the broken links from or to server, and reports
// whether there are any. It ignores the direction of each link, because Raft needs both directions
// to work.
func LinkProblem(server uint64, links []BrokenLink) (p Problem, broken bool) {
	p = Problem{Code: LinkBroken, Server: server}
	peers := peersOf(server, links)
	if len(peers) == 0 {
		return p, false
	}
	for _, l := range links {
		if l.touches(server) && (p.Since.IsZero() || l.Since.Before(p.Since)) {
			p.Since = l.Since
		}
	}
	p.What = fmt.Sprintf("server %d cannot reach %s", server, usertext.Servers(peers))
	p.Do = "check routes, firewalls and the MTU between their Raft ports in both directions, and their logs"
	return p, true
}

// peersOf returns the other ends of a server's links, sorted.
func peersOf(server uint64, links []BrokenLink) (peers []uint64) {
	for _, l := range links {
		switch server {
		case l.From:
			peers = append(peers, l.To)
		case l.To:
			peers = append(peers, l.From)
		}
	}
	slices.Sort(peers)
	return slices.Compact(peers)
}

// brokenLinks returns the links that any server reports.
func (c *Cluster) brokenLinks() (links []BrokenLink) {
	for _, r := range c.reports() {
		links = append(links, r.BrokenLinks...)
	}
	return links
}

func (c *Cluster) hasBrokenLink(server uint64) bool { return len(peersOf(server, c.brokenLinks())) > 0 }

// addBrokenLinks adds problems for the broken links, mentioning each link only once. It starts with
// the server that has the most broken links, because that server is their likeliest cause.
func (c *Cluster) addBrokenLinks() {
	links := c.brokenLinks()
	slices.SortFunc(links, func(a, b BrokenLink) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) })
	for len(links) > 0 {
		var ends []uint64
		for _, l := range links {
			ends = append(ends, l.From, l.To)
		}
		worst := slices.MaxFunc(ends, func(a, b uint64) int { return len(peersOf(a, links)) - len(peersOf(b, links)) })
		p, _ := LinkProblem(worst, links)
		c.Problems = append(c.Problems, p)
		links = slices.DeleteFunc(links, func(l BrokenLink) bool { return l.touches(worst) })
	}
}
