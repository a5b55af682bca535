package recipes

import (
	"context"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// Settle is what somebody at the front of a line with a lock-delay does, for a place that a test has made itself.
func Settle(ctx context.Context, l *Lock, path string, stat client.Stat) error {
	n := node{path: path, czxid: stat.Czxid, owner: client.SessionID(stat.Owner)}
	return l.passLockDelay(ctx, []contender{{node: n, line: l.paths[0]}}, true, false)
}

// SampleLine returns the names that sampleLine finds ahead of before.
func SampleLine(ctx context.Context, c *client.Client, line, before string) ([]string, error) {
	s, err := sampleLine(ctx, c, line, before, local)
	return s.names, err
}

// BeforeTimers returns h as it is right after a process pause, when no timer has canceled its context.
func BeforeTimers(h *Hold) *Hold {
	return &Hold{c: h.c, nodes: h.nodes, ctx: context.WithoutCancel(h.ctx)}
}

// RetryOps lets tests change the item between the read and the write of [Delivery.Retry].
func (q *Queue) RetryOps(ctx context.Context, claim string, delay time.Duration) ([]client.Op, error) {
	return q.retryOps(ctx, claim, delay)
}
