package process

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// Writers is a set of clients that write continuously, each under its own parent node, and verify
// every response. The nth sequential child must be numbered n-1, and the nth set must leave the
// parent at version n, so the next response exposes any lost, duplicated or reordered write.
type Writers struct {
	clients []*client.Client
	parents []string
	stop    atomic.Bool
	wg      sync.WaitGroup
	errs    []error
	acked   []int64 // acknowledged create-and-set pairs, by writer

	mu      sync.Mutex
	last    time.Time // time of the last response to any writer
	longest time.Duration
	count   int64
}

// StartWriters starts n writers below root, which must exist. servers are the client addresses.
func StartWriters(ctx context.Context, servers []string, root string, n int) (*Writers, error) {
	return StartWritersWith(ctx, client.Config{Servers: servers}, root, n)
}

// StartWritersWith is like [StartWriters] but takes a full client configuration, for example to set
// TLS or a user.
func StartWritersWith(ctx context.Context, config client.Config, root string, n int) (*Writers, error) {
	w := &Writers{errs: make([]error, n), acked: make([]int64, n)}
	for i := range n {
		config.Name = fmt.Sprintf("writer %d", i)
		config.DisableRenewal = true // a lost session must not go unnoticed
		c, err := client.Dial(ctx, config)
		if err != nil {
			return nil, errors.Join(err, w.close(ctx))
		}
		w.clients = append(w.clients, c)
		parent, _, err := c.Create(ctx, root+"/writer-", nil, client.Sequential())
		if err != nil {
			return nil, errors.Join(err, w.close(ctx))
		}
		w.parents = append(w.parents, parent)
	}
	w.last = time.Now()
	for i := range n {
		w.wg.Go(func() { w.errs[i] = w.write(ctx, i) })
	}
	return w, nil
}

func (w *Writers) write(ctx context.Context, i int) error {
	c, parent := w.clients[i], w.parents[i]
	for n := int64(0); !w.stop.Load(); n++ {
		path, _, err := c.Create(ctx, parent+"/", nil, client.Sequential())
		if err != nil {
			return err
		}
		if want := fmt.Sprintf("%s/%010d", parent, n); path != want {
			return fmt.Errorf("create number %d was named %s, not %s: a write was lost, applied twice or applied out of order", n, path, want)
		}
		w.answered()
		stat, err := c.Set(ctx, parent, []byte(path))
		if err != nil {
			return err
		}
		if stat.Version != n+1 || stat.NumChildren != n+1 {
			return fmt.Errorf("after set number %d %s has version %d and %d children: a write was lost, applied twice or applied out of order", n+1, parent, stat.Version, stat.NumChildren)
		}
		w.answered()
		w.acked[i] = n + 1
	}
	return nil
}

// answered records an acknowledged write, and the time since the previous one, for Gap.
func (w *Writers) answered() {
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.longest = max(w.longest, now.Sub(w.last))
	w.last = now
	w.count++
}

// Gap returns the longest interval in which no writer received a response since the previous call
// to Gap, and the total number of acknowledged writes.
func (w *Writers) Gap() (longest time.Duration, acknowledged int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	longest, w.longest = max(w.longest, time.Since(w.last)), 0
	return longest, w.count
}

// Acknowledged returns the number of acknowledged writes.
func (w *Writers) Acknowledged() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.count
}

// Stop stops the writers and verifies that each parent's version and child count match the
// acknowledged writes. It returns the joined errors of all writers.
func (w *Writers) Stop(ctx context.Context) error {
	w.stop.Store(true)
	w.wg.Wait()
	errs := append([]error(nil), w.errs...)
	for i, parent := range w.parents {
		if w.errs[i] != nil {
			continue
		}
		node, err := w.clients[i].Get(ctx, parent)
		if err == nil && (node.Stat.Version != w.acked[i] || node.Stat.NumChildren != w.acked[i]) {
			err = fmt.Errorf("%s has version %d and %d children, but %d pairs of writes were acknowledged", parent, node.Stat.Version, node.Stat.NumChildren, w.acked[i])
		}
		errs = append(errs, err)
	}
	return errors.Join(append(errs, w.close(ctx))...)
}

func (w *Writers) close(ctx context.Context) error {
	var errs []error
	for _, c := range w.clients {
		errs = append(errs, c.Close(ctx))
	}
	return errors.Join(errs...)
}
