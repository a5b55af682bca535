package contract

import (
	"context"
	"crypto/rand"
	"errors"
	"net/url"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
)

func TestBreakEndsHoldsAndWatchPositions(t *testing.T) {
	eachBreak(t, func(d *disaster) (all []crossing) {
		for _, user := range testUsers() {
			for _, p := range Protocols {
				all = append(all, newScenarioIn(d.T, d.deployment, d.operator, user).holdAndWatch(p))
			}
			all = append(all, newScenarioIn(d.T, d.deployment, d.operator, user).pageAndKey())
		}
		return all
	})
}

// holdAndWatch leaves a lock holder and a watcher running.
func (s *scenario) holdAndWatch(p Protocol) crossing {
	old := s.dial(p, s.options(0))
	hold, err := old.Lock(s.ctx, s.lock, long)
	s.ok(p.Name+" lock", err)
	running := s.watch(old)
	return func() func() {
		lost := s.change()
		s.wantEvent(running, lost)
		return func() {
			next := s.dial(p, s.options(0))
			// The drivers' clients would otherwise keep looking for the cluster after the test.
			defer old.Close(s.ctx)
			defer next.Close(s.ctx)
			again, err := next.Lock(s.ctx, s.lock, long)
			s.ok(p.Name+" lock after the break", err)
			if again.Fence <= lost || again.Fence >= 1e14 {
				s.Errorf("%s: fence %d follows zxid %d", p.Name, again.Fence, lost)
			}
			if _, err := old.Set(s.ctx, s.node, "stale", Guard{Hold: &hold}); err == nil || s.ctx.Err() != nil {
				s.Errorf("%s: write of the former holder: %v", p.Name, err)
			}
			if node, err := next.Get(s.ctx, s.node); err != nil || len(node.Data) > 0 || node.Stat.Mzxid == lost {
				s.Errorf("%s: after the break the node is %+v, %v", p.Name, node, err)
			}
			if p.Name == ZooKeeper.Name || p.Name == SASL.Name {
				return // the protocol has no gaps: its clients read again after each lost connection
			}
			s.created = lost
			if e := <-s.watch(next).events; e.Type != client.EventGap {
				s.Errorf("%s: the resumed watch begins with %+v", p.Name, e)
			}
			for e := range running.events {
				if e.Type == client.EventGap {
					return
				}
			}
			if errors.Is(running.err, context.DeadlineExceeded) || s.ctx.Err() != nil {
				s.Errorf("%s: the running watch neither reported a gap nor failed", p.Name)
			}
		}
	}
}

// pageAndKey carries what only HTTP clients keep outside a session.
func (s *scenario) pageAndKey() crossing {
	c := newHTTPClient(s.deployment, s.options(0))
	s.Cleanup(c.http.CloseIdleConnections)
	// This is two writes, a set that fails and a create.
	put := httpRequest{method: "PUT", target: "/v1/nodes" + s.lock + "/once", idempotencyKey: rand.Text()}
	s.ok("put", c.do(s.ctx, put, nil))
	return func() func() {
		list := httpRequest{method: "GET", target: "/v1/tree" + s.lock + "?limit=1"}
		var page struct{ Next string }
		s.ok("first page", c.do(s.ctx, list, &page))
		list.target += "&after=" + url.QueryEscape(page.Next)
		s.ok("second page", c.do(s.ctx, list, nil))
		return func() {
			if err := c.do(s.ctx, list, nil); err == nil || !strings.Contains(err.Error(), "Compacted") {
				s.Errorf("second page after the break: %v", err)
			}
			if isFromZooKeeper(s.T) {
				return // ZooKeeper has no idempotency keys
			}
			before := must(s.operator.Get(s.ctx, s.lock+"/once"))
			if response, err := c.send(s.ctx, put); err == nil {
				response.Body.Close()
			} else if !strings.Contains(err.Error(), "Code:Forgotten") || !strings.Contains(err.Error(), "Outcome:unknown") {
				s.Errorf("retry: %v", err)
			}
			if node, err := s.operator.Get(s.ctx, s.lock+"/once"); err != nil || node.Stat != before.Stat {
				s.Errorf("after the retry the node is %+v, %v", node, err)
			}
		}
	}
}
