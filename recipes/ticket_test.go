package recipes_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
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

func wantError(t testing.TB, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestTicketArgumentsAreChecked(t *testing.T) {
	ctx, c := within(t), view(t, tree(t))
	permit, err := recipes.NewSemaphore(c, "/s", 1).Join(ctx, 1, c.Multi)
	must(t, err)
	h := acquire(t, recipes.NewLock(c, "/l"))
	multi, delayed := recipes.NewMultiLock(c, []string{"/l", "/m"}), recipes.NewLock(c, "/l", recipes.LockDelay(time.Second))
	kazoo := recipes.NewLock(c, "/l", recipes.CompatibleWith(recipes.Kazoo))
	for what, err := range map[string]error{
		"entering a multi-lock":          errorOf(multi.Enter(ctx, true, c.Multi)),
		"joining a multi-lock":           errorOf(multi.Join(ctx, c.Multi)),
		"resuming a multi-lock":          errorOf(multi.Resume(ctx, h.Path())),
		"joining with a delay":           errorOf(delayed.Join(ctx, c.Multi)),
		"entering without an alias":      errorOf(kazoo.Enter(ctx, true, c.Multi)),
		"resuming without an alias":      errorOf(kazoo.Resume(ctx, h.Path())),
		"an unknown library":             errorOf(recipes.NewLock(c, "/l", recipes.CompatibleWith("other")).Join(ctx, c.Multi)),
		"Held of a shared ticket":        errorOf(permit.Held(ctx)),
		"labelling a permit":             permit.Set(ctx, nil, c.Multi),
		"finding an unnumbered node":     errorOf(recipes.FindTicket(ctx, c, "/l", "/l/lock-", 1)),
		"finding another kind of node":   errorOf(recipes.FindTicket(ctx, c, "/l", "/l/x-0000000000", 1)),
		"finding a node of another lock": errorOf(recipes.FindTicket(ctx, c, "/m", h.Path(), h.Fence())),
	} {
		wantError(t, what, err, client.ErrBadArguments)
	}
}

func TestResumeAdoptsOnlyContendersOfItsLock(t *testing.T) {
	ctx, c := within(t), view(t, tree(t))
	other := acquire(t, recipes.NewLock(c, "/other"))
	must(t, errorOf(c.Multi(ctx, client.CreateOp("/l/note", nil, client.Ephemeral(), client.Parents()))))
	for _, node := range []string{other.Path(), "/l/note", "/l/lock-0000000005"} {
		wantError(t, node, errorOf(recipes.NewLock(c, "/l").Resume(ctx, node)), recipes.ErrLost)
	}
	if tickets, err := recipes.Tickets(ctx, c, "/l"); len(tickets) > 0 || err != nil {
		t.Errorf("got tickets %v: %v", tickets, err)
	}
}

func TestEnterReusesOnlyAnExclusiveTicketOfItsKind(t *testing.T) {
	ctx, c := within(t), view(t, tree(t))
	must(t, errorOf(recipes.NewRWLock(c, "/l").JoinRead(ctx, c.Multi)))
	must(t, errorOf(recipes.NewElection(c, "/l").Join(ctx, nil, c.Multi)))
	wantError(t, "Enter", errorOf(recipes.NewLock(c, "/l").Enter(ctx, false, c.Multi)), recipes.ErrHeld)
}

func TestTicketMaintainsItsAlias(t *testing.T) {
	ctx, c := within(t), view(t, tree(t))
	lock := recipes.NewLock(c, "/l", recipes.CompatibleWith(recipes.Kazoo))
	lost, err := lock.Enter(ctx, true, c.Multi)
	must(t, err)
	must(t, c.Delete(ctx, lost.Path())) // which orphans its alias
	ticket, err := lock.Enter(ctx, true, c.Multi)
	must(t, err)
	must(t, ticket.Set(ctx, []byte("label"), c.Multi))
	nodes, err := c.Ephemerals(ctx, "/l")
	if len(nodes) != 2 {
		t.Errorf("got %v, want a ticket and its alias: %v", nodes, err)
	}
	for _, path := range nodes {
		if n, err := c.Get(ctx, path); string(n.Data) != "label" {
			t.Errorf("%s contains %q: %v", path, n.Data, err)
		}
	}
}

func TestLostTicketLeavesItsNamesakeAlone(t *testing.T) {
	ctx, root := within(t), tree(t)
	c := view(t, root)
	lock := recipes.NewLock(c, "/l")
	lost, err := lock.Join(ctx, c.Multi)
	must(t, err)
	found, err := recipes.FindTicket(ctx, c, "/l", lost.Path(), lost.Fence())
	must(t, err)
	must(t, errorOf(c.DeleteTree(ctx, "/l")))
	if h := acquire(t, lock); h.Path() != lost.Path() {
		t.Fatalf("%s does not reuse the name %s", h.Path(), lost.Path())
	}
	for what, err := range map[string]error{
		"Await":                    errorOf(lost.Await(ctx, true, c.Multi)),
		"Await via another client": errorOf(found.Via(view(t, root)).Await(ctx, true, c.Multi)),
		"Held":                     errorOf(lost.Held(ctx)),
		"Withdraw":                 errorOf(lost.Withdraw(ctx)),
		"Set":                      lost.Set(ctx, nil, c.Multi),
		"Release":                  lost.Release(ctx, c.Multi),
		"FindTicket":               errorOf(recipes.FindTicket(ctx, c, "/l", lost.Path(), lost.Fence())),
	} {
		wantError(t, what, err, recipes.ErrLost)
	}
}

func TestTicketReleaseCausesNoLockDelay(t *testing.T) {
	ctx, c := within(t), view(t, tree(t))
	lock := recipes.NewLock(c, "/l", recipes.LockDelay(time.Hour))
	h := acquire(t, lock)
	ticket, err := recipes.FindTicket(ctx, c, "/l", h.Path(), h.Fence())
	must(t, err)
	must(t, ticket.Release(ctx, c.Multi))
	must(t, errorOf(lock.TryAcquire(ctx)))
}

func TestWithdrawKeepsTicketGrantedMeanwhile(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := dial(t, suspendable)
		lock := recipes.NewLock(c, "/l")
		h := acquire(t, lock)
		ticket, err := lock.Join(t.Context(), c.Multi)
		must(t, err)
		s := newSuspension(t, 3) // its write
		time.AfterFunc(restTime, func() {
			wantError(t, "Release", h.Release(t.Context()), nil)
			s.resume()
		})
		if held, err := ticket.Withdraw(s.ctx); !held || err != nil {
			t.Errorf("held %t: %v", held, err)
		}
	})
}

func TestReaderTicketLooksPastDepartedWriter(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		ctx, c := within(t), dial(t, suspendable)
		holder := writing(t, recipes.NewRWLock(c, "/l"))
		writer, err := recipes.NewLock(c, "/l").Join(ctx, c.Multi)
		must(t, err)
		reader, err := recipes.NewRWLock(c, "/l").JoinRead(ctx, c.Multi)
		must(t, err)
		s := newSuspension(t, 4) // its read of the waiting writer
		time.AfterFunc(restTime, func() {
			wantError(t, "Release", writer.Release(ctx, c.Multi), nil)
			s.resume()
		})
		wantError(t, "behind the holder", errorOf(reader.Await(s.ctx, false, c.Multi)), recipes.ErrHeld)
		must(t, holder.Downgrade(ctx))
		wantError(t, "after the downgrade", errorOf(reader.Await(ctx, false, c.Multi)), nil)
		wantError(t, "TryRead", errorOf(recipes.NewRWLock(c, "/l").TryRead(ctx)), nil)
	})
}

func TestTicketWaitOutlivesTheSessionItWaitsThrough(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		ctx, holder, owner, proxy := within(t), dial(t), dial(t), dial(t, renewing)
		h := acquire(t, recipes.NewLock(holder, "/l"))
		ticket, err := recipes.NewLock(owner, "/l").Join(ctx, owner.Multi)
		must(t, err)
		owner.Detach()
		result := make(chan error, 1)
		go func() { result <- ticket.Via(proxy).Wait(ctx) }()
		time.Sleep(restTime)
		must(t, holder.KillSession(ctx, proxy.Session().ID))
		release(t, h)
		must(t, <-result)
	})
}

func TestTicketLabelCannotDowngradeWriter(t *testing.T) {
	ctx, c := within(t), view(t, tree(t))
	a := applicant{ctx: ctx, c: c, paths: []string{"/l"}}
	writer, err := joinLock(a)
	must(t, err)
	for label, want := range map[string]error{"shared": nil, "shared\nlabel": client.ErrBadArguments} {
		wantError(t, "Set", writer.Set(ctx, []byte(label), c.Multi), want)
		wantError(t, "TryRead", errorOf(a.rwLock().TryRead(ctx)), recipes.ErrHeld)
	}
	a.paths = []string{"/other"}
	for _, join := range []func(applicant) (recipes.Ticket, error){joinReaders, joinElection} {
		ticket, err := join(a)
		must(t, err)
		must(t, ticket.Set(ctx, []byte("shared\n"), c.Multi))
	}
}

func TestTicketKeepsNoWatchAfterWaiting(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		c := cluster.Client(t)
		a := applicant{ctx: t.Context(), c: c, paths: []string{"/l"}}
		first, err := joinLock(a)
		must(t, err)
		second, err := joinLock(a)
		must(t, err)
		time.AfterFunc(3*restTime, func() { wantError(t, "Release", first.Release(a.ctx, c.Multi), nil) })
		for _, want := range []error{context.DeadlineExceeded, nil} {
			ctx, cancel := context.WithTimeout(a.ctx, 2*restTime)
			wantError(t, "Wait", second.Wait(ctx), want)
			cancel()
			must(t, c.Sync(a.ctx))
			if n := cluster.Server(0).Status().Watches; n > 0 {
				t.Errorf("%d watches are left after %v", n, want)
			}
		}
	})
}

func TestTicketsOmitsNodeReplacedDuringTheListing(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		ctx, c, rival := within(t), dial(t, suspendable), dial(t)
		node := acquire(t, recipes.NewLock(c, "/l")).Path()
		s := newSuspension(t, 2) // its read of the listed node
		time.AfterFunc(restTime, func() {
			_, err := rival.Multi(ctx, client.DeleteOp(node), client.CreateOp(node, nil, client.Ephemeral()))
			wantError(t, "replacing", err, nil)
			s.resume()
		})
		if tickets, err := recipes.Tickets(s.ctx, c, "/l"); len(tickets) > 0 || err != nil {
			t.Errorf("got %v: %v", tickets, err)
		}
	})
}

func TestFindTicketRejectsAnotherSessionsNode(t *testing.T) {
	path := tree(t)
	h := acquire(t, recipes.NewLock(dial(t), path))
	wantError(t, "FindTicket", errorOf(recipes.FindTicket(within(t), dial(t), path, h.Path(), h.Fence())), recipes.ErrLost)
}

func TestEnterDoesNotReturnADowngradedWriter(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		ctx, c := within(t), dial(t)
		w, err := recipes.NewRWLock(c, "/l").Write(ctx)
		must(t, err)
		must(t, w.Downgrade(ctx))
		must(t, errorOf(recipes.NewRWLock(dial(t), "/l").Read(ctx)))
		wantError(t, "beside a reader", errorOf(recipes.NewLock(c, "/l").Enter(ctx, false, c.Multi)), recipes.ErrHeld)
	})
}
