package mirror

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/standby"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/wire"
)

var patient = Patience{Wait: WaitDefault}

// mirror returns a mirror of p whose target is a standby. No process keeps it current.
func (p *pair) mirror(t *testing.T) *Mirror {
	m := &Mirror{Source: sideOf(configOf(p.source)), Target: sideOf(configOf(p.target)), Timeout: 10 * time.Second, Notify: func(Event) {}}
	m.Source.Address, m.Target.Address = "east:7181", "west:7181"
	must(t, m.Reset(t.Context()))
	return m
}

func wantReadOnly(t *testing.T, c *client.Client, detail string) {
	t.Helper()
	if _, err := c.Set(t.Context(), root, nil); !errors.Is(err, client.ErrNoAuth) || !strings.Contains(err.Error(), detail) {
		t.Fatalf("a write returns %v, want %q", err, detail)
	}
}

func awaitState(t *testing.T, c *client.Client, want standby.State) {
	t.Helper()
	testkit.Eventually(t, "the state "+string(want), func() bool {
		m, err := Find(t.Context(), c, root)
		return err == nil && standby.StateOf(&m, time.Now()) == want
	})
}

// switchInBackground returns a function that waits for the result.
func switchInBackground(ctx context.Context, m *Mirror) func() error {
	result := make(chan error, 1)
	go func() { result <- m.Switch(ctx, patient) }()
	return func() error { return <-result }
}

func TestSwitchKeepsWritesAndCounters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, ctx := newPair(t), t.Context()
		m := p.mirror(t)
		create(t, p.from, root+"/job-", client.Sequential())
		keyed := client.WithIdempotencyKey(ctx, "applied")
		_, err := p.from.Set(keyed, root, []byte("last"))
		must(t, err)
		must(t, m.Switch(ctx, patient))
		must(t, m.Switch(ctx, patient))

		wantReadOnly(t, p.from, "its data has moved to west:7181")
		if _, err := p.to.Set(keyed, root, []byte("last")); !errors.Is(err, client.ErrForgotten) {
			t.Errorf("the retry of an applied write returns %v", err)
		}
		_, err = p.to.Set(ctx, root, nil, client.IfVersion(1))
		must(t, err)
		if path := create(t, p.to, root+"/job-", client.Sequential()); path != root+"/job-0000000001" {
			t.Errorf("the next job is %s", path)
		}
		if record, _ := stateOf(t, p.to); !record.Drained {
			t.Errorf("the record %+v does not say that the promotion was lossless", record)
		}

		rejected := client.WithIdempotencyKey(ctx, "rejected")
		if _, err := p.from.Set(rejected, root, nil); !errors.Is(err, client.ErrNoAuth) {
			t.Fatal(err)
		}
		must(t, m.Reversed().Switch(ctx, patient))
		wantReadOnly(t, p.to, "its data has moved to east:7181")
		_, err = p.from.Set(rejected, root, nil)
		must(t, err)
		awaitNode(t, p.from, root+"/job-0000000001", true)
	})
}

// A holder that is cut off from its cluster learns nothing, and relies on its lock until its timeout.
func TestSwitchOutwaitsHolders(t *testing.T) {
	for _, silent := range []bool{false, true} {
		t.Run(fmt.Sprint("silent=", silent), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				p, ctx := newPair(t), t.Context()
				m := p.mirror(t)
				holder := p.source.Client(t)
				var holds []*recipes.Hold
				for _, path := range []string{root + "/lock", "/elsewhere"} {
					hold, err := recipes.NewLock(holder, path).Acquire(ctx)
					must(t, err)
					holds = append(holds, hold)
				}
				bystander, err := recipes.NewLock(p.from, "/application").Acquire(ctx)
				must(t, err)
				if silent {
					p.source.HoldSession(holder.Session().ID)
					defer p.source.ReleaseSession(holder.Session().ID)
				}
				must(t, m.Switch(ctx, patient))
				next, err := recipes.NewLock(p.to, root+"/lock").TryAcquire(ctx)
				must(t, err)
				for _, hold := range holds {
					if hold.Context().Err() == nil || hold.Fence() >= next.Fence() {
						t.Errorf("the hold with fence %v has %v, and the next has %v", hold.Fence(), hold.Context().Err(), next.Fence())
					}
				}
				must(t, context.Cause(bystander.Context()))
			})
		})
	}
}

func TestSwitchLetsHoldersRelease(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, ctx := newPair(t), t.Context()
		m := p.mirror(t)
		hold, err := recipes.NewLock(p.from, root+"/lock").Acquire(ctx)
		must(t, err)
		session := p.from.Session().ID
		wait := switchInBackground(ctx, m)
		awaitState(t, p.from, standby.Switching)
		if _, err := p.from.Set(ctx, root, nil); !errors.Is(err, client.ErrThrottled) || !strings.Contains(err.Error(), "during a switch-over to west:7181") {
			t.Errorf("a write returns %v", err)
		}
		if _, err := recipes.NewLock(p.from, root+"/other").TryAcquire(ctx); !errors.Is(err, client.ErrThrottled) {
			t.Errorf("a frozen source admits a holder: %v", err)
		}
		must(t, hold.Release(ctx))
		must(t, wait())
		if info := p.from.Session(); info.ID != session || !info.Valid() {
			t.Error("a session without locks was lost")
		}
	})
}

func TestSwitchChecksHoldersFirst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, ctx := newPair(t), t.Context()
		m := p.mirror(t)
		create(t, p.source.Client(t, func(c *client.Config) { c.SessionTimeout = 5 * time.Minute }), root+"/slow", client.Ephemeral())
		if err := m.Switch(ctx, patient); !errors.Is(err, ErrHolders) || !strings.Contains(err.Error(), "/app/slow would take 300 s") {
			t.Fatal(err)
		}
		create(t, p.from, root+"/writable")
		must(t, m.Switch(ctx, Patience{Wait: WaitDefault, Force: true}))
		awaitNode(t, p.from, root+"/slow", false)
	})
}

func TestSwitchThawsAfterFailure(t *testing.T) {
	for name, fail := range map[string]func(*pair, context.CancelFunc){
		"interrupt":    func(_ *pair, cancel context.CancelFunc) { cancel() },
		"lost standby": func(p *pair, _ context.CancelFunc) { p.target.Kill(0) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				p := newPair(t)
				m := p.mirror(t)
				m.Timeout = 2 * time.Second
				holder := p.source.Client(t, func(c *client.Config) { c.SessionTimeout = time.Minute })
				hold, err := recipes.NewLock(holder, root+"/lock").Acquire(t.Context())
				must(t, err)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				wait := switchInBackground(ctx, m)
				testkit.Eventually(t, "the holder is disconnected", func() bool {
					state, _ := holder.State()
					return state != client.Connected
				})
				fail(p, cancel)
				if _, unfinished := errors.AsType[*UnfinishedError](wait()); unfinished {
					t.Fatal("the source stays read-only")
				}
				_, err = hold.Commit(t.Context(), client.SetOp(root, nil))
				must(t, err)
				if _, err := Find(t.Context(), p.from, root); !errors.Is(err, ErrNoMirror) {
					t.Errorf("the source keeps a record: %v", err)
				}
			})
		})
	}
}

func TestSupersededSourceSurvivesRestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, ctx := newPair(t), t.Context()
		m := p.mirror(t)
		create(t, p.from, root+"/lost")
		holder := p.source.Client(t)
		create(t, holder, root+"/holder", client.Ephemeral())
		if err := m.Supersede(ctx, false); err == nil {
			t.Fatal("the source of a standby was superseded")
		}
		_, err := Promote(ctx, p.to, root, SequenceGapDefault, false, time.Minute)
		must(t, err)
		must(t, m.Supersede(ctx, false))
		must(t, m.Supersede(ctx, false))
		p.source.Kill(0)
		p.source.Run(0)
		wantReadOnly(t, p.from, "its data has moved to west:7181")
		awaitNode(t, p.source.Client(t, func(c *client.Config) { c.Level = client.Stale }), root+"/holder", false)

		if err := m.Switch(ctx, patient); err == nil || !strings.Contains(err.Error(), "never mirrored") {
			t.Errorf("a switch-over discards unmirrored writes: %v", err)
		}
		if err := plumbing.Mirror(ctx, p.from, wire.MirrorCommand{Action: wire.MirrorForget, Path: root}); !errors.Is(err, client.ErrBadArguments) {
			t.Errorf("forget: %v", err)
		}
		if _, err := Promote(ctx, p.from, root, 0, false, time.Minute); !errors.Is(err, client.ErrMismatch) {
			t.Errorf("promote without force: %v", err)
		}
		_, err = Promote(ctx, p.from, root, 0, true, time.Minute)
		must(t, err)
		if create(t, p.from, root+"/writable"); p.from.LastZxid() <= p.to.LastZxid() {
			t.Error("the fences fall")
		}
		if err := m.Supersede(ctx, false); !errors.Is(err, ErrPromotedLater) {
			t.Errorf("an outdated command supersedes the later promotion: %v", err)
		}
		must(t, m.Supersede(ctx, true))
		wantReadOnly(t, p.from, "its data has moved to west:7181")
	})
}

func TestMirrorBothWaysFollowsSwitches(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		m := p.mirror(t)
		ctx, cancel := context.WithCancel(t.Context())
		result, follower := make(chan error), *m
		go func() { result <- follower.RunBothWays(ctx) }()
		for range 3 {
			must(t, m.Switch(ctx, patient))
			m, p.from, p.to = m.Reversed(), p.to, p.from
			awaitNode(t, p.to, create(t, p.from, root+"/n-", client.Sequential()), true)
		}
		cancel()
		must(t, <-result)
	})
}

// The middle of a chain is a standby, but not of the chain's promoted end.
func TestMirrorBothWaysWaitsInChain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.mirror(t)
		end := servertest.StartVirtual(t, 1)
		m := (&pair{source: p.target, target: end}).mirror(t)
		_, err := Promote(t.Context(), end.Client(t), root, 0, false, time.Minute)
		must(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		must(t, m.RunBothWays(ctx))
		if record, _ := stateOf(t, p.to); record.Problem != "" {
			t.Errorf("the middle has the problem %q", record.Problem)
		}
	})
}

// countingAccess is an [Access] whose check fails while refusal is set.
type countingAccess struct {
	refusal atomic.Pointer[error]
	copies  atomic.Int64
}

func (a *countingAccess) Check(_, _ *client.Client) error {
	if refusal := a.refusal.Load(); refusal != nil {
		return *refusal
	}
	return nil
}

func (a *countingAccess) Revoked(_, _ *client.Client, _ int64) ([]string, error) { return nil, nil }

func (a *countingAccess) Differences(_, _ *client.Client) (int, error) { return 0, nil }

func (a *countingAccess) Copy(_, _ *client.Client, _ string) error {
	a.copies.Add(1)
	return nil
}

func TestAccessIsCheckedOnceAndCopiedByOneMirror(t *testing.T) {
	superUser := filepath.Join(t.TempDir(), "super-user")
	must(t, os.WriteFile(superUser, []byte("root:secret"), 0o600))
	bubble.Test(t, func(t *testing.T) {
		var sides [2]Side
		var clients [2]*client.Client
		for i := range sides {
			config := configOf(servertest.StartVirtual(t, 1, func(c *server.Config) { c.SuperUserFile = superUser }))
			config.User, config.Password, config.InsecureLogin = "root", client.NewSecret("secret"), true
			sides[i], clients[i] = sideOf(config), dial(t, config)
		}
		// runFor runs a mirror of path on an existing standby, and returns its problem.
		runFor := func(path string, a *countingAccess) string {
			m := &Mirror{Source: sides[0], Target: sides[1], Timeout: time.Minute, Notify: func(Event) {}, Access: a}
			m.Source.Path, m.Target.Path = path, path
			if _, err := Find(t.Context(), clients[1], path); err != nil {
				create(t, clients[0], path)
				must(t, m.Reset(t.Context()))
			}
			ctx, cancel := context.WithTimeout(t.Context(), 5*retryPause/2)
			defer cancel()
			must(t, m.Run(ctx))
			record, err := Find(t.Context(), clients[1], path)
			must(t, err)
			return record.Problem
		}
		var first, second countingAccess
		refusal := errors.New("the standby has its own users")
		first.refusal.Store(&refusal)
		if problem := runFor("/p", &first); !strings.Contains(problem, refusal.Error()) || first.copies.Load() > 0 {
			t.Errorf("despite a failed check: %d copies, and the problem %q", first.copies.Load(), problem)
		}
		first.refusal.Store(nil)
		runFor("/p", &first)
		first.refusal.Store(&refusal) // as after a revocation while no mirror was running
		if problem := runFor("/p", &first); problem != "" || first.copies.Load() != 2 {
			t.Errorf("after a restart: %d copies, and the problem %q", first.copies.Load(), problem)
		}
		if problem := runFor("/q", &second); !strings.Contains(problem, "/p already copies") || second.copies.Load() > 0 {
			t.Errorf("a second mirror: %d copies, and the problem %q", second.copies.Load(), problem)
		}
	})
}

func TestMirrorBothWaysReportsSplit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		m := p.mirror(t)
		ctx, cancel := context.WithCancel(t.Context())
		result, follower := make(chan error), *m
		go func() { result <- follower.RunBothWays(ctx) }()
		_, err := Promote(ctx, p.to, root, 0, false, time.Minute)
		must(t, err)
		awaitState(t, p.to, standby.Split)
		must(t, m.Reversed().Reset(ctx))
		awaitState(t, p.to, standby.Promoted)
		awaitNode(t, p.from, create(t, p.to, root+"/mirrored-back"), true)
		cancel()
		must(t, <-result)
	})
}
