package etcd

import (
	"context"
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
)

const (
	// holdAfter is how many attempts of a call fail early before the rest are held. A client with
	// concurrent calls may return to this server a few times although it has a healthy one.
	holdAfter = 10

	// An attempt is held for at most one holdShare of the time until its deadline. The call then
	// still has attempts for 99% of that time, and a wrong guess leaves it time to try elsewhere.
	holdShare = 20

	// holdPollEvery is how often a held attempt checks whether the quorum is back.
	holdPollEvery = 50 * time.Millisecond

	// deadlineUnit is the precision with which deadlines are compared. A client sends the remaining
	// time, so the deadlines of its attempts differ by the network's jitter.
	deadlineUnit = 100 * time.Millisecond

	// callsCountedMax limits [retries] to about 0.5 MiB.
	callsCountedMax = 1 << 14
)

// holdRetry waits for a quorum if op is a retry by a Go client that has no better server. That
// keeps the client from using up its attempts; see "Without a quorum" in the package comment.
func holdRetry(ctx context.Context, client backend.Client, op *kv.Op) error {
	if client.Quorum() == backend.InQuorum || !goClientRetries(ctx, op) {
		return nil
	}
	// A program does not repeat a revocation that has succeeded elsewhere. It may well repeat a read
	// or a grant, so their repetition does not show that the other servers have failed it.
	if op.Kind != kv.Revoke && !client.MajorityStopped() {
		return nil
	}
	if connOf(ctx).retries.count(callHash(ctx, op)) <= holdAfter {
		return nil
	}
	hold := backend.RequestTimeout
	if deadline, ok := ctx.Deadline(); ok {
		hold = min(hold, time.Until(deadline)/holdShare)
	}
	for began := time.Now(); client.Quorum() != backend.InQuorum && time.Since(began) < hold; {
		if err := sleep.For(ctx, min(hold, holdPollEvery)); err != nil {
			return err
		}
	}
	return nil
}

// goClientRetries reports whether op is a request that etcd's Go client has sent and would retry,
// and that may wait for a quorum because it does not require a leader.
func goClientRetries(ctx context.Context, op *kv.Op) bool {
	return slices.Contains([]kv.Kind{kv.Range, kv.Grant, kv.Revoke, kv.Inspect, kv.Leases}, op.Kind) &&
		!requiresLeader(ctx) && strings.Contains(metadataOf(ctx, "user-agent"), "grpc-go")
}

var callSeed = maphash.MakeSeed()

// callHash is the same for the attempts of one call on one connection.
func callHash(ctx context.Context, op *kv.Op) uint64 {
	deadline, _ := ctx.Deadline()
	call := struct {
		conn            *conn
		kind            kv.Kind
		span            kv.Span
		lease, deadline int64
	}{connOf(ctx), op.Kind, op.Span, op.Lease, deadline.UnixMilli() / deadlineUnit.Milliseconds()}
	if op.Kind == kv.Grant {
		call.lease = 0 // the port may have chosen the ID, and then chooses another for each attempt
	}
	return maphash.Comparable(callSeed, call)
}

// retries counts the attempts of calls by [callHash]. It is safe for concurrent use.
type retries struct {
	mu       sync.Mutex
	attempts map[uint64]int
}

// count records an attempt, and returns how many its call has made. If there are too many calls,
// all counts restart, which costs each call [holdAfter] more attempts.
func (r *retries) count(call uint64) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.attempts == nil || len(r.attempts) >= callsCountedMax {
		r.attempts = map[uint64]int{}
	}
	r.attempts[call]++
	return r.attempts[call]
}
