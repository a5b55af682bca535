package workload

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

// noSpacePause is the pause before a write that was refused for lack of space is retried.
const noSpacePause = 10 * time.Millisecond

// Writers is a steady load that needs no history. Each client repeatedly sets its own node and
// reads it back, so the next response exposes a lost or repeated write.
type Writers struct {
	Every        time.Duration // between a client's writes; 0: no pause
	Patience     time.Duration // for a write and its read; 0: unlimited
	AllowNoSpace bool          // count and retry ErrNoSpace instead of failing
	// Written, if set, adds a check of its own after each write of client i.
	Written func(ctx context.Context, i int, stat client.Stat) error

	stop    atomic.Bool
	running sync.WaitGroup

	mu     sync.Mutex
	errs   []error
	sample Sample
	last   time.Time // of the newest response
}

// Sample is what [Writers] measured over a period.
type Sample struct {
	Written, Refused int
	Latencies        []time.Duration // of each write and each read, from when the write was due
	Silence          time.Duration   // the longest time without any response
}

// Start makes client i write to the node named prefix+i, creating it if necessary.
func (w *Writers) Start(ctx context.Context, prefix string, clients []*client.Client) error {
	w.last = time.Now()
	for i, c := range clients {
		path := prefix + strconv.Itoa(i)
		stat, exists, err := c.Exists(ctx, path)
		if err == nil && !exists {
			_, stat, err = c.Create(ctx, path, nil, client.Parents())
		}
		if err != nil {
			return errors.Join(err, w.Stop())
		}
		w.running.Go(func() {
			if err := w.write(ctx, i, c, path, stat.Version); err != nil {
				w.mu.Lock()
				defer w.mu.Unlock()
				w.errs = append(w.errs, fmt.Errorf("%s: %w", path, err))
			}
		})
	}
	return nil
}

func (w *Writers) write(ctx context.Context, i int, c *client.Client, path string, version int64) error {
	first := version
	for due := time.Now(); !w.stop.Load(); {
		// Skip what fell due during a slow operation, or it would count as a growing backlog.
		if due = due.Add(w.Every); time.Since(due) > w.Every {
			due = time.Now()
		}
		if err := sleep.For(ctx, time.Until(due)); err != nil {
			return err
		}
		switch err := w.step(ctx, i, c, path, version+1, due); {
		case err == nil:
			version++
		case w.AllowNoSpace && errors.Is(err, client.ErrNoSpace):
			w.record(due, 0, 1)
			due = time.Now().Add(noSpacePause)
		default:
			return err
		}
	}
	if version == first {
		return nil
	}
	return verify(ctx, c, path, version)
}

func (w *Writers) step(ctx context.Context, i int, c *client.Client, path string, version int64, due time.Time) error {
	if w.Patience > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, w.Patience)
		defer cancel()
	}
	stat, err := c.Set(ctx, path, strconv.AppendInt(nil, version, 10))
	if err != nil {
		return err
	}
	if stat.Version != version {
		return fmt.Errorf("P3: write %d made version %d: a write was lost or applied twice", version, stat.Version)
	}
	w.record(due, 1, 0)
	if w.Written != nil {
		if err := w.Written(ctx, i, stat); err != nil {
			return err
		}
	}
	if err := verify(ctx, c, path, version); err != nil {
		return err
	}
	w.record(due, 0, 0)
	return nil
}

func verify(ctx context.Context, c *client.Client, path string, version int64) error {
	node, err := c.Get(ctx, path)
	if err == nil && (node.Stat.Version != version || string(node.Data) != strconv.FormatInt(version, 10)) {
		err = fmt.Errorf("P11: read version %d with %q after write %d was acknowledged", node.Stat.Version, node.Data, version)
	}
	return err
}

func (w *Writers) record(due time.Time, written, refused int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s, now := &w.sample, time.Now()
	s.Written, s.Refused = s.Written+written, s.Refused+refused
	s.Latencies = append(s.Latencies, now.Sub(due))
	s.Silence, w.last = max(s.Silence, now.Sub(w.last)), now
}

// Take returns the measurements since the previous call.
func (w *Writers) Take() Sample {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.sample
	s.Silence = max(s.Silence, time.Since(w.last))
	w.sample, w.last = Sample{}, time.Now()
	return s
}

// Progress returns the number of writes since [Writers.Take], and the failures so far.
func (w *Writers) Progress() (written int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.sample.Written, errors.Join(w.errs...)
}

// Stop waits for the writes in flight, reads each node once more, and returns all failures. It
// leaves the clients open.
func (w *Writers) Stop() error {
	w.stop.Store(true)
	w.running.Wait()
	_, err := w.Progress()
	return err
}
