package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

// TestTwoPhaseModel: participants and coordinators that do their steps in any order, crash between them and come back with
// nothing but what Pending tells, on two clients. What was told is compared with the rule.
func TestTwoPhaseModel(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		root := tree(t)
		clients := []*client.Client{view(t, root), view(t, root)}
		for round := range 40 {
			id := fmt.Sprint(round)
			names := []string{"north", "south", "east"}[:1+rand.N(3)]
			at := func() *recipes.TwoPhase { return recipes.NewTwoPhase(clients[rand.N(2)], twoPhasePath) }
			if err := at().Begin(within(t), id, names, []byte(id)); err != nil {
				t.Fatal(err)
			}
			willing := rand.N(3) > 0
			votes := map[string]bool{}
			told := make(chan recipes.Decision, 100)
			var actors []<-chan error
			for _, name := range names {
				yes := willing || rand.N(2) == 0
				votes[name] = yes
				actors = append(actors, background(func() error { return participate(t, at, id, name, yes, told) }))
			}
			for range rand.N(3) { // coordinators, who may come and go
				impatient := rand.N(2) == 0
				actors = append(actors, background(func() error {
					ctx, cancel := context.WithCancel(within(t))
					defer cancel()
					if impatient {
						cancel()
					}
					d, err := at().Decide(ctx, id)
					if ctx.Err() != nil {
						d, err = at().Abort(within(t), id)
					}
					if errors.Is(err, client.ErrNoNode) {
						return nil // all over
					}
					told <- d
					return err
				}))
			}
			for _, a := range actors {
				if err := outcome(t, "everybody", a); err != nil {
					t.Fatalf("%v: %v", votes, err)
				}
			}
			close(told)
			all := true
			for _, yes := range votes {
				all = all && yes
			}
			first := recipes.Undecided
			for d := range told {
				if first == recipes.Undecided {
					first = d
				}
				if d != first || d == recipes.Undecided || d == recipes.Committed && !all {
					t.Fatalf("one was told %s, another one %s; votes %v", first, d, votes)
				}
			}
			empty(t, clients[0], twoPhasePath)
		}
	})
}

// participate is one participant: it looks what is to do, does one thing, and may crash before it looks again.
func participate(t *testing.T, at func() *recipes.TwoPhase, id, name string, yes bool, told chan<- recipes.Decision) error {
	for {
		pending, err := at().Pending(within(t), name)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(pending, func(p recipes.PendingTransaction) bool { return p.ID == id })
		if i < 0 {
			return nil
		}
		switch p := pending[i]; {
		case p.Decision != recipes.Undecided: // after a crash
			told <- p.Decision
			err = at().Done(within(t), id, name)
		case !p.Voted:
			err = at().Vote(within(t), id, name, yes)
		case p.Yes != yes:
			return fmt.Errorf("%s has voted %v, and finds %+v", name, yes, p)
		default:
			var d recipes.Decision
			d, err = at().Decide(within(t), id)
			if err == nil && rand.N(2) == 0 {
				told <- d
				err = at().Done(within(t), id, name)
			}
		}
		if err != nil {
			return err
		}
	}
}
