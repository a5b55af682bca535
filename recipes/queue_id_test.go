package recipes_test

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// The queue is emptied in every way, and once the server restarts before the next item.
func TestQueueNeverReusesID(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		c := cluster.Client(t)
		q := recipes.NewQueue(c, "/q")
		random := rand.New(rand.NewPCG(1, 2))
		var finished []string
		for round := range 12 {
			id, err := q.PutAfter(within(t), time.Duration(random.IntN(3)-1)*time.Millisecond, []byte("job"))
			must(t, err)
			for _, earlier := range finished {
				if err := q.Cancel(within(t), earlier); !errors.Is(err, client.ErrNoNode) {
					t.Fatalf("canceling the finished %s while %s waits: %v", earlier, id, err)
				}
			}
			if random.IntN(2) == 0 {
				must(t, take(t, q, "job").Retry(within(t), time.Millisecond))
			}
			if random.IntN(2) == 0 {
				must(t, q.Cancel(within(t), id))
			} else {
				ack(t, take(t, q, "job"))
			}
			finished = append(finished, id)
			if round == 6 {
				cluster.Stop(0)
				cluster.Run(0)
				cluster.WaitReady(0)
			}
			awaitReaper(t, c)
			deleteEmptyQueue(t, c)
		}
	})
}

func deleteEmptyQueue(t *testing.T, c *client.Client) {
	t.Helper()
	must(t, c.Delete(within(t), "/q/items"))
	awaitDeletion(t, c, "/q")
}

// awaitReaper returns once the service has had the chance to delete the containers that are empty.
func awaitReaper(t *testing.T, c *client.Client) {
	t.Helper()
	const child = "/emptied/child"
	must(t, errorOf(c.Multi(within(t), client.CreateOp(child, nil, client.ContainerParents()), client.DeleteOp(child))))
	awaitDeletion(t, c, "/emptied")
}

func awaitDeletion(t *testing.T, c *client.Client, path string) {
	t.Helper()
	must(t, recipes.NewBarrier(c, path).Wait(within(t)))
}
