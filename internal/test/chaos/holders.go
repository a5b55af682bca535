package chaos

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

// holderThink is a holder's pause between requests.
const holderThink = 50 * time.Millisecond

// holders are clients with default settings that each hold a lock while they write and read.
type holders struct {
	stopping chan struct{}
	running  sync.WaitGroup

	mu      sync.Mutex
	longest time.Duration // of any request
	errs    []error
}

func newHolders() *holders { return &holders{stopping: make(chan struct{})} }

// startHolders starts one holder on each server.
func (s *site) startHolders(ctx context.Context) (*holders, error) {
	h := newHolders()
	starting, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	for _, addr := range s.cluster.Addrs() {
		c, err := s.dial(starting, client.Config{Name: "holder", Preferred: []string{addr}})
		if err != nil {
			return h, err
		}
		hold, err := recipes.NewLock(c, fmt.Sprint("/holder-", c.Session().ID)).Acquire(starting)
		if err != nil {
			return h, errors.Join(err, c.Close(starting))
		}
		request := func(ctx context.Context, write bool) (err error) {
			if write {
				_, err = c.Set(ctx, probe, nil)
			} else {
				_, err = c.Get(ctx, probe)
			}
			return err
		}
		h.start(ctx, request, func() error { return errors.Join(hold.Err(), c.Close(ctx)) })
	}
	return h, nil
}

// A holderRequest makes one write or one read.
type holderRequest func(ctx context.Context, write bool) error

// start runs one holder until stop. finish then checks its lock and closes its client.
func (h *holders) start(ctx context.Context, request holderRequest, finish func() error) {
	h.running.Go(func() {
		err := errors.Join(h.work(ctx, request), finish())
		h.mu.Lock()
		defer h.mu.Unlock()
		h.errs = append(h.errs, err)
	})
}

func (h *holders) work(ctx context.Context, request holderRequest) (err error) {
	for write := true; err == nil; write = !write {
		select {
		case <-h.stopping:
			return nil
		case <-time.After(holderThink):
		}
		began := time.Now()
		limited, cancel := context.WithTimeout(ctx, requestWait)
		err = request(limited, write)
		cancel()
		h.mu.Lock()
		h.longest = max(h.longest, time.Since(began))
		h.mu.Unlock()
	}
	return err
}

// stop waits for the requests in flight. It fails if a request failed or a lock was lost.
func (h *holders) stop() (longest time.Duration, err error) {
	close(h.stopping)
	h.running.Wait()
	return h.longest, errors.Join(h.errs...)
}
