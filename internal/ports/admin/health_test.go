package admin_test

import (
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/ports/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// codes are the problems of a cluster.
func codes(c *health.Cluster) (all []health.Code) {
	for _, p := range c.Problems {
		all = append(all, p.Code)
	}
	return all
}

// One server that is left says what is wrong, to clients and on its admin port, until it is well again.
func TestWhatIsWrongIsSaidWithoutAQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3)
		eventually := func(wanted func(*health.Cluster) bool) (c *health.Cluster) {
			t.Helper()
			testkit.Eventually(t, "the cluster's health", func() bool {
				var err error
				c, err = client.Health(t.Context(), client.Config{Servers: cluster.Addrs()[:1], DialContext: cluster.DialContext})
				return err == nil && wanted(c)
			})
			return c
		}
		well := func(c *health.Cluster) bool {
			return len(c.Problems) == 0 && c.Leader != 0 && c.Servers[2].Report != nil
		}
		for _, s := range eventually(well).Servers {
			if !s.Answers || !s.Report.Ready || s.Role == "joining" {
				t.Errorf("%+v", s)
			}
		}
		cluster.Kill(1)
		cluster.Kill(2)
		c := eventually(func(c *health.Cluster) bool { return slices.Contains(codes(c), health.NoQuorum) })
		if c.Leader != 0 || !c.Servers[0].Answers || c.Servers[1].Answers || c.Servers[2].SilentSince == nil {
			t.Errorf("%+v", c)
		}
		answer := httptest.NewRecorder()
		admin.ControlHandler(cluster.Server(0)).ServeHTTP(answer, httptest.NewRequest("GET", "/readyz", nil))
		if got := answer.Body.String(); answer.Code != 503 || !strings.Contains(got, "no quorum: servers 2 and 3 do not answer") {
			t.Errorf("/readyz: %d %s", answer.Code, got)
		}
		answer = httptest.NewRecorder()
		admin.ControlHandler(cluster.Server(0)).ServeHTTP(answer, httptest.NewRequest("GET", "/metrics", nil))
		if !strings.Contains(answer.Body.String(), `coxswain_problem{code="no-quorum"} 1`) {
			t.Error("the metric does not show it")
		}
		cluster.Run(1)
		cluster.Run(2)
		eventually(well)
	})
}
