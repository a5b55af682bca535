package recipes_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

// Random ticket operations must behave like a FIFO queue with one entry per session.
func TestTicketsMatchModel(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		ctx, path, random := within(t), tree(t), rand.New(rand.NewPCG(1, 2))
		clients, observer := []*client.Client{dial(t), dial(t), dial(t)}, dial(t)
		var queue []int
		for step := range 150 {
			i := random.IntN(len(clients))
			c, queued := clients[i], slices.Contains(queue, i)
			lock := recipes.NewLock(c, path, recipes.CompatibleWith([]recipes.Library{"", recipes.Kazoo}[i%2]))
			ticket, err := lock.Enter(ctx, true, c.Multi)
			must(t, err)
			if !queued {
				queue = append(queue, i)
			}
			ticket = ticket.Via(observer)
			first, leaves := queue[0] == i, false
			held, err := ticket.Held(ctx)
			must(t, err)
			switch random.IntN(3) {
			case 0:
				held, err = ticket.Withdraw(ctx)
				leaves = !first
			case 1:
				leaves, err = true, ticket.Release(ctx, c.Multi)
			}
			if err != nil || held != first {
				t.Fatalf("step %d: session %d in %v: held %t, %v", step, i, queue, held, err)
			}
			want := 1 + i%2
			if leaves {
				queue, want = slices.DeleteFunc(queue, func(j int) bool { return j == i }), 0
			}
			if nodes, err := c.Ephemerals(ctx, path); err != nil || len(nodes) != want {
				t.Fatalf("step %d: session %d owns %v, want %d nodes: %v", step, i, nodes, want, err)
			}
		}
	})
}
