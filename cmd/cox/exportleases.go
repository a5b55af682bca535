package main

import (
	"errors"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/wire"
)

// leaseLeftMS returns the remaining time of the lease of the key at path, or 0 if id was not a lease
// as of the export's zxid. If the cluster cannot tell the remaining time, the result is the whole TTL.
func (e *exporter) leaseLeftMS(path string, id int64) (int64, error) {
	dir := keyspace.Space{Keys: nodepath.Parent(path)}.Leases()
	if dir == e.leasesDir {
		return e.leases[id], nil
	}
	current, err := e.measureLeases(dir)
	if err != nil && !errors.Is(err, client.ErrNoAuth) { // the listing reports what is unreadable
		return 0, err
	}
	e.leasesDir, e.leases = dir, map[int64]int64{}
	unreadable, err := e.readableSubtree(dir, func(lease client.Entry) error {
		id := keyspace.LeaseID(nodepath.Name(lease.Path))
		switch ms, exists := current[id]; {
		case exists:
			e.leases[id] = ms
		case current != nil && !e.Has("as-of"):
			e.leases[id] = min(lease.Stat.TTLMS, 1) // the lease has ended during the export
		default:
			e.leases[id] = lease.Stat.TTLMS
		}
		return nil
	}, client.AsOf(e.zxid))
	switch {
	case errors.Is(err, client.ErrNoAuth):
		unreadable = []string{dir}
	case err != nil && !errors.Is(err, client.ErrNoNode):
		return 0, err
	}
	if len(unreadable) > 0 && !e.Has("skip-unreadable") {
		return 0, notReadable(unreadable, "--skip-unreadable omits the keys of such leases")
	}
	return e.leases[id], nil
}

// measureLeases returns the remaining times of the current leases in dir. It lists them as a mirror
// does, because only the cluster's clock can tell their age. The result is nil for a stale read and
// below feature level 16.
func (e *exporter) measureLeases(dir string) (map[int64]int64, error) {
	if e.Stale() {
		return nil, nil
	}
	leftMS := map[int64]int64{}
	for from := (wire.Checkpoint{Next: "/"}); !from.Complete(); {
		ctx, cancel := e.requestContext()
		b, err := e.shell.client.MirrorBatchWithLeases(ctx, dir, wire.Cluster{}, from)
		cancel()
		if err != nil || !b.To.Leases || b.To == from {
			return nil, err
		}
		for _, d := range b.Deltas {
			if d.LeftMS > 0 {
				leftMS[keyspace.LeaseID(nodepath.Name(d.Path))] = d.LeftMS
			}
		}
		from = b.To
	}
	return leftMS, nil
}
