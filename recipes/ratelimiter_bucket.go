package recipes

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/internal/schema/tokenbucket"
)

const (
	// noCluster matches no cluster's ID, so the next request refills the bucket from its timestamp.
	// Unlike 0, it does not make the cluster treat the write as that of a client before 0.9.0.
	noCluster = -1

	// waitersPage covers the 64 children among which the cluster looks for waiters.
	waitersPage = 100

	// nestedPage is how many children of an empty node must be limiters for it to become one.
	nestedPage = 32
)

// fullBucket returns a new bucket. DrawsMS is long past, so the cluster refills it from the start.
func fullBucket(rate float64, burst int) tokenbucket.Bucket {
	return tokenbucket.Bucket{Rate: rate, Burst: int64(burst), Level: float64(burst), DrawsMS: 1}
}

// validateLimit returns an error if b's rate or burst is out of range.
func (l *RateLimiter) validateLimit(b tokenbucket.Bucket) error {
	if !(b.Rate > 0) || math.IsInf(b.Rate, 0) || b.Burst < 1 {
		return l.invalidArgument(fmt.Sprintf("invalid limit: rate %g, burst %d; the rate must be above 0 and the burst at least 1", b.Rate, b.Burst))
	}
	return nil
}

// readBucket is like [atomicNode.read], but fails unless a limiter may write the node: it must be
// missing, a bucket, or the empty parent of limiters. With replace, it may also be a node whose
// data someone has cleared. The cluster alone would accept any JSON with a rate and a burst, such
// as a configuration, and the empty nodes of other recipes.
func readBucket(ctx context.Context, x atomicNode, level client.ReadOption, replace bool) (content, error) {
	for {
		now, err := x.read(ctx, level)
		if err != nil || now.czxid == 0 || isBucket(now.data) {
			return now, err
		}
		if len(now.data) > 0 || !mayBeParent(now.kind) {
			return now, notALimiter()
		}
		if replace && now.mzxid != now.czxid {
			return now, nil
		}
		accepted, err := holdsOnlyLimiters(ctx, x.c, x.path)
		if accepted || err != nil {
			return now, err
		}
		// The node may have become a bucket meanwhile.
		if again, err := x.read(ctx, level); err != nil || again.mzxid == now.mzxid {
			return now, cmp.Or(err, notALimiter())
		}
	}
}

func notALimiter() error {
	return invalid(errors.New("the node is not a rate limiter; use another name, or delete the node"))
}

func isBucket(data []byte) bool {
	_, valid := tokenbucket.Parse(data)
	return valid && bytes.Contains(data, []byte(`"taken"`))
}

func mayBeParent(kind client.Kind) bool {
	return kind != client.KindEphemeral && kind != client.KindTTL
}

// holdsOnlyLimiters reports whether the empty node at path exists only for the limiters below it,
// judging by the first page of children at each depth.
func holdsOnlyLimiters(ctx context.Context, c *client.Client, path string) (bool, error) {
	page, err := c.ChildrenPage(ctx, path, "", nestedPage, local, client.WithStats(), client.WithData())
	if errors.Is(err, client.ErrNoNode) { // its last limiter has gone idle
		return true, nil
	}
	if err != nil {
		return false, err
	}
	if len(page.Children) == 0 {
		// A container whose children are gone is about to be deleted, unless it is a queue's.
		vanishing := page.Stat.Kind == client.KindContainer && page.Stat.Cversion > 0 && !layout.MayHoldItems(path)
		return vanishing || nodepath.Within(path, layout.LimitersRoot), nil
	}
	for _, child := range page.Children {
		if isBucket(child.Data) {
			continue
		}
		if unreadable := child.Stat.Czxid == 0; unreadable || len(child.Data) > 0 || !mayBeParent(child.Stat.Kind) {
			return false, nil
		}
		if accepted, err := holdsOnlyLimiters(ctx, c, nodepath.Join(path, child.Name)); !accepted {
			return false, err
		}
	}
	return true, nil
}

// adoptBucket prepares a node in which the cluster has rejected a request. An empty node gets the
// bucket full. A bucket that was stored for clients to refill, as they did before 0.9.0, becomes
// one that the cluster refills, and keeps its limit and tokens. If the node changes meanwhile,
// adoptBucket writes nothing, and the caller's next request shows whether to call it again. See
// [readBucket] for replace.
func adoptBucket(ctx context.Context, x atomicNode, full tokenbucket.Bucket, replace bool) error {
	now, err := readBucket(ctx, x, linearizable, replace)
	if err != nil || now.mzxid == 0 {
		return err
	}
	if len(now.data) == 0 {
		_, _, err = x.compareAndSet(ctx, now.mzxid, full.Encode(), nil, nil)
		return err
	}
	b, _ := tokenbucket.Parse(now.data)
	if err := dismissWaiters(ctx, x); err != nil || b.Reserves() {
		return err
	}
	if b.Cluster == 0 {
		b.Cluster = noCluster
		if !b.Idle {
			b.WallMS = max(b.WallMS, now.mtimeMS)
		}
	}
	b.Yielding = false
	_, _, err = x.compareAndSet(ctx, now.mzxid, b.Encode(), nil, nil)
	return err
}

// dismissWaiters rewrites the ephemeral children in which such clients waited for tokens. The
// cluster grants no reservations while one of them has version 0.
func dismissWaiters(ctx context.Context, x atomicNode) error {
	page, err := x.c.ChildrenPage(ctx, x.path, "", waitersPage, local, client.WithStats(), client.WithData())
	for _, child := range page.Children {
		if err == nil && strings.HasPrefix(child.Name, turnPrefix) && child.Stat.Version == 0 {
			_, err = x.c.Set(ctx, nodepath.Join(x.path, child.Name), child.Data)
		}
	}
	if errors.Is(err, client.ErrNoNode) {
		return nil
	}
	return err
}
