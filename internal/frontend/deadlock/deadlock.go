package deadlock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// Stall is how long a cycle must last to count as a deadlock. It exceeds most critical
	// sections, and is short enough for a person to wait for. The console repeats it as stallMS in
	// locks.js.
	Stall = 5 * time.Second

	// pollEvery is the interval at which [Confirm] checks whether the cycles still exist. A cycle
	// that turns out to be harmless therefore still delays Confirm by at least this long.
	pollEvery = 250 * time.Millisecond
)

// Suspects returns the cycles of sessions that wait for each other. A cycle is a deadlock only if
// it persists; see [Confirm]. Each claim's WaitsFor names a holder that belongs to the next claim's
// session.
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
		// Take the time before the reads, so that slow reads do not count as time for which the
		// cycles have lasted.
		watched = time.Since(began)
		written, err := lastWrites(ctx, c, waits, timeout)
		if err != nil {
			return nil, err
		}
		// Drop only the claims that have changed, not their whole cycles. The same sessions may be
		// waiting for each other through both a busy lock and a stuck one.
		changed := func(claim recipes.Claim) bool { return written[claim.Path] != claim.Stat.Mzxid }
		for r := range resourcesOf(waits) {
			r.holders = slices.DeleteFunc(r.holders, changed)
		}
		waits = prune(slices.DeleteFunc(waits, func(w wait) bool { return changed(w.Claim) }))
	}
	return cycles(waits), nil
}

// lastWrites returns the Mzxid of each waiter's and holder's node by path, or 0 if the node is
// gone. Downgrading a lock also changes the holder's Mzxid.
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
