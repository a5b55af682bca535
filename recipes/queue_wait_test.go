package recipes_test

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// wantConsumers checks the number of consumers that wait at /q, once all have come to rest.
func wantConsumers(t *testing.T, c *client.Client, want int64) {
	t.Helper()
	time.Sleep(restTime)
	if stat, _, err := c.Exists(t.Context(), "/q/consumers"); err != nil || stat.NumChildren != want {
		t.Fatalf("%d consumers wait, want %d: %v", stat.NumChildren, want, err)
	}
}

func TestWaitingWorkersTakeTurnsInFourCommitsPerJob(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const workers, jobs = 3, 9
		cluster := servertest.StartVirtual(t, 1)
		c, ran := cluster.Client(t), make(chan int)
		for i := range workers {
			defer consume(t, recipes.NewQueue(cluster.Client(t), "/q"), recipes.WorkerOptions{}, func(context.Context, *recipes.Delivery) error {
				ran <- i
				return nil
			})()
			wantConsumers(t, c, int64(i+1))
		}
		for job := range jobs {
			before := cluster.Server(0).Status().Zxid
			put(t, recipes.NewQueue(c, "/q"), strconv.Itoa(job))
			if worker := <-ran; worker != job%workers {
				t.Errorf("worker %d ran job %d", worker, job)
			}
			wantConsumers(t, c, workers)
			// These are the put, the claim, the acknowledgment and rejoining the consumers.
			if commits := cluster.Server(0).Status().Zxid - before; commits != 4 {
				t.Errorf("job %d took %d commits", job, commits)
			}
		}
	})
}

// The consumer's node and the claim belong to different sessions, as in the gateway.
func TestTakeForLeavesConsumersHoweverClaimEnds(t *testing.T) {
	errUnknown := errors.New("the response was lost")
	type scene struct {
		cluster              *servertest.Cluster
		root, waiter, worker *client.Client
	}
	for name, test := range map[string]struct {
		before   func(*testing.T, scene) // runs just before the first claim
		lost     bool                    // the claim is applied, but reports errUnknown
		attempts int
		want     error
	}{
		"claimed":         {attempts: 1},
		"unknown outcome": {attempts: 1, lost: true, want: errUnknown},
		"worker may not delete the node": {attempts: 2, before: func(t *testing.T, s scene) {
			must(t, errorOf(s.root.SetACL(t.Context(), "/q/consumers", access.List{{Perms: access.Read | access.Create, ID: access.Anyone}})))
		}},
		"node deleted": {attempts: 2, before: func(t *testing.T, s scene) {
			must(t, errorOf(s.root.Multi(t.Context(), client.DeleteTreeOp("/q/consumers"))))
		}},
		"worker's session expired": {attempts: 1, want: client.ErrSessionExpired, before: func(t *testing.T, s scene) {
			s.cluster.ExpireSession(s.worker.Session().ID)
		}},
		"rival claims first": {attempts: 2, before: func(t *testing.T, s scene) {
			q := recipes.NewQueue(s.root, "/q")
			must(t, errorOf(q.TryTake(t.Context())))
			put(t, q, "next")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				var s scene
				s.cluster, s.root = startWithRoot(t)
				s.waiter, s.worker = s.cluster.Client(t), s.cluster.Client(t, func(c *client.Config) { c.DisableRenewal = true })
				time.AfterFunc(restTime, func() {
					wantError(t, "put", errorOf(recipes.NewQueue(s.root, "/q").Put(t.Context(), nil)), nil)
				})
				attempts := 0
				item, err := recipes.NewQueue(s.waiter, "/q").TakeFor(within(t), true, func(ctx context.Context, ops ...client.Op) ([]client.Result, error) {
					attempts++
					if attempts == 1 && test.before != nil {
						test.before(t, s)
					}
					results, err := s.worker.Multi(ctx, ops...)
					if test.lost {
						return nil, errUnknown
					}
					return results, err
				})
				wantError(t, "take", err, test.want)
				if attempts != test.attempts || (item.Claim != "") != (err == nil) {
					t.Errorf("took %+v in %d attempts, want %d", item, attempts, test.attempts)
				}
				wantConsumers(t, s.root, 0)
			})
		})
	}
}
