package recipes

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
)

// A job that is retried forever reaches attempt counts at which doubling overflows.
func TestRetryDelayDoublesUpToItsLimitAtEveryAttempt(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 1))
	anyDelay := func() time.Duration { return time.Duration(chance.Int64N(int64(DelayMax))) >> chance.IntN(64) } // 0 is the default
	for range 2000 {
		given := WorkerOptions{RetryDelay: anyDelay(), MaxRetryDelay: anyDelay()}
		o, err := given.policy(NewQueue(nil, "/q"))
		if valid := given.MaxRetryDelay == 0 || given.MaxRetryDelay >= o.RetryDelay; valid != (err == nil) {
			t.Fatalf("%+v: %v", given, err)
		} else if !valid {
			continue
		}
		want := o.RetryDelay
		for attempt := int64(1); attempt <= 300; attempt++ {
			if got := o.DelayAfter(attempt); got != want {
				t.Fatalf("%+v: the delay after attempt %d is %v, want %v", given, attempt, got, want)
			}
			want = min(2*want, o.MaxRetryDelay)
		}
		for _, attempt := range []int64{math.MaxInt32, 1<<32 + 1, math.MaxInt64} {
			if got := o.DelayAfter(attempt); got != o.MaxRetryDelay {
				t.Fatalf("%+v: the delay after attempt %d is %v", given, attempt, got)
			}
		}
	}
}

// Counts are stored in an item's name and child version, which this test fills in as a cluster does.
func TestAttemptsAndSuspectsAfterAnyNumberOfRetries(t *testing.T) {
	for retries := int64(1); retries < 1e10; retries += 1 + retries/3 {
		path := fmt.Sprintf("/q/items/500-0000000007-retry-%010d", retries)
		for interruptions := range int64(4) {
			// The delay node and each earlier claim were created and deleted, and this claim exists.
			attempt := queueitem.Attempt(path, client.Stat{Cversion: 2 + 2*interruptions + 1})
			if want := retries + interruptions + 1; attempt != want {
				t.Fatalf("%s, %d interruptions: attempt %d, want %d", path, interruptions, attempt, want)
			}
			for _, left := range []int64{1, 2, 3, math.MaxInt32} { // including this attempt
				got := queueitem.Policy{MaxAttempts: attempt + left - 1}.IsSuspect(path, attempt)
				if want := interruptions >= 2 || interruptions == 1 && left <= 2; got != want {
					t.Fatalf("%s, %d interruptions, %d attempts left: suspect is %t", path, interruptions, left, got)
				}
			}
		}
	}
}

func TestConflictBackoffStaysBoundedOverManyRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		retry, longest, immediate := newBackoff(), time.Duration(0), 0
		for range 2000 {
			began := time.Now()
			slept, err := retry.wait(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			longest = max(longest, time.Since(began))
			if !slept {
				immediate++
			}
		}
		// The backoff starts over after its longest delay, about every twelve retries.
		if longest < backoffMax/2 || longest > backoffMax || immediate < 100 || immediate > 400 {
			t.Errorf("the longest delay is %v, and %d retries were immediate", longest, immediate)
		}
	})
}
