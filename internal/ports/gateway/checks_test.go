package gateway_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coxswain-io/coxswain/internal/ports/gateway/healthcheck"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// loopbackProber returns a prober for the tests' services. Tests cannot share one, because its
// channels belong to the bubble that first used them.
func loopbackProber() *healthcheck.Prober {
	networks, err := healthcheck.ParseNetworks("127.0.0.0/8")
	if err != nil {
		panic(err)
	}
	return healthcheck.NewProber(networks, nil)
}

// mock is a service that a test has well or ill.
type mock struct {
	ill   atomic.Bool
	asked chan struct{} // has a value after each question
	url   string
}

func startMock(t *testing.T) *mock {
	t.Helper()
	m := &mock{asked: make(chan struct{}, 1000)}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if m.ill.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		m.asked <- struct{}{}
	}))
	t.Cleanup(s.Close)
	m.url = s.URL
	return m
}

// discovery follows the service web.
func discovery(t *testing.T, cluster *servertest.Cluster) *recipes.Discovery {
	t.Helper()
	d, err := recipes.NewRegistry(cluster.Client(t), "/services").Watch(t.Context(), "web")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Close)
	return d
}

// await waits until the only instance has this health and note; without a health, until there is none.
func await(t *testing.T, d *recipes.Discovery, health recipes.Health, note string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for {
		all, changed := d.Instances()
		if len(all) == 0 && health == "" || len(all) == 1 && all[0].Health == health && all[0].Note == note {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			t.Fatalf("%+v, want %s %s", all, health, note)
		}
	}
}

// The server that has the session asks the instance, and writes only what has changed. The next server that gets the session goes on.
func TestAServerChecksInstances(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	cluster, sites := upToDate(t, 2)
	m, d := startMock(t), discovery(t, cluster)
	session := sites[0].open(t, "?ttl=1m")
	registration := fmt.Sprintf(`{"address":"127.0.0.1:80","check":{"http":%q,"interval":"1s","timeout":"10s"}}`, m.url)
	sites[0].run(t, []step{
		{"PUT /v1/services/web/a", registration, session, 201, `"health":"critical"`}, // until the first answer
		{"PUT /v1/services/web/a/health", "", session, 409, `"code":"Checked"`},
	})
	await(t, d, recipes.HealthPassing, "")
	before := sites[0].ask(t, "GET /v1/nodes/services/web/a", "").header.Get("Coxswain-Version")
	for range 3 {
		<-m.asked
	}
	if after := sites[0].ask(t, "GET /v1/nodes/services/web/a", "").header.Get("Coxswain-Version"); after != before {
		t.Errorf("version %s, then %s, although nothing has changed", before, after)
	}
	m.ill.Store(true)
	await(t, d, recipes.HealthCritical, "status 503")
	if a := sites[1].ask(t, "PUT /v1/session", "", session); a.status != 200 {
		t.Fatal(a)
	}
	m.ill.Store(false)
	await(t, d, recipes.HealthPassing, "")
	sites[1].run(t, []step{{"DELETE /v1/services/web/a", "", session, 204, ""}})
	await(t, d, "", "")
}

func TestInstancesThatReportThemselves(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, sites := upToDate(t, 1)
		s, d := sites[0], discovery(t, cluster)
		session := s.open(t, "?ttl=1m")
		s.run(t, []step{{"PUT /v1/services/web/a", `{"address":"127.0.0.1:80","check":{"ttl":"1s"}}`, session, 201, `"health":"passing"`}})
		await(t, d, recipes.HealthCritical, "no report for 1s")
		s.run(t, []step{{"PUT /v1/services/web/a/health", "", session, 200, ""}})
		await(t, d, recipes.HealthPassing, "")
		await(t, d, recipes.HealthCritical, "no report for 1s")
		s.run(t, []step{{"PUT /v1/services/web/a", `{"address":"127.0.0.1:80","check":{"ttl":"1s"}}`, session, 200, `"health":"passing"`}})
		await(t, d, recipes.HealthPassing, "")
	})
}

// What a check writes is no sign of life of the program that has opened the session.
func TestAChecksSessionEndsWithoutRequests(t *testing.T) {
	t.Parallel()
	cluster, sites := upToDate(t, 1)
	m, d := startMock(t), discovery(t, cluster)
	session := sites[0].open(t, "?ttl=2s")
	registration := fmt.Sprintf(`{"address":"127.0.0.1:80","check":{"tcp":%q,"interval":"1s"}}`, strings.TrimPrefix(m.url, "http://"))
	sites[0].run(t, []step{{"PUT /v1/services/web/a", registration, session, 201, ""}})
	await(t, d, recipes.HealthPassing, "")
	await(t, d, "", "")
}

func TestChecksNeedAnOperator(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, sites := upToDate(t, 1)
		session := sites[0].open(t, "")
		off := serveWith(t, cluster, 0, nil)
		off.run(t, []step{
			{"PUT /v1/services/web/a", `{"address":"127.0.0.1:80","check":{"tcp":"127.0.0.1:80"}}`, session, 403, "--check-networks"},
			{"PUT /v1/services/web/a", `{"address":"127.0.0.1:80","check":{"tcp":"127.0.0.1"}}`, session, 400, "want HOST:PORT"},
			{"PUT /v1/services/web/a", `{"address":"127.0.0.1:80","check":{"exec":"true"}}`, session, 400, "unknown field"},
			{"GET /v1/services", "", "", 200, `{"services":[]}`},
		})
	})
}
