package plumbing

import (
	"crypto/sha256"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/znode"
)

// ReserveOp refills the token bucket of a recipes.RateLimiter and runs a request that the recipe
// has encoded. [client.Result].Data contains the stored bucket. It fails with [client.ErrMismatch]
// if the node is not a bucket or is one that the recipe has yet to convert from an earlier format.
func ReserveOp(path string, request []byte, opts ...client.WriteOption) client.Op {
	op := client.SetOp(path, request, opts...)
	plain := hooks.Unwrap(op)
	plain.Kind = znode.OpReserve
	return hooks.Rewrap(op, plain)
}

// WithCounters returns a copy of a create or set operation that also raises the node's counters.
// Afterward the node's data version is at least version, and the suffix of its next sequential
// child is at least sequence.
func WithCounters(op client.Op, sequence, version int64) client.Op {
	plain := hooks.Unwrap(op)
	plain.Counters = &znode.Counters{Sequence: sequence, Version: version}
	return hooks.Rewrap(op, plain)
}

// WithLease returns a copy of a create operation that attaches the new node, an etcd key, to an
// existing etcd lease.
func WithLease(op client.Op, lease int64) client.Op {
	plain := hooks.Unwrap(op)
	plain.Lease = &lease
	return hooks.Rewrap(op, plain)
}

// WithJobKey returns a copy of an operation that creates a queue item, with a de-duplication key.
// [client.Result].Existed reports whether the key was in use.
func WithJobKey(op client.Op, key string, keep time.Duration) client.Op {
	hash := sha256.Sum256([]byte(key))
	plain := hooks.Unwrap(op)
	plain.Flags |= znode.CreateKeyed
	plain.Key = &znode.JobKey{Hash: [16]byte(hash[:]), KeepMS: (keep + time.Millisecond - 1).Milliseconds()}
	return hooks.Rewrap(op, plain)
}

// ResultOp stores data as the result of the queue item at path, for keep. It fails with
// [client.ErrUnimplemented] below feature level 17.
func ResultOp(path string, data []byte, keep time.Duration) client.Op {
	op := client.CreateOp(path, data, client.TTL(keep))
	plain := hooks.Unwrap(op)
	plain.Flags = znode.CreateResult
	return hooks.Rewrap(op, plain)
}

// NullData returns a copy of a create or set operation that stores null data. Only ZooKeeper
// clients distinguish null from empty.
func NullData(op client.Op) client.Op {
	plain := hooks.Unwrap(op)
	plain.Data, plain.Null = nil, true
	return hooks.Rewrap(op, plain)
}
