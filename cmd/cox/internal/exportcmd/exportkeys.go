package exportcmd

import (
	"errors"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/export"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A keyspaceFacts holds what the stats of one keyspace's etcd keys do not show.
type keyspaceFacts struct {
	keys    string                  // the parent of the keys
	leftMS  map[int64]int64         // the leases' remaining times by ID; nil until a key needs them
	origins map[string]znode.Origin // by node name; nil unless the keyspace is a standby's copy
}

// completeKey sets the remaining time of the etcd key at path and, in a standby, its revisions in the
// source.
func (e *exporter) completeKey(path string, k *export.Key) (err error) {
	facts := &e.keyspace
	if keys := nodepath.Parent(path); keys != facts.keys {
		*facts = keyspaceFacts{keys: keys}
		if facts.origins, err = e.readOrigins(keys); err != nil {
			return err
		}
	}
	if facts.origins != nil {
		origin := facts.origins[nodepath.Name(path)] // zero if the key was deleted after the snapshot
		k.Created, k.Modified = origin.Czxid, origin.Mzxid
	}
	if k.Lease != 0 && facts.leftMS == nil {
		facts.leftMS, err = e.readLeases(keyspace.Space{Keys: facts.keys}.Leases())
	}
	if k.LeaseMS = facts.leftMS[k.Lease]; k.LeaseMS == 0 {
		k.Lease = 0 // the owner, if any, is a session
	}
	return err
}

// readOrigins returns the source's revisions of the children of keys, or nil if no mirror has written
// them. A mirror's own writes follow the order of paths.
func (e *exporter) readOrigins(keys string) (map[string]znode.Origin, error) {
	cluster, err := e.Cluster()
	if err != nil {
		return nil, err
	}
	ctx, cancel := e.RequestContext()
	defer cancel()
	mirrors, err := plumbing.Mirrors(ctx, cluster, "/")
	if err != nil || !slices.ContainsFunc(mirrors, func(m wire.MirrorState) bool {
		return m.Phase == wire.MirrorStandby && nodepath.Within(e.Endpoint().WholePath(keys), m.Path)
	}) {
		return nil, err
	}
	origins := map[string]znode.Origin{}
	listed, err := e.listAsMirror(keys, func(d znode.Delta) { origins[nodepath.Name(d.Path)] = d.Origin })
	if !listed && err == nil {
		e.Out.Note("the order of the etcd keys is lost; export them from the source, or from a standby without --stale")
		return nil, nil
	}
	return origins, err
}

// readLeases returns the remaining times of the leases that were in dir at the export's zxid. For an
// export of the past, the time of a lease that has ended since is estimated from its last renewal, and
// is 0 if it would have expired by now.
func (e *exporter) readLeases(dir string) (map[int64]int64, error) {
	current, err := e.currentLeases(dir)
	if err != nil {
		return nil, err
	}
	leftMS := map[int64]int64{}
	unreadable, err := bulk.ReadableSubtree(e.Call, dir, func(lease client.Entry) error {
		id, ttl := keyspace.LeaseID(nodepath.Name(lease.Path)), lease.Stat.TTLMS
		switch {
		case id == 0:
		case current[id] > 0:
			leftMS[id] = current[id]
		case !e.Has("as-of"):
			leftMS[id] = min(ttl, 1) // the lease has ended during the export
		default:
			leftMS[id] = min(ttl, max(lease.Stat.MtimeMS+ttl-time.Now().UnixMilli(), 0))
		}
		return nil
	}, client.AsOf(e.zxid))
	switch {
	case errors.Is(err, client.ErrNoAuth):
		unreadable = []string{dir}
	case err != nil && !errors.Is(err, client.ErrNoNode):
		return nil, err
	}
	if len(unreadable) > 0 && !e.Has("skip-unreadable") {
		return nil, notReadable(unreadable, "--skip-unreadable omits the keys of such leases")
	}
	return leftMS, nil
}

// currentLeases returns the remaining times of the leases that are in dir now. If the cluster cannot
// tell, a lease gets its whole TTL. Its mtime is no guide, because leases do not age in a backup or
// during an outage.
func (e *exporter) currentLeases(dir string) (map[int64]int64, error) {
	leftMS := map[int64]int64{}
	listed, err := e.listAsMirror(dir, func(d znode.Delta) { leftMS[keyspace.LeaseID(nodepath.Name(d.Path))] = d.LeftMS })
	if listed || err != nil {
		return leftMS, err
	}
	_, err = bulk.ReadableSubtree(e.Call, dir, func(lease client.Entry) error {
		leftMS[keyspace.LeaseID(nodepath.Name(lease.Path))] = lease.Stat.TTLMS
		return nil
	})
	if errors.Is(err, client.ErrNoAuth) || errors.Is(err, client.ErrNoNode) {
		err = nil // readLeases reports what the export lacks
	}
	return leftMS, err
}

// listAsMirror visits the current nodes in dir as a mirror receives them, with the age of leases and
// the origin of keys. It reports false for a stale read, and without permission.
func (e *exporter) listAsMirror(dir string, visit func(znode.Delta)) (listed bool, _ error) {
	if e.Stale() {
		return false, nil
	}
	cl, err := e.Client()
	if err != nil {
		return false, err
	}
	for from := (wire.Checkpoint{Next: "/"}); !from.Complete(); {
		ctx, cancel := e.RequestContext()
		b, err := plumbing.MirrorBatchWithLeases(ctx, cl, dir, wire.Cluster{}, from)
		cancel()
		if errors.Is(err, client.ErrNoAuth) {
			return false, nil
		}
		if err != nil || !b.To.Leases || b.To == from {
			return false, err
		}
		for _, d := range b.Deltas {
			if d.Op == znode.DeltaPut {
				visit(d)
			}
		}
		from = b.To
	}
	return true, nil
}
