package server

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/wire"
)

func TestWatchLimitPerConnectionIsReportedAndReloadable(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, func(c *Config) { c.WatchesPerConnectionMax = 1 })
		p := open(t, s)
		watches := wire.Request{Kind: wire.SetWatches, ExistPaths: []string{"/x", "/y"}}
		p.ask(watches)
		if code, detail := p.refusal(); code != wire.CodeTooMany || !strings.Contains(detail, "--max-watches-per-connection") {
			t.Errorf("got %v, %q", code, detail)
		}
		var metrics strings.Builder
		s.WriteMetrics(&metrics)
		if want := `coxswain_refused_total{limit="watches_per_connection"} 1`; !strings.Contains(metrics.String(), want) {
			t.Errorf("the metrics lack %s", want)
		}
		testkit.Eventually(t, "the problem is raised", func() bool {
			_, raised := s.problems.Has(health.LimitReached, s.config.ID)
			return raised
		})

		config := s.config
		config.WatchesPerConnectionMax = 2
		if err := s.SetLimits(config); err != nil {
			t.Fatal(err)
		}
		p.ask(watches)
		p.want("2 OK")
	})
}
