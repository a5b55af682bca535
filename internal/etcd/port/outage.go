package port

import (
	"context"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/internal/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/etcd/kv"
	"github.com/coxswain-io/coxswain/internal/sleep"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// failoverWait is how long a request waits for a quorum if its client then tries another server.
	// It spreads the Go client's 100 attempts over 25 s.
	failoverWait = 250 * time.Millisecond

	quorumPollEvery = 50 * time.Millisecond
)

// quorumWait returns how long a call waits for a lost quorum before op fails.
func quorumWait(ctx context.Context, op *kv.Op) time.Duration {
	agent := metadataOf(ctx, "user-agent")
	switch {
	case requiresLeader(ctx), // as the Go client's renewal stream does
		op.Kind == kv.Range && strings.Contains(agent, "grpc-go"),
		op.Renews() && (strings.Contains(agent, "grpc-node") || strings.Contains(agent, "grpc-java")):
		return failoverWait
	}
	return backend.RequestTimeout
}

func lacksQuorum(err error) bool {
	failed, ok := err.(*znode.Error)
	if !ok {
		return false
	}
	code := wire.Code(failed.Code)
	return code == wire.CodeNoQuorum || code == wire.CodeForgotten || code == wire.CodeBusy
}

// doWithQuorum is like [backend.Client.Do], but waits out a short outage as etcd does, because most
// clients do not retry. It repeats only reads and renewals.
func doWithQuorum(ctx context.Context, client backend.Client, op *kv.Op, stale bool) (*kv.Result, backend.Reservation, error) {
	if stale && !op.Writes() {
		return client.Do(ctx, op, stale)
	}
	began := time.Now()
	expired := func() bool { return time.Since(began) >= quorumWait(ctx, op) }
	for {
		if client.Quorum() != backend.QuorumLost || expired() {
			result, r, err := client.Do(ctx, op, stale)
			if !lacksQuorum(err) || op.Writes() && !op.Renews() || expired() || client.Quorum() == backend.Isolated {
				return result, r, err
			}
		}
		if err := sleep.For(ctx, quorumPollEvery); err != nil {
			return nil, nil, err
		}
	}
}
