package mirror

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/standby"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/wire"
)

const root = "/app"

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func configOf(c *servertest.Cluster) client.Config {
	return client.Config{Servers: c.Addrs(), DialContext: c.DialContext}
}

func sideOf(config client.Config) Side {
	return Side{Path: root, Dial: func(ctx context.Context) (*client.Client, error) { return client.Dial(ctx, config) }}
}

// running is a mirror on a goroutine of its own.
type running struct {
	stop func() error // cancels Run and returns its result
	done chan struct{}

	mu     sync.Mutex
	events []string
}

func start(t testing.TB, source, target Side) *running {
	r := &running{done: make(chan struct{})}
	m := &Mirror{Source: source, Target: target, Timeout: 10 * time.Second, Notify: func(e Event) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.events = append(r.events, e.Kind+": "+e.Message)
	}}
	ctx, cancel := context.WithCancel(t.Context())
	var err error
	go func() {
		defer close(r.done)
		err = m.Run(ctx)
	}()
	r.stop = func() error {
		cancel()
		<-r.done
		return err
	}
	t.Cleanup(func() { _ = r.stop() })
	return r
}

func (r *running) await(t testing.TB, text string) {
	t.Helper()
	testkit.Eventually(t, "an event with "+text, func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return slices.ContainsFunc(r.events, func(e string) bool { return strings.Contains(e, text) })
	})
}

func (r *running) wait() error {
	<-r.done
	return r.stop()
}

// pair is a source with an empty root, and a target.
type pair struct {
	source, target *servertest.Cluster
	from, to       *client.Client
}

func newPair(t *testing.T) *pair {
	p := &pair{source: servertest.StartVirtual(t, 1), target: servertest.StartVirtual(t, 1)}
	p.from, p.to = p.source.Client(t), p.target.Client(t)
	create(t, p.from, root)
	return p
}

func (p *pair) start(t *testing.T) *running {
	return start(t, sideOf(configOf(p.source)), sideOf(configOf(p.target)))
}

func create(t testing.TB, c *client.Client, path string, opts ...client.CreateOption) string {
	t.Helper()
	path, _, err := c.Create(t.Context(), path, nil, opts...)
	must(t, err)
	return path
}

func awaitNode(t testing.TB, c *client.Client, path string, want bool) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprintf("%s exists: %t", path, want), func() bool {
		_, exists, err := c.Exists(t.Context(), path)
		return err == nil && exists == want
	})
}

func stateOf(t testing.TB, c *client.Client) (wire.MirrorState, standby.State) {
	t.Helper()
	m, err := Find(t.Context(), c, root)
	must(t, err)
	return m, standby.StateOf(&m, time.Now())
}

func TestPromotionWithFrozenMirrorAndSilentSource(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		create(t, p.from, root+"/lease", client.TTL(time.Second))
		var session atomic.Uint64
		target := Side{Path: root, Dial: func(ctx context.Context) (*client.Client, error) {
			c, err := client.Dial(ctx, configOf(p.target))
			if err == nil {
				session.Store(uint64(c.Session().ID))
			}
			return c, err
		}}
		r := start(t, sideOf(configOf(p.source)), target)
		r.await(t, "following")
		p.target.HoldSession(client.SessionID(session.Load()))

		var fence client.Zxid
		var job string
		for range 50 {
			hold, err := recipes.NewLock(p.from, root+"/lock").Acquire(t.Context())
			must(t, err)
			fence, job = hold.Fence(), create(t, p.from, root+"/job-", client.Sequential())
			must(t, hold.Release(t.Context()))
		}
		p.source.Pause(0)
		time.Sleep(3 * time.Second)
		awaitNode(t, p.to, root+"/lease", true) // only the source may expire it
		if _, err := recipes.NewLock(p.to, root+"/lock").Acquire(t.Context()); !errors.Is(err, client.ErrNoAuth) {
			t.Fatalf("a lock in the standby: %v", err)
		}

		_, err := Promote(t.Context(), p.to, root, SequenceGapDefault, false, time.Minute)
		must(t, err)
		p.target.ReleaseSession(client.SessionID(session.Load()))
		r.await(t, "promoted")
		awaitNode(t, p.to, job, false)
		awaitNode(t, p.to, root+"/lease", false)
		hold, err := recipes.NewLock(p.to, root+"/lock").Acquire(t.Context())
		must(t, err)
		if next := create(t, p.to, root+"/job-", client.Sequential()); hold.Fence() <= fence || next <= job {
			t.Errorf("fence %v and %s follow the source's %v and %s", hold.Fence(), next, fence, job)
		}
		if node, err := p.to.Get(t.Context(), root); err != nil || node.Stat.Version != 0 {
			t.Errorf("a default promotion has changed the version: %+v, %v", node, err)
		}
		p.source.Resume(0)
		p.start(t).await(t, "split")
		awaitNode(t, p.to, job, false)
	})
}

func TestMirrorReportsOutageAndRecovers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		r := p.start(t)
		r.await(t, "following")
		p.source.Pause(0)
		r.await(t, "problem: source")
		if m, state := stateOf(t, p.to); state != standby.Stalled || m.Problem == "" {
			t.Errorf("with a silent source: %v, problem %q", state, m.Problem)
		}
		p.source.Resume(0)
		from := p.source.Client(t)
		must(t, from.Delete(t.Context(), root))
		awaitNode(t, p.to, root, false)
		create(t, from, root+"/again", client.Parents())
		awaitNode(t, p.to, root+"/again", true)
		if m, state := stateOf(t, p.to); state != standby.Following || m.Resyncs != 0 {
			t.Errorf("after the outage: %v, %d resynchronizations", state, m.Resyncs)
		}
	})
}

func TestFailedStartIsAProblemOfTheTarget(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		wantProblem := func(when string, want bool) {
			t.Helper()
			time.Sleep(2 * time.Second) // virtual; the server checks once a second
			problems := p.target.Server(0).Cluster(t.Context()).Problems
			got := slices.ContainsFunc(problems, func(p health.Problem) bool { return p.Code == health.MirrorStalled })
			if got != want || strings.Contains(fmt.Sprint(problems), root) {
				t.Errorf("%s: the problems are %v", when, problems)
			}
		}
		fail := func(source Side) {
			t.Helper()
			if start(t, source, sideOf(configOf(p.target))).wait() == nil {
				t.Fatal("the mirror has started")
			}
		}
		fail(Side{Path: root, Dial: func(context.Context) (*client.Client, error) { return nil, errors.New("unreachable") }})
		wantProblem("without a source", true)
		time.Sleep(10 * time.Minute)
		wantProblem("long after the last attempt", false)

		occupant := create(t, p.to, root+"/occupant", client.Parents())
		fail(sideOf(configOf(p.source)))
		wantProblem("with data in the target", true)
		must(t, p.to.Delete(t.Context(), occupant))
		p.start(t).await(t, "following")
		wantProblem("once it has started", false)
	})
}

func TestMirrorStopsWhenSourceIsReplaced(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, other := newPair(t), servertest.StartVirtual(t, 1)
		create(t, p.from, root+"/kept")
		create(t, other.Client(t), root+"/new", client.Parents())
		var current atomic.Pointer[servertest.Cluster]
		current.Store(p.source)
		source := sideOf(client.Config{Servers: []string{"127.0.0.1:1"}, DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			c := current.Load()
			return c.DialContext(ctx, network, c.Addrs()[0])
		}})
		target := sideOf(configOf(p.target))
		r := start(t, source, target)
		r.await(t, "following")
		current.Store(other)
		p.source.CutClients(0)
		if err := r.wait(); !errors.Is(err, ErrOtherSource) {
			t.Fatalf("Run: %v", err)
		}
		awaitNode(t, p.to, root+"/kept", true)
		must(t, (&Mirror{Source: source, Target: target, Timeout: time.Minute}).Reset(t.Context()))
		awaitNode(t, p.to, root+"/kept", false)
		awaitNode(t, p.to, root+"/new", true)
	})
}

func TestLagIncludesDelayOfBatchInTarget(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		m := &Mirror{Source: sideOf(configOf(p.source)), Target: sideOf(configOf(p.target)), Timeout: time.Minute}
		const delay = 2 * time.Second
		must(t, m.connected(t.Context(), func(l *link, ctx context.Context) error {
			must(t, l.checkTargetLevel(ctx)) // so that the delay falls on the batch
			p.target.HoldSession(l.target.Session().ID)
			time.AfterFunc(delay, func() { p.target.ReleaseSession(l.target.Session().ID) })
			return l.start(ctx, wire.MirrorStart, 0)
		}))
		state, _ := stateOf(t, p.to)
		if lag, known := standby.Lag(&state, time.Now()); !known || lag < delay {
			t.Errorf("lag %v (known: %t) after a delay of %v", lag, known, delay)
		}
	})
}

// A batch that is complete in the source can leave the target incomplete.
func TestMirrorAnnouncesFollowingOnlyIfTargetIsComplete(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		// Each level holds copies of the previous one. The last has more nodes than two batches may delete.
		level := create(t, p.to, "/leaf")
		for i, copies := range []int{12, 14, 14, 14, 6} {
			next := root
			if i < 4 {
				next = fmt.Sprint("/level", i)
			}
			create(t, p.to, next)
			for j := range copies {
				_, _, err := p.to.CopyTree(t.Context(), level, fmt.Sprint(next, "/", j))
				must(t, err)
			}
			level = next
		}
		ctx, cancel := context.WithCancel(t.Context())
		m := &Mirror{Source: sideOf(configOf(p.source)), Target: sideOf(configOf(p.target)), Timeout: time.Minute, Notify: func(e Event) {
			if e.Kind == string(standby.Following) {
				if _, state := stateOf(t, p.to); state != standby.Following {
					t.Errorf("%q while the standby is %s", e.Message, state)
				}
				cancel()
			}
		}}
		must(t, m.Reset(ctx))
		must(t, m.Run(ctx))
	})
}

func TestResetWaitsForResynchronizingSource(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		create(t, p.to, root+"/kept", client.Parents())
		incomplete := wire.Checkpoint{Next: "/"}
		must(t, plumbing.Mirror(t.Context(), p.from, wire.MirrorCommand{
			Action: wire.MirrorReset, Path: root, Batch: wire.MirrorBatch{Path: root, From: incomplete, To: incomplete},
		}))
		m := &Mirror{Source: sideOf(configOf(p.source)), Target: sideOf(configOf(p.target)), Timeout: time.Minute}
		m.Source.Path = root + "/typo"
		if err := m.Reset(t.Context()); err == nil {
			t.Error("Reset accepted a path whose existence is unknown")
		}
		create(t, p.to, root+"/writable")
	})
}
