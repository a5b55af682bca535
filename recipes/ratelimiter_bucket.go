package recipes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/tokenbucket"
)

const (
	// noCluster matches no cluster's ID, so the next request refills the bucket from its timestamp.
	// Unlike 0, it does not make the cluster treat the write as that of a client before 0.9.0.
	noCluster = -1

	// waitersPage covers the 64 children among which the cluster looks for waiters.
	waitersPage = 100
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

// readBucket is like [atomicNode.read], but fails unless a limiter may write the node: it must be a
// bucket, missing, or empty like the parent of another limiter. The cluster alone would accept any
// JSON with a rate and a burst, such as a configuration.
func readBucket(ctx context.Context, x atomicNode, level client.ReadOption) (content, error) {
	now, err := x.read(ctx, level)
	_, valid := tokenbucket.Parse(now.data)
	isBucket := valid && bytes.Contains(now.data, []byte(`"taken"`))
	isEmpty := len(now.data) == 0 && now.kind != client.KindEphemeral && now.kind != client.KindTTL
	if err == nil && !isBucket && !isEmpty {
		err = invalid(errors.New("the node is not a rate limiter; use another name, or delete the node"))
	}
	return now, err
}

// adoptBucket prepares a node in which the cluster has rejected a request. An empty node gets the
// bucket full. A bucket that was stored for clients to refill, as they did before 0.9.0, becomes
// one that the cluster refills, and keeps its limit and tokens. If the node changes meanwhile,
// adoptBucket writes nothing, and the caller's next request shows whether to call it again.
func adoptBucket(ctx context.Context, x atomicNode, full tokenbucket.Bucket) error {
	now, err := readBucket(ctx, x, linearizable)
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
