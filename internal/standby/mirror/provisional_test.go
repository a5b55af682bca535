package mirror

import (
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
)

func TestPromotionKeepsOnlyStoredLimits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, ctx := newPair(t), t.Context()
		p.start(t).await(t, "following")
		for _, dir := range []string{root + "/default", root + "/stored"} {
			_, err := recipes.NewSemaphore(p.from, dir+"/semaphore", 2).Acquire(ctx, 1)
			must(t, err)
			must(t, recipes.NewRateLimiter(p.from, dir+"/limiter", 1, 1).Wait(ctx, 1))
		}
		awaitNode(t, p.to, root+"/stored/limiter", true)
		must(t, recipes.NewSemaphore(p.from, root+"/stored/semaphore", 0).SetPermits(ctx, 3))
		must(t, recipes.NewRateLimiter(p.from, root+"/stored/limiter", 1, 1).SetLimit(ctx, 2, 2))
		awaitNode(t, p.to, create(t, p.from, root+"/last"), true)
		_, err := Promote(ctx, p.to, root, 0, false, time.Minute)
		must(t, err)
		time.Sleep(2 * time.Minute) // virtual time
		for path, want := range map[string]bool{"/default": false, "/stored/semaphore": true, "/stored/limiter": true} {
			if _, exists, err := p.to.Exists(ctx, root+path); exists != want || err != nil {
				t.Errorf("%s exists: %t, want %t; error: %v", path, exists, want, err)
			}
		}
	})
}
