package recipes

import (
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

const (
	// rangesMax limits the numbers a [Sequencer] allocates in ranges. The numbers issued singly are
	// counted by a node's version, which stays below a quarter of rangesMax for many years. The sum
	// of the two counts therefore fits in an int64.
	rangesMax = 1 << 62

	// rangeIncrMax is the largest range reserved with a server-side increment, which cannot enforce
	// rangesMax. At this size, concurrent increments cannot overshoot rangesMax far enough to
	// overflow.
	rangeIncrMax = 1 << 32
)

// A Sequencer issues unique numbers across processes, starting at 1.
//
//	/ids/orders       persistent; data "500" counts numbers issued in ranges
//	/ids/orders/next  version 42 counts numbers issued singly; the next is 543
//
// It provides these guarantees:
//
//   - No number is issued twice, despite crashes and connection failures.
//   - Each number exceeds all numbers issued before it was requested.
//   - Gaps occur only when a caller gives up or crashes before receiving its response, and at a
//     restore or promotion, which skips the numbers that lost writes may have issued.
//
// The starting value is fixed. Deleting the nodes restarts the sequence, and writing to them
// directly shifts it.
//
// Single numbers derive from a node's version, so each costs one write and concurrent requests
// never conflict. Ranges cost a read and a write, and only those above 2^32 can conflict.
//
// A Sequencer is stateless and safe for concurrent use. It corresponds to Redis INCR and to
// ZooKeeper's sequential nodes, without leaving a node per number. If gaps are acceptable, any
// write's zxid is unique and increasing at no extra cost.
type Sequencer struct {
	ranges atomicNode
	next   string // path of the node whose version counts the numbers issued singly
}

// NewSequencer returns the sequencer at path, which need not exist. It does not contact the
// service.
func NewSequencer(c *client.Client, path string) *Sequencer {
	return &Sequencer{ranges: atomicNode{c: c, path: path}, next: nodepath.Join(path, "next")}
}

// Next returns the next number. If ctx is done first, a number may be skipped. If another program
// overwrote the node, each call skips a number and returns [ErrInvalid] until it is repaired. Other
// errors come from [client.Client.Create] or [client.Client.Set].
func (s *Sequencer) Next(ctx context.Context) (int64, error) {
	results, err := s.ranges.c.Multi(ctx, s.make(), client.GetOp(s.ranges.path), client.SetOp(s.next, nil))
	if err != nil {
		return 0, failed("next", s.ranges.path, err)
	}
	given, err := parseNumber(results[1].Data)
	return given + results[2].Stat.Version, failed("next", s.ranges.path, err)
}

// NextN reserves n consecutive numbers and returns the first. If ctx is done first, they may be
// skipped. It returns [client.ErrBadArguments] if n < 1, [ErrOverflow] if the numbers could
// overflow int64, and otherwise fails like [Sequencer.Next].
func (s *Sequencer) NextN(ctx context.Context, n int64) (first int64, err error) {
	if n < 1 {
		return 0, &Error{Op: "next", Path: s.ranges.path, Err: client.ErrBadArguments, Detail: fmt.Sprintf("%d numbers requested; the minimum is 1", n)}
	}
	first, err = s.reserve(ctx, n)
	return first, failed("next", s.ranges.path, err)
}

func (s *Sequencer) reserve(ctx context.Context, n int64) (int64, error) {
	retry, canIncr := newBackoff(), n <= rangeIncrMax
	now, err := s.ranges.read(ctx, local) // may be outdated: the transaction checks it
	for err == nil {
		var given int64
		if given, err = parseNumber(now.data); err != nil {
			return 0, err
		}
		if n > rangesMax-given {
			return 0, fmt.Errorf("%w: %d numbers were given out in ranges, and %d more are requested", ErrOverflow, given, n)
		}
		if canIncr {
			results, err := s.ranges.c.Multi(ctx, s.make(), client.IncrOp(s.ranges.path, n), client.GetOp(s.next))
			if err == nil {
				return results[1].Count - n + results[2].Stat.Version + 1, nil
			} else if !errors.Is(err, client.ErrNotNumber) && !errors.Is(err, client.ErrOverflow) {
				return 0, err
			}
			canIncr = false
		}
		// If the node is missing, mzxid is 0, which never matches, so the Else branch creates it.
		var r client.TxnResult
		r, err = s.ranges.c.Txn(ctx, client.If(client.CheckOp(s.ranges.path, client.IfMzxid(now.mzxid)), client.CheckOp(s.next)).
			Then(client.SetOp(s.ranges.path, formatNumber(given+n)), client.GetOp(s.next)).
			Else(s.make(), client.GetOp(s.ranges.path)))
		if err != nil {
			return 0, err
		}
		if r.Held {
			return given + r.Results[1].Stat.Version + 1, nil
		}
		now, err = s.ranges.afterConflict(ctx, &retry, content{data: r.Results[1].Data, mzxid: r.Results[1].Stat.Mzxid})
	}
	return 0, err
}

// make returns an operation that creates the sequencer's two nodes if they do not exist.
func (s *Sequencer) make() client.Op {
	return client.CreateOp(s.next, nil, client.Parents(), client.IfAbsent())
}
