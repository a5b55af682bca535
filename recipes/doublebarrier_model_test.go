package recipes_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
)

// attendances is the obviously correct view of a double barrier, by what its members were told: who is in which generation.
type attendances struct {
	mu     sync.Mutex
	n      int
	inside map[client.Zxid]int // those who have entered and not begun to leave
	came   map[client.Zxid]int // those who have entered
}

func (a *attendances) enter(t *testing.T, generation client.Zxid) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.inside[generation]++
	a.came[generation]++
	if a.came[generation] > a.n {
		t.Errorf("%d are in generation %v", a.came[generation], generation)
	}
	for other, n := range a.inside {
		if other != generation && n > 0 {
			t.Errorf("%d of generation %v are inside when one enters %v", n, other, generation)
		}
	}
}

func (a *attendances) leave(generation client.Zxid) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.inside[generation]--
}

func (a *attendances) left(t *testing.T, generation client.Zxid) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if n := a.inside[generation]; n > 0 {
		t.Errorf("one has left generation %v, and %d are inside", generation, n)
	}
}

// TestDoubleBarrierModel: more members than fit, who enter, give up, leave and just go, in random interleavings.
func TestDoubleBarrierModel(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		for _, n := range []int{1, 2, 3} {
			bubble.Step(t, fmt.Sprint(n), func(t *testing.T) {
				root := tree(t)
				a := &attendances{n: n, inside: map[client.Zxid]int{}, came: map[client.Zxid]int{}}
				ctx, cancel := context.WithCancel(within(t))
				defer cancel()
				var members, busy sync.WaitGroup
				for range 2*n + 1 {
					c := view(t, root)
					b := recipes.NewDoubleBarrier(c, "/b", n)
					busy.Add(1)
					members.Go(func() {
						for round := 0; ctx.Err() == nil; round++ {
							if round == 12 {
								busy.Done()
							}
							attendOnce(t, ctx, a, b)
						}
					})
				}
				ended := make(chan struct{})
				go func() { busy.Wait(); cancel(); members.Wait(); close(ended) }()
				done(t, "twelve rounds of everybody", ended)
				c := view(t, root)
				if n := waitingAt(t, c, "/b"); n != 0 {
					t.Errorf("%d are left in line", n)
				}
				if names, _, err := c.Children(within(t), "/b/in"); err == nil && len(names) > 0 {
					t.Errorf("%v are left inside", names)
				}
			})
		}
	})
}

// attendOnce is one round of a member. It goes on without ctx once it is inside.
func attendOnce(t *testing.T, ctx context.Context, a *attendances, b *recipes.DoubleBarrier) {
	if rand.N(3) == 0 { // gives up at any moment
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, rand.N(4*time.Millisecond))
		defer cancel()
	}
	in, err := b.Enter(ctx)
	if err != nil {
		if ctx.Err() == nil {
			t.Error(err)
		}
		return
	}
	a.enter(t, in.Fence())
	a.leave(in.Fence())
	if rand.N(5) == 0 {
		err = in.Release(within(t))
	} else if err = in.Leave(within(t)); err == nil {
		a.left(t, in.Fence())
	}
	if err != nil {
		t.Error(err)
	}
}
