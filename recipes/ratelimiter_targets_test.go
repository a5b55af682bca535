package recipes_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/checker/history"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// A limiterRig runs processes that share one bucket, on virtual time.
type limiterRig struct {
	*testing.T
	cluster *servertest.Cluster
	token   client.Secret
	disturb func()        // runs before the measurement, while the workers are busy
	second  time.Duration // the unit of the workload's rates and times

	rate    float64
	burst   int
	ctx     context.Context
	workers sync.WaitGroup
	taken   history.Tokens
	clients []*client.Client
}

const rigPath = teamRoot + "/limit"

func (r *limiterRig) limit(rate float64, burst int) { r.rate, r.burst = rate/r.second.Seconds(), burst }

func (r *limiterRig) process() *recipes.RateLimiter {
	c := r.cluster.Client(r.T, func(c *client.Config) { c.Token, c.SessionTimeout = r.token, time.Minute })
	r.clients = append(r.clients, c)
	return recipes.NewRateLimiter(c, rigPath, r.rate, r.burst)
}

// wait reports whether it took n tokens.
func (r *limiterRig) wait(ctx context.Context, l *recipes.RateLimiter, n int) bool {
	began := time.Now()
	err := l.Wait(ctx, n)
	if err == nil {
		r.taken.Add(began, n)
	} else if !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded) {
		r.Error(err)
	}
	return err == nil
}

// work starts processes that keep waiting for n tokens.
func (r *limiterRig) work(processes, n int) {
	for range processes {
		l := r.process()
		r.workers.Go(func() {
			for r.wait(r.ctx, l, n) {
			}
		})
	}
}

// overload asks for ten times the rate, in calls that give up after 2 s. Three clients spread them
// over the given number of limiters each.
func (r *limiterRig) overload(limiters, sizeMax int, withDeadline bool) {
	for i := range uint64(3) {
		all, random := []*recipes.RateLimiter{r.process()}, rand.New(rand.NewPCG(i, 0))
		for len(all) < limiters {
			all = append(all, recipes.NewRateLimiter(r.clients[i], rigPath, r.rate, r.burst))
		}
		r.workers.Go(func() {
			for r.ctx.Err() == nil {
				l, n := all[random.IntN(limiters)], 1+random.IntN(sizeMax)
				time.Sleep(time.Duration(random.ExpFloat64() * 0.3 * float64(n) / r.rate * float64(time.Second)))
				timeout := time.Hour
				if withDeadline {
					timeout = 2 * r.second
				}
				ctx, cancel := context.WithTimeout(r.ctx, timeout)
				time.AfterFunc(2*r.second, cancel)
				r.workers.Go(func() { r.wait(ctx, l, n) })
			}
		})
	}
}

// delivers checks the share of the rate that is taken during measure.
func (r *limiterRig) delivers(least float64, measure func()) {
	time.Sleep(2 * r.second)
	if r.disturb != nil {
		r.disturb()
	}
	began, before, writes := time.Now(), r.taken.Total(), r.writes()
	measure()
	tokens := float64(r.taken.Total() - before)
	r.atLeast("of the rate was delivered", tokens/time.Since(began).Seconds()/r.rate, least)
	r.Logf("%.2f writes per token", float64(r.writes()-writes)/tokens)
}

// writes returns the number of writes that all sessions have made, including rejected ones.
func (r *limiterRig) writes() (sum uint64) {
	for s, err := range r.clients[0].Sessions(within(r.T)) {
		must(r.T, err)
		sum += s.Writes
	}
	return sum
}

func (r *limiterRig) atLeast(what string, got, least float64) {
	r.Logf("%.0f%% %s", 100*got, what)
	if got < least {
		r.Errorf("want at least %.0f%%", 100*least)
	}
}

// servesFront checks the share of calls that succeed when a front end makes ten per second.
func (r *limiterRig) servesFront(least float64, call func(*recipes.RateLimiter) bool) {
	const calls = 150
	l, random, served := r.process(), rand.New(rand.NewPCG(1, 0)), 0.0
	r.delivers(0.9, func() {
		for range calls {
			time.Sleep(time.Duration(random.Int64N(int64(r.second / 5))))
			if call(l) {
				served++
			}
		}
	})
	r.atLeast("of the front end's calls succeeded", served/calls, least)
}

func (r *limiterRig) allow(l *recipes.RateLimiter) bool {
	began := time.Now()
	allowed, err := l.Allow(r.ctx, 1)
	must(r.T, err)
	if allowed {
		r.taken.Add(began, 1)
	}
	return allowed
}

func (r *limiterRig) waitBriefly(l *recipes.RateLimiter) bool {
	ctx, cancel := context.WithTimeout(r.ctx, r.second/5)
	defer cancel()
	return r.wait(ctx, l, 1)
}

var limiterTargets = map[string]func(r *limiterRig){
	"burst 1, three near": func(r *limiterRig) {
		r.limit(50, 1)
		r.work(3, 1)
		r.delivers(0.95, sleeping(5*r.second))
	},
	"burst 1, six at 80 ms": func(r *limiterRig) {
		r.limit(50, 1)
		r.cluster.Delay(40 * time.Millisecond)
		r.work(6, 1)
		r.delivers(0.95, sleeping(5*r.second))
	},
	"a waiter freezes": func(r *limiterRig) {
		r.limit(20, 20)
		healthy := r.process()
		r.work(1, 10)
		r.work(1, 1)
		frozen, longest := r.clients[1].Session().ID, time.Duration(0)
		r.delivers(0.85, func() {
			time.AfterFunc(time.Second, func() { r.cluster.HoldSession(frozen) })
			time.AfterFunc(4*time.Second, func() { r.cluster.ReleaseSession(frozen) })
			for range 80 {
				began := time.Now()
				r.wait(r.ctx, healthy, 1)
				longest = max(longest, time.Since(began))
			}
		})
		r.Logf("the longest wait took %v", longest)
		if longest > r.second*14/20 { // one call of each process, and the round trip
			r.Fail()
		}
	},
	"one batch worker and Allow": func(r *limiterRig) {
		r.limit(100, 100)
		r.work(1, 50)
		r.servesFront(0.85, r.allow)
	},
	"two batch workers and Allow": func(r *limiterRig) {
		least := 0.75
		if r.second > time.Second {
			// Two workers leave gaps only if both batches refill within 2 s. At such a rate, slow commits
			// often tell them too late whose turn it is.
			r.second, least = time.Second, 0.4
		}
		r.limit(100, 100)
		r.work(2, 50)
		r.servesFront(least, r.allow)
	},
	"one batch worker and Wait": func(r *limiterRig) {
		r.limit(100, 100)
		r.work(1, 50)
		r.servesFront(0.75, r.waitBriefly)
	},
	"callers cancel": func(r *limiterRig) {
		r.limit(20, 5)
		r.overload(1, 1, false)
		r.delivers(0.9, sleeping(10*r.second))
	},
	"callers of all sizes cancel": func(r *limiterRig) {
		r.limit(20, 5)
		r.overload(1, 5, false)
		r.delivers(0.9, sleeping(10*r.second))
	},
	"callers with their own limiters cancel": func(r *limiterRig) {
		r.limit(5, 5)
		r.overload(1000, 1, false)
		r.delivers(0.9, sleeping(10*r.second))
	},
	"a batch worker with deadlines and Allow": func(r *limiterRig) {
		r.limit(100, 100)
		l := r.process()
		r.workers.Go(func() {
			for r.ctx.Err() == nil {
				ctx, cancel := context.WithTimeout(r.ctx, r.second)
				r.wait(ctx, l, 50)
				cancel()
			}
		})
		r.servesFront(0.85, r.allow)
	},
	"callers have deadlines": func(r *limiterRig) {
		r.limit(20, 5)
		r.overload(1, 1, true)
		r.delivers(0.9, sleeping(10*r.second))
	},
}

var limiterConditions = map[string]func(r *limiterRig){
	"healthy": func(r *limiterRig) { r.cluster = servertest.StartVirtual(r.T, 1) },
	"after a leader kill": func(r *limiterRig) {
		r.cluster = servertest.StartVirtual(r.T, 3)
		r.disturb = func() {
			r.cluster.Kill(r.cluster.Leader())
			for _, c := range r.clients {
				must(r.T, c.Sync(within(r.T)))
			}
		}
	},
	"commits of 400 ms": func(r *limiterRig) {
		r.cluster = servertest.StartVirtual(r.T, 3)
		r.cluster.DelayPeers(200 * time.Millisecond)
		r.second = 12 * time.Second
	},
	"confined at a full quota": func(r *limiterRig) {
		team := newLimitedTeam(r.T, 1)
		r.cluster, r.token = team.cluster, team.token
		r.disturb = func() { team.limit(admin.NamespaceSpec{Nodes: 1, Bytes: 1}) }
	},
}

func TestRateLimiterMeetsTargets(t *testing.T) {
	for condition, prepare := range limiterConditions {
		for target, run := range limiterTargets {
			t.Run(condition+"/"+target, func(t *testing.T) {
				if condition != "healthy" {
					testkit.SkipSlow(t)
				}
				bubble.Test(t, func(t *testing.T) {
					ctx, stop := context.WithCancel(t.Context())
					r := &limiterRig{T: t, ctx: ctx, second: time.Second}
					defer r.workers.Wait()
					defer stop()
					prepare(r)
					r.cluster.Delay(time.Millisecond)
					run(r)
					must(t, r.taken.Check(r.rate, float64(r.burst)))
				})
			})
		}
	}
}
