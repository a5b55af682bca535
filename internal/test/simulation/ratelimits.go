package simulation

import (
	"context"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/schema/tokenbucket"
	"github.com/coxswain-io/coxswain/internal/test/checker/history"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/session"
)

const (
	limiterPath = foreignPrefix + "limiter"

	// The burst takes longer to refill than a run lasts, so a bucket that is wrongly filled shows.
	limiterRate  = 2
	limiterBurst = 2000

	// limiterExcess is what the servers' clocks may add when they drift and leap: the tokens of the
	// cluster clock's largest slack.
	limiterExcess = limiterRate * session.SlackMaxMS / 1000
)

func (s site) bucketPath() string { return nodepath.Rebase(limiterPath, "/", s.root) }

// takeTokens keeps the site's bucket empty, and checks the limit on all calls in taken.
func (s site) takeTokens(ctx context.Context, taken *history.Tokens) {
	s.inSessions(ctx, thinkMean, func(ctx context.Context, c *client.Client) {
		l := recipes.NewRateLimiter(c, s.bucketPath(), limiterRate, limiterBurst)
		began, n := time.Now(), limiterBurst
		allowed, _ := l.Allow(ctx, n) // faults may fail any call
		if !allowed {
			n = 1 + s.rng.IntN(4)
			allowed = l.Wait(ctx, n) == nil
		}
		if allowed {
			taken.Add(began, n)
			s.count("tokens taken")
		}
		if err := taken.Check(limiterRate, limiterBurst+limiterExcess); err != nil {
			s.fail("J2: %v", err)
		}
	})
}

// takeTokensAfterBreak checks that a healthy site refills the bucket that it has inherited, and only
// for the time that has passed.
func (s site) takeTokensAfterBreak() {
	node := s.truth.st.Tree().Get(s.bucketPath())
	if node == nil {
		return // the copy is older than the bucket
	}
	inherited, _ := tokenbucket.Parse(node.Data())
	s.setUp(func(ctx context.Context, c *client.Client) error {
		results, err := c.Multi(ctx, plumbing.ReserveOp(s.bucketPath(), tokenbucket.Reserve()))
		if err != nil {
			return err
		}
		refilled, _ := tokenbucket.Parse(results[0].Data)
		want := inherited.LevelAfter(float64(results[0].Stat.MtimeMS-inherited.WallMS) / 1000)
		moved := refilled.Cluster != inherited.Cluster
		if refilled.Level > want+limiterExcess || moved && refilled.Level < want-limiterExcess {
			s.fail("J2: the bucket %s was refilled to %s", node.Data(), results[0].Data)
		}
		s.count("buckets inherited")
		return nil
	})
}
