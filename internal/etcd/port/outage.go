package port

import (
	"context"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/internal/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/etcd/kv"
)

// failoverWait is how long a request waits for a quorum if its client then tries another server. It
// spreads the Go client's 100 attempts over 25 s.
const failoverWait = 250 * time.Millisecond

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
