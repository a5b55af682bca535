package deadlock

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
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
		"all of several permits":      {semaphore, "AAaa", "", "a2>A0"},
		"each holder wants another":   {semaphore, "ABab", "", "a2>B1 b3>A0"},
		"two readers upgrade":         {lock, "ABab", "", "a2>B1 b3>A0"},
		"one of two readers upgrades": {lock, "ABa", "", "a2>A0"},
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
				c := servertest.StartVirtual(t, 1).Client(t)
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
				found, err := Confirm(ctx, c, all, time.Second)
				if took := time.Since(began); err != nil || len(found) != deadlocks || took > min(hold, Stall)+2*pollEvery {
					t.Errorf("%d deadlocks after %v, %v", len(found), took, err)
				}
			})
		})
	}
}

func TestSuspectsCountPermits(t *testing.T) {
	for wanted, want := range map[int]int{2: 0, 3: 1} {
		e := queue("/x", recipes.PurposeSemaphore, "ABa")
		e.Permits, e.Claims[2].Permits = 3, wanted
		if got := Suspects([]recipes.Explanation{e}); len(got) != want {
			t.Errorf("a holder wants %d more of 3 permits: %d suspects, want %d", wanted, len(got), want)
		}
	}
}

// The leader waits for a lock that the other candidate requested at zxid 10.
func TestSuspectsTellStandbysFromBlockedCandidates(t *testing.T) {
	for campaigned, want := range map[client.Zxid]int{9: 0, 11: 1} {
		election, lock := queue("/x", recipes.PurposeElection, "Ab"), queue("/y", recipes.PurposeLock, "Ba")
		election.Claims[1].Stat.Czxid, lock.Claims[0].Stat.Czxid = campaigned, 10
		if got := Suspects([]recipes.Explanation{election, lock}); len(got) != want {
			t.Errorf("campaign at zxid %d: %d suspects, want %d", campaigned, len(got), want)
		}
	}
}

// Two sessions deadlock, and also take turns at a lock that sorts first.
func TestConfirmSeesPastBusyLock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		a, b := cluster.Client(t), cluster.Client(t)
		var workers sync.WaitGroup
		defer workers.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		lock := func(c *client.Client, path string, hold time.Duration) {
			workers.Go(func() {
				for ctx.Err() == nil {
					if h, err := recipes.NewLock(c, path).Acquire(ctx); err == nil {
						_ = sleep.For(ctx, hold)   // cancelled when the test ends
						_ = h.Release(t.Context()) // a failure shows as a deadlock
					}
				}
			})
			time.Sleep(time.Second) // virtual
		}
		lock(a, "/x", time.Hour)
		lock(b, "/y", time.Hour)
		lock(a, "/y", time.Hour)
		lock(b, "/x", time.Hour)
		lock(a, "/busy", 700*time.Millisecond)
		lock(b, "/busy", 700*time.Millisecond)
		for look := range 6 {
			all, err := recipes.ExplainTree(ctx, a, "/")
			if err != nil {
				t.Fatal(err)
			}
			found, err := Confirm(ctx, a, all, time.Second)
			if err != nil || len(found) != 1 || len(found[0]) != 2 || strings.Contains(found[0][0].Path+found[0][1].Path, "busy") {
				t.Errorf("look %d: %v, %v", look, found, err)
			}
		}
	})
}
