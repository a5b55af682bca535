package deadlock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/sleep"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// Stall exceeds most critical sections, and is short enough for a person to wait for. The
	// console quotes it, as stallMS in locks.js.
	Stall = 5 * time.Second

	// pollEvery is the least delay that a cycle adds to a report.
	pollEvery = 250 * time.Millisecond
)

// Suspects returns the cycles that are deadlocks unless they progress. Each claim's WaitsFor is a
// holder, which belongs to the next claim's session.
func Suspects(all []recipes.Explanation) [][]recipes.Claim { return cycles(waitsIn(all)) }

// Confirm returns the cycles among the waiters and holders in all that last for [Stall]. It returns
// as soon as no cycle is left. timeout bounds each request.
func Confirm(ctx context.Context, c *client.Client, all []recipes.Explanation, timeout time.Duration) ([][]recipes.Claim, error) {
	waits := waitsIn(all)
	began := time.Now()
	for watched := time.Duration(0); len(waits) > 0 && watched < Stall; {
		if err := sleep.For(ctx, pollEvery); err != nil {
			return nil, err
		}
		watched = time.Since(began) // before the reads, which may be slow
		written, err := lastWrites(ctx, c, waits, timeout)
		if err != nil {
			return nil, err
		}
		// Drop claims rather than cycles: a busy lock may connect the same sessions as a stuck one.
		changed := func(claim recipes.Claim) bool { return written[claim.Path] != claim.Stat.Mzxid }
		for r := range resourcesOf(waits) {
			r.holders = slices.DeleteFunc(r.holders, changed)
		}
		waits = prune(slices.DeleteFunc(waits, func(w wait) bool { return changed(w.Claim) }))
	}
	return cycles(waits), nil
}

// lastWrites returns the Mzxid of the waiters and holders, or 0 for those that are gone. A holder
// that downgrades its lock changes it too.
func lastWrites(ctx context.Context, c *client.Client, waits []wait, timeout time.Duration) (map[string]client.Zxid, error) {
	var paths []string
	for _, w := range waits {
		paths = append(paths, w.Path)
	}
	for r := range resourcesOf(waits) {
		for _, h := range r.holders {
			paths = append(paths, h.Path)
		}
	}
	slices.Sort(paths)
	written := map[string]client.Zxid{}
	for batch := range slices.Chunk(slices.Compact(paths), wire.ReadsMax) {
		reads := make([]client.ReadOp, len(batch))
		for i, path := range batch {
			reads[i] = client.ExistsOf(path)
		}
		request, cancel := context.WithTimeout(ctx, timeout)
		results, _, err := c.MultiRead(request, reads)
		cancel()
		if err != nil {
			return nil, err
		}
		for i, r := range results {
			if r.Err != nil && !errors.Is(r.Err, client.ErrNoNode) {
				return nil, r.Err
			}
			written[batch[i]] = r.Stat.Mzxid
		}
	}
	return written, nil
}
