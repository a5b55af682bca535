package mirror

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/wire"
)

// SequenceGapDefault is a special gap for [Promote]. It skips defaultSequences sequence numbers but
// leaves versions unchanged, because programs may store versions as data. Any other gap applies to
// both.
const SequenceGapDefault = -1

// defaultSequences is enough to skip the sequence numbers that the source issued under a node after
// the checkpoint. It covers 200 s at 5,000 creates per second.
const defaultSequences = 1_000_000

// Skipped describes what a restore, recovery or promotion with the given gap has done to counters.
func Skipped(gap int64, versions bool) string {
	switch {
	case gap == 0:
		return "versions and sequence numbers are unchanged"
	case versions:
		return fmt.Sprintf("versions and sequence numbers skip %d values", gap)
	}
	return fmt.Sprintf("sequence numbers skip %d values, and versions are unchanged", gap)
}

// DirectWrites describes the writes to a standby that were rejected.
func DirectWrites(m *wire.MirrorState) string {
	return fmt.Sprintf("%d rejected; the latest was to %s by %s at %s", m.Rejected, m.RejectedPath,
		cmp.Or(m.RejectedUser, "an anonymous client"), time.UnixMilli(m.RejectedMS).UTC().Format(time.RFC3339))
}

// Promote permanently stops copying to path and makes its subtree writable. It does not need the
// source, and resumes a promotion that was interrupted. Unless force is set, it fails with
// [client.ErrNotReached] during a resynchronization. timeout bounds each step.
//
// Promote records no failover, so a mirror leaves the source writable, as a rehearsal requires.
func Promote(ctx context.Context, c *client.Client, path string, sequenceGap int64, force bool, timeout time.Duration) (wire.MirrorState, error) {
	return completePromotion(ctx, c, wire.MirrorCommand{Path: path, Force: force}, sequenceGap, timeout)
}

// FailOver is like [Promote], but also records that the subtree replaces its source, which a mirror
// then makes read-only.
func FailOver(ctx context.Context, c *client.Client, path string, sequenceGap int64, force bool, timeout time.Duration) (wire.MirrorState, error) {
	return completePromotion(ctx, c, wire.MirrorCommand{Path: path, Force: force, Failover: true}, sequenceGap, timeout)
}

func completePromotion(ctx context.Context, c *client.Client, command wire.MirrorCommand, sequenceGap int64, timeout time.Duration) (m wire.MirrorState, err error) {
	command.Action, command.SequenceGap = wire.MirrorPromote, sequenceGap
	if sequenceGap == SequenceGapDefault {
		command.SequenceGap, command.KeepVersions = defaultSequences, true
	}
	for err == nil && m.Phase != wire.MirrorPromoted {
		step, cancel := context.WithTimeout(ctx, timeout)
		if err = plumbing.Mirror(step, c, command); err == nil {
			m, err = Find(step, c, command.Path)
		}
		cancel()
	}
	return m, err
}
