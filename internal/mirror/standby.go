package mirror

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// SequenceGapDefault is how many sequence numbers a promotion skips under each node, to pass those
	// that the source issued after the checkpoint. It covers 200 s at 5,000 creates per second.
	SequenceGapDefault = 1_000_000
)

// DirectWrites describes the writes to a standby that were rejected.
func DirectWrites(m *wire.MirrorState) string {
	return fmt.Sprintf("%d rejected; the latest was to %s by %s at %s", m.Rejected, m.RejectedPath,
		cmp.Or(m.RejectedUser, "an anonymous client"), time.UnixMilli(m.RejectedMS).UTC().Format(time.RFC3339))
}

// Promote stops the mirror at path for good and makes its subtree writable. It does not need the
// source, and resumes a promotion that was interrupted. Unless force is set, it fails with
// [client.ErrNotReached] during a resynchronization. timeout bounds each step.
func Promote(ctx context.Context, c *client.Client, path string, sequenceGap int64, force bool, timeout time.Duration) (m wire.MirrorState, err error) {
	for err == nil && m.Phase != wire.MirrorPromoted {
		step, cancel := context.WithTimeout(ctx, timeout)
		if err = c.Mirror(step, wire.MirrorCommand{Action: wire.MirrorPromote, Path: path, SequenceGap: sequenceGap, Force: force}); err == nil {
			m, err = Find(step, c, path)
		}
		cancel()
	}
	return m, err
}
