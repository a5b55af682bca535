//go:build deterministic

package simulation

import (
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/core/state"
)

// inCluster calls f in a bubble with three servers.
func inCluster(t *testing.T, f func(*testing.T, *servers)) { inClusterFor(t, 0, f) }

// inClusterFor is like inCluster, for a test that lets extra time pass on purpose.
func inClusterFor(t *testing.T, extra time.Duration, f func(*testing.T, *servers)) {
	overSeeds(t, 1, func(t *testing.T, cfg Config) *Result {
		cfg.Extra = extra
		return simulate(t, cfg, func(t *testing.T, c *cluster) {
			if s := newServers(c, state.New()); c.found(3) {
				f(t, s)
			}
		})
	})
}

// TestChecksDetectViolations provokes the checks that concern sessions and liveness.
func TestChecksDetectViolations(t *testing.T) {
	inCluster(t, func(t *testing.T, s *servers) {
		expect := func(what, rule string, check func()) {
			check()
			if got := strings.Join(s.result.Violations, "; "); (got == "") != (rule == "") || !strings.Contains(got, rule) {
				t.Errorf("%s: got violations %q, want %q", what, got, rule)
			}
			s.result.Violations = nil
		}
		holder, err := s.dial(t.Context(), "client", client.Config{SessionTimeout: sessionTimeout})
		if err == nil {
			_, _, err = holder.Create(t.Context(), "/held", nil, client.Ephemeral())
		}
		if err != nil {
			t.Fatal(err)
		}
		id := holder.Session().ID
		expect("expiring another session", "", func() { s.model.noneBelieves(id+1, 7) })
		expect("expiring a session in use", "P5: ", func() { s.model.noneBelieves(id, 8) })
		expect("a session that stays", "/held", s.empties)
		holder.Detach()
		expect("an abandoned session", "", s.empties)
		s.nodes[0].kill()
		expect("a server that is down", "P9: ", s.converges)
		defer s.partition(bothWays(hosts(s.nodes[0]), hosts(s.nodes...))...)()
		expect("a server that is cut off", "P12: ", func() { s.heals() })
	})
}
