package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/standby"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/wire"
)

// restored returns a new cluster that was restored from a backup of c.
func restored(t *testing.T, c *servertest.Cluster) Side {
	var backup bytes.Buffer
	must(t, c.Server(0).Backup(t.Context(), &backup))
	return sideOf(configOf(servertest.StartVirtual(t, 1, func(c *server.Config) {
		_, err := server.Restore(*c, &backup)
		must(t, err)
	})))
}

// runBothWays runs m until the test ends, and returns its events.
func runBothWays(t *testing.T, m Mirror) <-chan Event {
	events, done := make(chan Event, 100), make(chan struct{})
	m.Notify = func(e Event) { events <- e }
	go func() {
		defer close(done)
		if err := m.RunBothWays(t.Context()); err != nil && !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	}()
	t.Cleanup(func() { <-done })
	return events
}

func TestRestoredSourceIsReportedAsSplit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		m := p.mirror(t)
		m.Source = restored(t, p.source)
		_, err := Promote(t.Context(), p.to, root, 0, false, time.Minute)
		must(t, err)
		runBothWays(t, *m)
		awaitState(t, p.to, standby.Split)
		must(t, m.Supersede(t.Context(), false))
		awaitState(t, p.to, standby.Promoted)
	})
}

func TestReplacedSourceIsReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		m := p.mirror(t)
		m.Source = sideOf(configOf(servertest.StartVirtual(t, 1)))
		_, err := Promote(t.Context(), p.to, root, 0, false, time.Minute)
		must(t, err)
		events := runBothWays(t, *m)
		<-events // the promotion
		if e := <-events; e.Message != fmt.Sprintf(unpairedProblem, m.Source.Address, m.Target.Address) {
			t.Errorf("got %v", e)
		}
	})
}

func TestSupersededSourceIsNotReportedAfterForget(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		m := p.mirror(t)
		_, err := Promote(t.Context(), p.to, root, 0, false, time.Minute)
		must(t, err)
		must(t, m.Supersede(t.Context(), false))
		events := runBothWays(t, *m)
		<-events // the promotion
		must(t, plumbing.Mirror(t.Context(), p.to, wire.MirrorCommand{Action: wire.MirrorForget, Path: root}))
		time.Sleep(time.Minute) // virtual
		if len(events) > 0 {
			t.Errorf("got %v", <-events)
		}
	})
}

func TestRestoredClusterDoesNotSupersedeLaterOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		m := p.mirror(t)
		must(t, m.Switch(t.Context(), patient))
		old := restored(t, p.target)
		must(t, m.Reversed().Switch(t.Context(), patient))
		m.Target = old
		if err := m.Supersede(t.Context(), false); !errors.Is(err, ErrPromotedLater) {
			t.Errorf("got %v", err)
		}
	})
}

func TestFailoverIsAProblemUntilItsSourceIsConfirmed(t *testing.T) {
	for name, confirm := range map[string]func(*testing.T, *pair, *Mirror){
		"promote": func(t *testing.T, _ *pair, m *Mirror) { must(t, m.Supersede(t.Context(), false)) },
		"reset":   func(t *testing.T, _ *pair, m *Mirror) { must(t, m.Reversed().Reset(t.Context())) },
		"mirror":  func(t *testing.T, _ *pair, m *Mirror) { runBothWays(t, *m) },
		"declared gone": func(t *testing.T, p *pair, m *Mirror) {
			must(t, plumbing.Mirror(t.Context(), p.to, wire.MirrorCommand{Action: wire.MirrorReportSplit, Path: root}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				p := newPair(t)
				m := p.mirror(t)
				expect := func(want bool) {
					t.Helper()
					time.Sleep(2 * time.Second) // virtual; servers cache their reports
					cluster, err := client.Health(t.Context(), configOf(p.target))
					must(t, err)
					if got := fmt.Sprint(cluster.Problems); strings.Contains(got, string(health.FailoverUnconfirmed)) != want {
						t.Fatalf("the problems are %s", got)
					}
				}
				_, err := Promote(t.Context(), p.to, root, 0, false, time.Minute)
				must(t, err)
				expect(false) // a rehearsal
				_, err = FailOver(t.Context(), p.to, root, 0, false, time.Minute)
				must(t, err)
				expect(true)
				confirm(t, p, m)
				time.Sleep(time.Minute) // virtual
				expect(false)

				runBothWays(t, *m)
				time.Sleep(time.Minute) // virtual
				wantReadOnly(t, p.from, "read-only")
			})
		})
	}
}

func TestDelayKeepsItsTimeAfterFailoverOrRestore(t *testing.T) {
	for _, how := range []string{"failover", "restore"} {
		t.Run(how, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				p, ctx, due := newPair(t), t.Context(), time.Now().Add(100*time.Second)
				_, err := recipes.NewQueue(p.from, root+"/q").PutAfter(ctx, 100*time.Second, nil)
				must(t, err)
				create(t, p.from, root+"/renewed", client.TTL(100*time.Second))
				p.mirror(t)
				var backup bytes.Buffer
				must(t, p.source.Server(0).Backup(ctx, &backup))
				time.Sleep(time.Minute) // virtual
				c := p.to
				if how == "failover" {
					_, err = FailOver(ctx, c, root, SequenceGapDefault, false, time.Minute)
				} else {
					c = servertest.StartVirtual(t, 1, func(c *server.Config) { _, err = server.Restore(*c, &backup) }).Client(t)
				}
				must(t, err)
				_, err = recipes.NewQueue(c, root+"/q").Take(ctx)
				must(t, err)
				if late := time.Since(due); late < 0 || late > 5*time.Second {
					t.Errorf("the job is %v late", late)
				}
				if _, exists, err := c.Exists(ctx, root+"/renewed"); !exists {
					t.Errorf("a TTL node, whose renewal may have been lost, has expired: %v", err)
				}
			})
		})
	}
}
