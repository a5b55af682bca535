package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/standby"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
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
