package contract

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

// TestBreakKeepsRecipesCorrect leaves every recipe running on a client that replaces its session.
func TestBreakKeepsRecipesCorrect(t *testing.T) {
	eachBreak(t, func(d *disaster) []crossing {
		s := newScenarioIn(d.T, d.deployment, d.operator, Administrator)
		all := append(s.holders(), s.partitioner(), s.queue(), s.barrier(), s.followers(), s.registrations(), s.records(), s.quotaChange())
		if !isFromZooKeeper(s.T) { // the nodes keep their zxids, and ZooKeeper has no leases
			all = append(all, s.lease())
		}
		return all
	})
}

// must unwraps the result of a call that has no reason to fail.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// nothingLost is a crossing without lost writes.
func nothingLost(check func()) crossing { return func() func() { return check } }

type recipeHold interface {
	Err() error
	Fence() client.Zxid
	Checks() []client.Op
}

// wantFenced sends old's guards without asking it, as a holder that was paused would.
func (s *scenario) wantFenced(name string, old recipeHold) {
	s.Helper()
	_, err := s.operator.Multi(s.ctx, append(old.Checks(), client.SetOp(s.node, nil))...)
	s.want("write under the former "+name, nativeError(err), ErrRejected)
}

func (s *scenario) holders() (all []crossing) {
	c, ctx := s.operator, s.ctx
	for name, acquire := range map[string]func(path string) (recipeHold, error){
		"lock": func(p string) (recipeHold, error) { return recipes.NewLock(c, p).Acquire(ctx) },
		"multi-lock": func(p string) (recipeHold, error) {
			return recipes.NewMultiLock(c, []string{p + "/a", p + "/b"}).Acquire(ctx)
		},
		"reentrant":  func(p string) (recipeHold, error) { return recipes.NewReentrantLock(c, p).Acquire(ctx) },
		"reader":     func(p string) (recipeHold, error) { return recipes.NewRWLock(c, p).Read(ctx) },
		"writer":     func(p string) (recipeHold, error) { return recipes.NewRWLock(c, p).Write(ctx) },
		"permit":     func(p string) (recipeHold, error) { return recipes.NewSemaphore(c, p, 1).Acquire(ctx, 1) },
		"leader":     func(p string) (recipeHold, error) { return recipes.NewElection(c, p).Campaign(ctx, nil) },
		"attendance": func(p string) (recipeHold, error) { return recipes.NewDoubleBarrier(c, p, 1).Enter(ctx) },
	} {
		old := must(acquire("/" + name))
		all = append(all, nothingLost(func() {
			testkit.Eventually(s, "the loss of the "+name, func() bool { return old.Err() != nil })
			gate := recipes.NewZnodeGate(c, "/gate")
			s.ok(name, gate.Admit(ctx, name, must(acquire("/"+name)).Fence()))
			s.want(name, gate.Admit(ctx, name, old.Fence()), recipes.ErrFenced)
			s.wantFenced(name, old)
		}))
	}
	return all
}

func (s *scenario) lease() crossing {
	lease := recipes.NewLease(s.operator, "/lease")
	first := must(lease.TryAcquire(s.ctx, []byte("first"), time.Hour))
	return func() func() {
		s.ok("delete", s.operator.Delete(s.ctx, "/lease"))
		second := must(lease.TryAcquire(s.ctx, []byte("second"), time.Hour))
		return func() {
			s.wantFenced("superseded lease", first)
			s.wantFenced("lost lease", second)
			_, err := lease.TryAcquire(s.ctx, nil, time.Hour)
			s.want("lease before its time is up", err, recipes.ErrHeld)
		}
	}
}

func (s *scenario) partitioner() crossing {
	owned := must(recipes.NewPartitioner(s.operator, "/partitions", []string{"only"}).Join(s.ctx, "member"))
	old := <-owned.C()
	return nothingLost(func() {
		s.wantFenced("partition", old)
		testkit.Eventually(s, "the loss of the partition", func() bool { return old.Err() != nil })
		_ = old.Release(s.ctx) // it is lost
		select {
		case next, open := <-owned.C():
			if open && next.Fence() <= old.Fence() || !open && owned.Err() == nil {
				s.Errorf("partition %+v follows fence %v: %v", next, old.Fence(), owned.Err())
			}
		case <-s.ctx.Done():
			s.Error("the member neither got its partition back nor failed")
		}
	})
}

func (s *scenario) queue() crossing {
	queue := recipes.NewQueue(s.operator, "/queue")
	must(queue.Put(s.ctx, []byte("taken")))
	must(queue.Put(s.ctx, []byte("waiting")))
	old := must(queue.Take(s.ctx))
	return nothingLost(func() {
		for _, want := range []int64{2, 1} {
			if job := must(queue.Take(s.ctx)); job.Attempt() != want {
				s.Errorf("job %q has attempt %d, want %d", job.Data(), job.Attempt(), want)
			}
		}
		s.wantFenced("delivery", old)
	})
}

func (s *scenario) barrier() crossing {
	barrier := recipes.NewBarrier(s.operator, "/barrier")
	s.ok("raise", barrier.Raise(s.ctx))
	passed := make(chan error, 1)
	go func() { passed <- barrier.Wait(s.ctx) }()
	return nothingLost(func() {
		select {
		case err := <-passed:
			s.Fatalf("the wait ended while the barrier was up: %v", err)
		case <-time.After(brief):
		}
		s.ok("lift", barrier.Lift(s.ctx))
		s.ok("wait", <-passed)
	})
}

// followers checks that whatever follows a value goes back to the one that has survived.
func (s *scenario) followers() crossing {
	c, ctx := s.operator, s.ctx
	config, value := recipes.NewConfig[string](c, "/followed/config"), recipes.NewValue[string](c, "/followed/value")
	set := func(text string) client.Zxid {
		must(config.Set(ctx, text))
		return must(value.Set(ctx, text))
	}
	set("kept")
	configs, values, cache := must(config.Watch(ctx)), must(value.Watch(ctx)), must(recipes.NewCache(ctx, c, "/followed"))
	await := func(text string) {
		testkit.Eventually(s, "the configuration "+text, func() bool { v, _ := configs.Value(); return v.Value == text })
		testkit.Eventually(s, "the value "+text, func() bool { v, _ := values.State(); return v.Value == text })
		testkit.Eventually(s, "the cached node "+text, func() bool {
			view, _ := cache.View()
			cached, _ := view.Get("/followed/value")
			return cached.Stat == must(c.Get(ctx, "/followed/value")).Stat
		})
	}
	election := recipes.NewElection(c, "/observed")
	terms := must(election.Observe(ctx))
	awaitLeader := func(want string) {
		for term := range terms.C() {
			if string(term.Value) == want {
				return
			}
		}
		s.Fatalf("waiting for leader %q: %v", want, terms.Err())
	}
	context.AfterFunc(ctx, terms.Close)
	return func() func() {
		lost := set("lost")
		await("lost")
		must(election.Campaign(ctx, []byte("lost")))
		awaitLeader("lost")
		return func() {
			await("kept")
			awaitLeader("")
			if _, swapped, err := value.CompareAndSet(ctx, lost, "stale"); swapped || err != nil {
				s.Errorf("swap of the lost value: %t, %v", swapped, err)
			}
			if next := must(config.Set(ctx, "next")); next.Version != 2 {
				s.Errorf("the second surviving version has number %d", next.Version)
			}
		}
	}
}

// registrations checks that members and instances return with the next session.
func (s *scenario) registrations() crossing {
	group, registry := recipes.NewGroup(s.operator, "/group"), recipes.NewRegistry(s.operator, "/services")
	member := must(group.Join(s.ctx, "member", nil))
	instance := must(registry.Register(s.ctx, recipes.Service{Name: "web", ID: "1", Address: "127.0.0.1:80"}))
	members, discovery := must(group.Watch(s.ctx)), must(registry.Watch(s.ctx, "web"))
	before, session := s.operator.LastZxid(), s.operator.Session().ID
	return nothingLost(func() {
		if s.operator.Session().ID == session { // to a session that survives, the reset has deleted its nodes
			testkit.Eventually(s, "the loss of both", func() bool { return member.Err() != nil && instance.Err() != nil })
			return
		}
		testkit.Eventually(s, "the member", func() bool { all, _ := members.Members(); return len(all) == 1 && all[0].Joined > before })
		testkit.Eventually(s, "the instance", func() bool { all, _ := discovery.Instances(); return len(all) == 1 && all[0].Zxid > before })
	})
}

// records checks that the recipes which keep data continue from what has survived.
func (s *scenario) records() crossing {
	c, ctx := s.operator, s.ctx
	counter, sequencer := recipes.NewCounter(c, "/counter"), recipes.NewSequencer(c, "/sequencer")
	limiter, commit := recipes.NewRateLimiter(c, "/limiter", 0.001, 1), recipes.NewTwoPhase(c, "/commit")
	once := func() (ran bool) {
		_, ran, err := recipes.NewOnce(c, "/once", time.Hour).Do(ctx, "key", func(context.Context, *recipes.Hold) ([]byte, []client.Op, error) {
			return nil, nil, nil
		})
		s.ok("once", err)
		return ran
	}
	once()
	must(counter.Add(ctx, 1))
	must(limiter.Allow(ctx, 1))
	number := must(sequencer.Next(ctx))
	s.ok("vote", errors.Join(commit.Begin(ctx, "id", []string{"a", "b"}, nil), commit.Vote(ctx, "id", "a", true)))
	awaited := make(chan error, 1)
	go func() {
		_, err := commit.Await(ctx, "id")
		awaited <- err
	}()
	return func() func() {
		must(counter.Add(ctx, 10))
		return func() {
			s.ok("vote", commit.Vote(ctx, "id", "b", true))
			got := [...]any{once(), must(counter.Add(ctx, 1)), must(limiter.Allow(ctx, 1)), must(sequencer.Next(ctx)) > number, must(commit.Decide(ctx, "id"))}
			if want := [...]any{false, int64(2), false, true, recipes.Committed}; got != want {
				s.Errorf("once, counter, limiter, sequencer and decision: got %v, want %v", got, want)
			}
			s.ok("await", <-awaited)
		}
	}
}

// quotaChange reads a lost write before the break, and writes once another has taken its version.
func (s *scenario) quotaChange() crossing {
	change := func(f func(*access.Quota)) error { return admin.ChangeQuota(s.ctx, s.operator, "/limited", f) }
	s.ok("set a quota", change(func(q *access.Quota) { q.Nodes.Soft = 1 }))
	return func() func() {
		s.ok("lost change", change(func(q *access.Quota) { q.Nodes.Soft = 2 }))
		read, resume, done := make(chan struct{}), make(chan struct{}), make(chan error, 1)
		pause := sync.OnceFunc(func() {
			close(read)
			<-resume
		})
		go func() {
			done <- change(func(q *access.Quota) {
				pause()
				q.Bytes.Soft = 100
			})
		}()
		select {
		case <-read:
		case err := <-done:
			s.Fatalf("the change ended before it read the quota: %v", err)
		}
		return func() {
			s.ok("later change", change(func(q *access.Quota) { q.Nodes.Soft = 3 }))
			close(resume)
			s.ok("paused change", <-done)
			if got := must(s.operator.Quotas(s.ctx, "/limited")); len(got) != 1 || got[0].Nodes.Soft != 3 || got[0].Bytes.Soft != 100 {
				s.Errorf("a change has overwritten one that it never read: %+v", got)
			}
		}
	}
}
