package mirror

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/wire"
)

// supersededWithin is how soon a mirror must make a source read-only once it can reach it.
const supersededWithin = 5 * time.Second

// failoverModel operates two clusters and a mirror, and knows which clusters must accept writes.
// All its sleeps are in virtual time.
type failoverModel struct {
	*testing.T
	random   *rand.Rand
	clusters [2]*servertest.Cluster
	source   int          // the cluster that the other one follows, or was promoted from
	promoted bool         // the other cluster is writable
	failover bool         // its promotion was recorded as a failover
	fenced   bool         // a mirror has had the time to act on that record
	revive   func(int)    // set while the source is down
	stop     func() error // set while the mirror runs
	reached  *sync.Map    // the events that any seed has reached
}

func TestFailoverModel(t *testing.T) {
	var reached sync.Map
	t.Cleanup(func() { // the seeds run in parallel
		for _, event := range []string{"superseded", "left writable", "fail-back", "reverse", "end rehearsal"} {
			if _, ok := reached.Load(event); !ok {
				t.Errorf("no seed reached %q", event)
			}
		}
	})
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				p := newPair(t)
				p.mirror(t)
				f := &failoverModel{T: t, random: rand.New(rand.NewPCG(seed, 0)), reached: &reached}
				f.clusters = [2]*servertest.Cluster{p.source, p.target}
				defer f.stopMirror()
				for range 40 {
					f.step()
					f.check()
				}
			})
		})
	}
}

// mirrorTo returns a mirror to cluster i from the other one.
func (f *failoverModel) mirrorTo(i int) *Mirror {
	m := &Mirror{Source: sideOf(configOf(f.clusters[1-i])), Target: sideOf(configOf(f.clusters[i])), Timeout: 10 * time.Second, Notify: func(Event) {}}
	m.Source.Address, m.Target.Address = fmt.Sprint("cluster", 1-i), fmt.Sprint("cluster", i)
	return m
}

func (f *failoverModel) step() {
	type action struct {
		name string
		do   func()
	}
	var actions []action
	offer := func(possible bool, name string, do func()) {
		if possible {
			actions = append(actions, action{name, do})
		}
	}
	ctx, up, other := f.Context(), f.revive == nil, 1-f.source
	offer(true, "restart mirror", f.restartMirror)
	offer(f.stop != nil, "stop mirror", f.stopMirror)
	offer(up, "lose source", f.loseSource)
	offer(!up, "return", func() {
		f.revive(0)
		f.revive = nil
		f.clusters[f.source].WaitReady(0)
	})
	offer(true, "rehearsal", func() { f.promote(Promote) })
	offer(!up, "failover", func() {
		f.promote(FailOver)
		f.failover = true
	})
	offer(up && f.promoted && !f.failover, "end rehearsal", func() {
		must(f, f.mirrorTo(other).Reset(ctx))
		f.promoted = false
	})
	// This leaves the record of the failover in the new source.
	offer(up && f.failover, "reverse", func() {
		must(f, f.mirrorTo(f.source).Reset(ctx))
		f.source = other
		f.promoted, f.failover, f.fenced = false, false, false
	})
	offer(up && f.failover, "fail-back", func() {
		must(f, f.mirrorTo(f.source).Reset(ctx))
		must(f, f.mirrorTo(f.source).Switch(ctx, patient))
		f.promoted, f.failover, f.fenced = false, false, false
	})
	next := actions[f.random.IntN(len(actions))]
	f.Log(next.name)
	f.reached.Store(next.name, true)
	next.do()
}

func (f *failoverModel) promote(promote func(context.Context, *client.Client, string, int64, bool, time.Duration) (wire.MirrorState, error)) {
	c := f.clusters[1-f.source].Client(f)
	_, err := promote(f.Context(), c, root, 0, false, time.Minute)
	must(f, err)
	must(f, c.Close(f.Context()))
	f.promoted = true
}

func (f *failoverModel) loseSource() {
	source := f.clusters[f.source]
	if f.random.IntN(2) == 0 {
		source.Kill(0)
		f.revive = source.Run
	} else {
		source.Pause(0)
		f.revive = source.Resume
	}
}

func (f *failoverModel) restartMirror() {
	f.stopMirror()
	m := f.mirrorTo(1 - f.source)
	run := m.Run
	if f.random.IntN(2) == 0 {
		run = m.RunBothWays
	}
	ctx, cancel := context.WithCancel(f.Context())
	result := make(chan error, 1)
	go func() { result <- run(ctx) }()
	f.stop = func() error {
		defer cancel()
		if len(result) > 0 {
			return fmt.Errorf("the mirror has exited with %v", <-result)
		}
		cancel()
		return <-result
	}
}

func (f *failoverModel) stopMirror() {
	if f.stop != nil {
		stop := f.stop
		f.stop = nil
		must(f, stop())
	}
}

func (f *failoverModel) check() {
	due := f.failover && f.stop != nil && f.revive == nil
	pause := supersededWithin
	if !due || f.fenced {
		// Vary the point in its retries at which the next step finds the mirror.
		pause = time.Duration(f.random.Int64N(int64(12 * time.Second)))
	}
	time.Sleep(pause)
	if due && !f.fenced {
		f.fenced = true
		f.reached.Store("superseded", true)
	}
	if got := writable(f.T, f.clusters[1-f.source]); got != f.promoted {
		f.Fatalf("the standby is writable: %t", got)
	}
	if f.revive != nil {
		return
	}
	if got := writable(f.T, f.clusters[f.source]); got == f.fenced {
		f.Fatalf("the source is writable: %t; failover recorded: %t", got, f.failover)
	}
	if f.promoted && !f.failover && f.stop != nil {
		f.reached.Store("left writable", true)
	}
}

func writable(t *testing.T, cluster *servertest.Cluster) bool {
	t.Helper()
	c := cluster.Client(t)
	_, err := c.Set(t.Context(), root, nil)
	if !errors.Is(err, client.ErrNoAuth) {
		must(t, err)
	}
	must(t, c.Close(t.Context()))
	return err == nil
}

func TestFailoverRecordSurvivesRestores(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		m := p.mirror(t)
		_, err := FailOver(t.Context(), p.to, root, 0, false, time.Minute)
		must(t, err)
		time.Sleep(time.Minute) // virtual; the restored zxids then exceed the promotion's
		start(t, restored(t, p.source), restored(t, p.target)).await(t, "superseded")
		start(t, m.Source, m.Target).await(t, "superseded")
	})
}

func TestOutdatedFailoverSparesSourceThatForgotItsPromotion(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, ctx := newPair(t), t.Context()
		m := p.mirror(t)
		_, err := FailOver(ctx, p.to, root, 0, false, time.Minute)
		must(t, err)
		must(t, m.Reversed().Reset(ctx))
		_, err = FailOver(ctx, p.from, root, 0, false, time.Minute)
		must(t, err)
		must(t, plumbing.Mirror(ctx, p.from, wire.MirrorCommand{Action: wire.MirrorForget, Path: root}))
		p.start(t).await(t, "split")
		create(t, p.from, root+"/writable")
		start(t, restored(t, p.source), m.Target).await(t, "split")
	})
}

func TestFailoverSupersedesSourceDespiteUnrelatedPromotions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, ctx := newPair(t), t.Context()
		m := p.mirror(t)
		// The source has forgotten a promotion that precedes the failover.
		must(t, m.Switch(ctx, patient))
		must(t, m.Reversed().Switch(ctx, patient))
		must(t, plumbing.Mirror(ctx, p.from, wire.MirrorCommand{Action: wire.MirrorForget, Path: root}))
		time.Sleep(time.Minute) // virtual; each later jump of the zxids then exceeds the earlier ones
		_, err := FailOver(ctx, p.to, root, 0, false, time.Minute)
		must(t, err)
		time.Sleep(time.Minute)
		other := m.Reversed()
		other.Source.Path, other.Target.Path = create(t, p.to, "/other"), "/other"
		must(t, other.Reset(ctx))
		_, err = FailOver(ctx, p.from, "/other", 0, false, time.Minute)
		must(t, err)
		start(t, restored(t, p.source), m.Target).await(t, "superseded")
		p.start(t).await(t, "superseded")
	})
}
