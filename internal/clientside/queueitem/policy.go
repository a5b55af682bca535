package queueitem

import (
	"cmp"
	"math"
	"time"
)

const (
	retryDelayDefault    = time.Second
	maxRetryDelayDefault = 10 * time.Minute

	// SuspectInterruptions is the number of [Interruptions] at which an item is suspected of
	// crashing its worker. Workers treat all higher counts the same way.
	SuspectInterruptions = 2
)

// A Policy says what happens to an item whose handler fails. See recipes.WorkerOptions.
type Policy struct {
	MaxAttempts               int64
	FailedQueue               string // a path, or "" to fail items in their own queue
	RetryDelay, MaxRetryDelay time.Duration
}

// WithDefaults returns p with the defaults in place of its zero fields.
func (p Policy) WithDefaults() Policy {
	p.MaxAttempts = cmp.Or(p.MaxAttempts, math.MaxInt64)
	p.RetryDelay = cmp.Or(p.RetryDelay, retryDelayDefault)
	p.MaxRetryDelay = cmp.Or(p.MaxRetryDelay, max(p.RetryDelay, maxRetryDelayDefault))
	return p
}

// DelayAfter returns how long an item waits after the given attempt has failed.
func (p Policy) DelayAfter(attempt int64) time.Duration {
	if doublings := max(attempt-1, 0); p.RetryDelay <= p.MaxRetryDelay>>doublings {
		return p.RetryDelay << doublings
	}
	return p.MaxRetryDelay
}

// IsExhausted reports whether an item had no attempt left before the given delivery. Its handler
// must not be called.
func (p Policy) IsExhausted(attempt int64) bool { return attempt > p.MaxAttempts }

// IsSuspect reports whether the item at path may have crashed a worker before the given attempt.
//
// A crash uses an attempt of every item that the worker has claimed. If those items ran together
// again, the faulty one would use up the attempts of the others. A suspect is therefore claimed
// alone, and its worker takes no other item while it runs. Workers are also killed for unrelated
// reasons, so an item is a suspect only after two interruptions, or after one if it has at most two
// attempts left.
func (p Policy) IsSuspect(path string, attempt int64) bool {
	interruptions := Interruptions(path, attempt)
	return !p.IsExhausted(attempt) && (interruptions >= SuspectInterruptions || interruptions == 1 && attempt >= p.MaxAttempts-1)
}
