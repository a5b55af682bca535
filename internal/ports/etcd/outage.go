package etcd

import (
	"context"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
)

// failoverWait is how long a request waits for a quorum if its client is known to try another
// server after a failure. [holdRetry] handles a client that has no other server.
const failoverWait = 250 * time.Millisecond

// quorumWait returns how long a call waits for a lost quorum before op fails.
func quorumWait(ctx context.Context, op *kv.Op) time.Duration {
	agent := metadataOf(ctx, "user-agent")
	switch {
	case requiresLeader(ctx), // the Go client's lease renewal stream requires a leader
		op.Kind == kv.Range && strings.Contains(agent, "grpc-go"),
		op.Renews() && (strings.Contains(agent, "grpc-node") || strings.Contains(agent, "grpc-java")):
		return failoverWait
	}
	return backend.RequestTimeout
}
