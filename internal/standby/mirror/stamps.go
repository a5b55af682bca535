package mirror

import (
	"context"
	"encoding/binary"
	"hash/fnv"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// stampsMax is how many nodes the target promotes in one step.
	stampsMax = 10_000

	// stampBytes is the maximum encoded size of a stamp, not counting its path.
	stampBytes = 48
)

// A ranking holds what a switch-over transfers in addition to the mirrored batches: the order of
// the source nodes' zxids, and the ages of its TTL nodes. The zxids and age of one node are called
// its stamp.
type ranking struct {
	stamps []stamp      // in the order of [nodepath.Compare]
	zxids  []znode.Zxid // distinct and ascending
	id     uint64       // see [wire.MirrorCommand].Order
	readAt time.Time    // the ages were measured before this time
}

type stamp struct {
	path                string
	czxid, mzxid, pzxid znode.Zxid
	ageMS               int64
}

// addStamps adds the next page of the source's [ranking] to the promotion command c.
func (s *switchOver) addStamps(ctx context.Context, c *wire.MirrorCommand) (err error) {
	record, begun := &s.to.record, s.to.is(wire.MirrorPromoting)
	if begun && !record.Drained {
		return nil
	}
	if s.ranking != nil && (!begun || record.Order != s.ranking.id) {
		// Another switch-over is promoting the target with a different ranking, because a node
		// expired between our reads. Give it time to finish.
		s.ranking = nil
		if err := sleep.For(ctx, retryPause); err != nil {
			return err
		}
	}
	if s.ranking == nil {
		if s.ranking, err = s.rank(ctx); err != nil {
			return err
		}
	}
	from := "/"
	if begun && record.Order == s.ranking.id {
		from = nodepath.Rebase(record.Unreleased, record.Path, "/")
	}
	c.Order, c.Batch = s.ranking.id, s.ranking.page(from)
	return nil
}

// rank reads the zxids and ages of all nodes in the source, and sorts the zxids. The source is
// read-only by now, so only expiry can still change its nodes.
func (s *switchOver) rank(ctx context.Context) (*ranking, error) {
	r := new(ranking)
	for next := "/"; next != ""; {
		reading, cancel := context.WithTimeout(ctx, s.Timeout)
		b, err := plumbing.MirrorStamps(reading, s.source, s.Source.Path, s.from.cluster, next)
		cancel()
		if err != nil {
			return nil, &SourceError{err}
		}
		// No progress means that another switch-over has made the source a standby.
		if b.To.Next == next {
			return nil, wire.CodeMismatch
		}
		for _, d := range b.Deltas {
			r.stamps = append(r.stamps, stamp{d.Path, d.Czxid, d.Mzxid, d.Pzxid, d.AgeMS})
			r.zxids = append(r.zxids, d.Czxid, d.Mzxid, d.Pzxid)
		}
		next = b.To.Next
	}
	r.readAt = time.Now()
	slices.Sort(r.zxids)
	r.zxids = slices.Compact(r.zxids)
	hash := fnv.New64a()
	for _, z := range r.zxids {
		hash.Write(binary.BigEndian.AppendUint64(nil, uint64(z)))
	}
	r.id = max(hash.Sum64(), 1)
	return r, nil
}

// page returns as many stamps as fit in one promotion command, starting at the path from. Each zxid
// is replaced by its rank.
func (r *ranking) page(from string) wire.MirrorBatch {
	rank := func(z znode.Zxid) znode.Zxid {
		i, _ := slices.BinarySearch(r.zxids, z)
		return znode.Zxid(i + 1)
	}
	b := wire.MirrorBatch{Fence: znode.Zxid(len(r.zxids)), From: wire.Checkpoint{Next: from}}
	first, _ := slices.BinarySearchFunc(r.stamps, from, func(s stamp, path string) int { return nodepath.Compare(s.path, path) })
	b.Deltas = make([]znode.Delta, 0, min(len(r.stamps)-first, stampsMax))
	bytes, elapsedMS := 0, time.Since(r.readAt).Milliseconds()
	for _, s := range r.stamps[first:] {
		if len(b.Deltas) == stampsMax || bytes > wire.MirrorBatchBytesMax/2 {
			b.To.Next = s.path
			break
		}
		bytes += stampBytes + len(s.path)
		b.Deltas = append(b.Deltas, znode.Delta{
			Op: znode.DeltaStamp, AgeMS: s.ageMS + elapsedMS,
			Record: znode.Record{Path: s.path, Czxid: rank(s.czxid), Mzxid: rank(s.mzxid), Pzxid: rank(s.pzxid)},
		})
	}
	return b
}
