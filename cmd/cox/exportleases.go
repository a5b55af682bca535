package main

import (
	"errors"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// leaseTimes finds out how long the etcd leases of exported keys have left.
type leaseTimes struct {
	call   *call
	client *client.Client

	keys     string          // the parent of the keys that leftMS is for
	leftMS   map[int64]int64 // by lease ID
	measured bool            // leftMS has every lease that exists now
}

// of returns the remaining time of the lease of the key at path, or 0 if id was not a lease as of the
// export's zxid. If the cluster cannot tell the remaining time, the result is the whole TTL.
func (t *leaseTimes) of(path string, id int64, zxid client.Zxid) (int64, error) {
	if keys := nodepath.Parent(path); keys != t.keys {
		t.keys, t.leftMS = keys, map[int64]int64{}
		if err := t.measure(); err != nil {
			return 0, err
		}
	}
	if ms, known := t.leftMS[id]; known {
		return ms, nil
	}
	lease, err := t.call.nodeAsOf(t.client, znode.LeasePath(t.keys, id), zxid)
	if err != nil && !errors.Is(err, client.ErrNoNode) {
		return 0, err
	}
	t.leftMS[id] = lease.Stat.TTLMS
	if t.measured && !t.call.Has("as-of") {
		t.leftMS[id] = min(lease.Stat.TTLMS, 1) // the lease has ended during the export
	}
	return t.leftMS[id], nil
}

// measure lists the current leases as a mirror does, because only the cluster's clock can tell their
// age. That needs a quorum and feature level 16.
func (t *leaseTimes) measure() error {
	t.measured = false
	if t.call.Stale() {
		return nil
	}
	for from := (wire.Checkpoint{Next: "/"}); !t.measured; {
		ctx, cancel := t.call.requestContext()
		b, err := t.client.MirrorBatchWithLeases(ctx, keyspace.Space{Keys: t.keys}.Leases(), wire.Cluster{}, from)
		cancel()
		if err != nil || !b.To.Leases || b.To == from {
			return err
		}
		for _, d := range b.Deltas {
			if d.LeftMS > 0 {
				t.leftMS[keyspace.LeaseID(nodepath.Name(d.Path))] = d.LeftMS
			}
		}
		from, t.measured = b.To, b.To.Complete()
	}
	return nil
}
