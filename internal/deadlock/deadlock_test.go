package deadlock

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// queue explains a recipe whose claims belong to the sessions that the letters name. The holders
// are in upper case.
func queue(path string, purpose recipes.Purpose, sessions string) recipes.Explanation {
	e := recipes.Explanation{Path: path, Purpose: purpose}
	ahead := path + "/holders"
	for i, letter := range sessions {
		c := recipes.Claim{Path: fmt.Sprintf("%s/queue/%c%d", path, letter, i), WaitsFor: ahead}
		c.Session.ID = client.SessionID(letter | 0x20)
		if letter < 'a' {
			c.Path, c.Holds, c.WaitsFor = fmt.Sprintf("%s/holders/%c%d", path, letter, i), true, ""
		}
		if !c.Holds || purpose != recipes.PurposeSemaphore {
			ahead = c.Path
		}
		e.Claims = append(e.Claims, c)
	}
	return e
}

func TestSuspects(t *testing.T) {
	const lock, semaphore, election = recipes.PurposeLock, recipes.PurposeSemaphore, recipes.PurposeElection
	for name, test := range map[string]struct {
		purpose    recipes.Purpose
		x, y, want string
	}{
		"own holder":                  {lock, "Aa", "", "a1>A0"},
		"own holder, several waiters": {lock, "Aaaa", "", "a1>A0"},
		"own holder behind another":   {lock, "Aba", "", "a2>A0"},
		"own waiter":                  {lock, "Abb", "", ""},
		"alternating waiters":         {lock, "Abcbc", "", ""},
		"opposite orders":             {lock, "Ab", "Ba", "a1>B0 b1>A0"},
		"a bystander in the queue":    {lock, "Acb", "Ba", "a1>B0 b2>A0"},
		"waiters in opposite orders":  {lock, "Abc", "Acb", ""},
		"own permit":                  {semaphore, "Aba", "", "a2>A0"},
		"another's permit":            {semaphore, "Abb", "", ""},
		"one of several permits":      {semaphore, "ABaa", "", ""},
		"each leads one election":     {election, "Ab", "Ba", ""},
	} {
		var got []string
		for _, cycle := range Suspects([]recipes.Explanation{queue("/x", test.purpose, test.x), queue("/y", test.purpose, test.y)}) {
			for _, c := range cycle {
				got = append(got, c.Path[len(c.Path)-2:]+">"+c.WaitsFor[len(c.WaitsFor)-2:])
			}
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

// Each goroutine of one session locks once, so all requests are old although the queue moves.
func TestConfirm(t *testing.T) {
	for hold, deadlocks := range map[time.Duration]int{200 * time.Millisecond: 0, Stall - time.Second: 0, time.Hour: 1} {
		t.Run(hold.String(), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := servertest.StartVirtual(t, 1, servertest.WithNewestLevel()).Client(t)
				var workers sync.WaitGroup
				defer workers.Wait()
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				for range 100 {
					workers.Go(func() {
						if h, err := recipes.NewLock(c, "/lock").Acquire(ctx); err == nil {
							select {
							case <-time.After(hold):
							case <-ctx.Done():
							}
							_ = h.Release(t.Context()) // a failure shows as a deadlock
						}
					})
				}
				time.Sleep(2 * Stall) // virtual
				all, err := recipes.ExplainTree(ctx, c, "/")
				suspects := Suspects(all)
				if err != nil || len(suspects) != 1 {
					t.Fatalf("%d suspects, %v", len(suspects), err)
				}
				began := time.Now()
				found, err := Confirm(ctx, c, all, suspects, time.Second)
				if took := time.Since(began); err != nil || len(found) != deadlocks || took > min(hold, Stall)+2*pollEvery {
					t.Errorf("%d deadlocks after %v, %v", len(found), took, err)
				}
			})
		})
	}
}
