package history

import (
	"fmt"
	"sync"
	"time"
)

// Tokens records the successful calls of a rate limiter. It is safe for concurrent use.
type Tokens struct {
	mu    sync.Mutex
	calls []tokenCall // in the order of their ends
	total int
}

type tokenCall struct {
	began, ended time.Time
	n            int
}

// Add records a call that has just returned with n tokens.
func (t *Tokens) Add(began time.Time, n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.calls = append(t.calls, tokenCall{began, time.Now(), n})
	t.total += n
}

// Total returns the tokens taken so far.
func (t *Tokens) Total() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.total
}

// Check returns an error if the calls within any interval took more than the limit allows.
func (t *Tokens) Check(rate, burst float64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, first := range t.calls {
		tokens := 0
		for _, c := range t.calls {
			if c.began.Before(first.began) {
				continue
			}
			tokens += c.n
			if interval := c.ended.Sub(first.began); float64(tokens) > burst+rate*interval.Seconds() {
				return fmt.Errorf("%d tokens within %v exceed %g per second with a burst of %g", tokens, interval, rate, burst)
			}
		}
	}
	return nil
}
