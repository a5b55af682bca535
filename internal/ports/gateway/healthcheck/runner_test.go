package healthcheck

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/pool"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
)

func TestHangingProbesDelayNoOtherNamespace(t *testing.T) {
	const probesPerNamespace = 64
	arrived := make(chan struct{}, probesPerNamespace)
	service := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hanging" {
			arrived <- struct{}{}
			<-r.Context().Done()
		}
	}))
	defer service.Close()
	networks, err := ParseNetworks("127.0.0.0/8")
	if err != nil {
		t.Fatal(err)
	}
	all := Runner{prober: NewProber(networks, nil)}
	checkIn := func(namespace string) *runningCheck {
		spec := Spec{HTTP: service.URL + "/" + namespace, Timeout: "10s"}
		plan, err := spec.Plan()
		if err != nil {
			t.Fatal(err)
		}
		return &runningCheck{Key: Key{Path: "/namespaces/" + namespace + "/services/web/a"}, plan: plan}
	}

	var probing sync.WaitGroup
	defer probing.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var timedOut atomic.Bool
	hanging := checkIn("hanging")
	for range probesPerNamespace {
		probing.Go(func() {
			all.assess(ctx, hanging, false)
			timedOut.Store(true)
		})
		<-arrived
	}
	if got := all.assess(ctx, checkIn("healthy"), false); got.health != recipes.HealthPassing || timedOut.Load() {
		t.Errorf("got %+v; waited for another namespace: %t", got, timedOut.Load())
	}
}

func TestOrphanIsLeftAloneIfItsTargetIsOutOfReach(t *testing.T) {
	var probes atomic.Int32
	service := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { probes.Add(1) }))
	defer service.Close()
	for _, test := range []struct {
		networks, check string
		remote          bool
	}{
		{"127.0.0.0/8", `{"http":"` + service.URL + `"}`, true},
		{"127.0.0.0/8", `{"tcp":"` + service.Listener.Addr().String() + `"}`, true},
		{"127.9.0.0/16", `{"http":"` + service.URL + `"}`, false},
	} {
		networks, err := ParseNetworks(test.networks)
		if err != nil {
			t.Fatal(err)
		}
		all := Runner{prober: NewProber(networks, nil)} // without clients, a write panics
		all.runOrphan(t.Context(), inprocess.Orphan{Path: "/services/web/a", Check: test.check, Authorized: true, Remote: test.remote})
		if probes.Load() > 0 {
			t.Fatalf("%+v: the service was probed", test)
		}
	}
}

func TestPersistRetriesOnlyTransientErrors(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		results := []error{context.DeadlineExceeded, client.ErrNoAuth, nil}
		new(Runner).persist(t.Context(), &pool.Entry{}, func(context.Context) (err error) {
			err, results = results[0], results[1:]
			return err
		})
		if len(results) != 1 {
			t.Errorf("got %d attempts, want 2", 3-len(results))
		}
	})
}

func TestCheckLimitIsPerNamespace(t *testing.T) {
	c := Runner{running: map[Key]*runningCheck{}}
	instance := func(team, i int) Key {
		return Key{1, fmt.Sprintf("/namespaces/team%d/services/web%d/a", team, i)}
	}
	const teams = allChecksMax / checksMax
	for team := range teams {
		if err := c.CheckCapacity(instance(team, 0)); err != nil {
			t.Fatalf("team %d: %v", team, err)
		}
		for i := range checksMax {
			c.running[instance(team, i)] = new(runningCheck)
		}
		if again, more := c.CheckCapacity(instance(team, 0)), c.CheckCapacity(instance(team, checksMax)); again != nil || more == nil {
			t.Fatalf("team %d at its limit: registering again: %v; one more: %v", team, again, more)
		}
	}
	if c.CheckCapacity(instance(teams, 0)) == nil {
		t.Error("the total is not limited")
	}
}
