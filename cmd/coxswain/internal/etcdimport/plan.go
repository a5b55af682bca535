package etcdimport

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Ready returns an error unless cl may import into a namespace, or into the shared keyspace if
// namespace is empty. It writes nothing.
func Ready(ctx context.Context, cl *client.Client, namespace string) error {
	// This part belongs to no import, so the cluster must reject it.
	switch err := plumbing.ImportPart(ctx, cl, &wire.ImportPart{Keyspace: keyspace.Root(namespace), Part: math.MaxUint64}); {
	case err == nil:
		return errors.New("the cluster cannot import from etcd; upgrade its servers")
	case errors.Is(err, client.ErrMismatch):
		return nil
	case errors.Is(err, client.ErrBadArguments):
		return fmt.Errorf("there is no namespace %s; run cox namespace create first", namespace)
	default:
		return err
	}
}

// A Plan is the import of a snapshot into one keyspace.
type Plan struct {
	Keys, Leases int      // how many are imported
	Problems     []string // why keys or leases cannot be imported

	// Renumbered is set if the keyspace has other keys, so that only the order of revisions is kept.
	Renumbered bool
	// Repeated is set if the keyspace holds an unfinished import, which this one replaces.
	Repeated bool

	cl        *client.Client
	namespace string
	space     keyspace.Space
	snapshot  *Snapshot
	nodes     []znode.Record // the leases, then the keys, each sorted by path
	others    []string       // the paths of the other keys in the keyspace
	marker    marker         // of the unfinished import, if any
	complete  bool           // an earlier import has finished, and wrote all of nodes
}

// Inspect plans the import of snapshot. It writes nothing.
func Inspect(ctx context.Context, cl *client.Client, namespace string, snapshot *Snapshot) (*Plan, error) {
	p := &Plan{cl: cl, namespace: namespace, space: keyspace.At(keyspace.Root(namespace)), snapshot: snapshot}
	p.convert()
	var err error
	if p.marker, err = p.readMarker(ctx); err != nil {
		return nil, err
	}
	p.Repeated = p.marker.exists()
	return p, p.findConflicts(ctx)
}

// Root returns the root of the keyspace.
func (p *Plan) Root() string { return keyspace.Root(p.namespace) }

// convert turns the snapshot into nodes.
func (p *Plan) convert() {
	s := p.snapshot
	p.nodes = make([]znode.Record, 0, len(s.Leases)+len(s.Keys))
	for id, lease := range s.Leases {
		// Round the remaining time up, so that the lease does not expire early.
		ttl, remaining := min(max(lease.TTL, 1), znode.MaxTTLMS/1000), lease.Remaining+1
		p.nodes = append(p.nodes, znode.Record{Path: p.space.Lease(id), Kind: znode.TTL, TTLMS: 1000 * ttl, TouchMS: 1000 * max(ttl-remaining, 0)})
	}
	slices.SortFunc(p.nodes, func(a, b znode.Record) int { return strings.Compare(a.Path, b.Path) })
	leased := map[int64]int{}
	for _, kv := range s.Keys {
		if s.expired(kv) {
			continue
		}
		r := znode.Record{
			Path: nodepath.Join(p.space.Keys, keyspace.Name(string(kv.Key))), Data: kv.Value, Owner: uint64(kv.Lease),
			Czxid: znode.Zxid(kv.CreateRevision), Mzxid: znode.Zxid(kv.ModRevision), Version: kv.Version - 1,
		}
		leased[kv.Lease]++
		switch {
		case len(r.Path) > znode.MaxLongPathBytes:
			p.problem(r.Path, "is too long")
		case len(r.Data) > nodepath.EtcdValueBytesMax:
			p.problem(r.Path, fmt.Sprintf("has %d bytes, and the limit is %d", len(r.Data), nodepath.EtcdValueBytesMax))
		case kv.Lease != 0 && leased[kv.Lease] == znode.MaxEphemeralsPerOwner+1:
			p.problem(p.space.Lease(kv.Lease), fmt.Sprintf("has more than %d keys", znode.MaxEphemeralsPerOwner))
		}
		p.nodes = append(p.nodes, r)
	}
	p.Leases, p.Keys = len(s.Leases), len(p.nodes)-len(s.Leases)
}

func (p *Plan) problem(path, what string) { p.Problems = append(p.Problems, describe(path)+" "+what) }

// describe names the key or lease at path.
func describe(path string) string {
	if keyspace.IsLease(path) {
		return fmt.Sprintf("lease %x", uint64(keyspace.LeaseID(nodepath.Name(path))))
	}
	key, _ := keyspace.AppendKey(nil, nodepath.Name(path))
	return fmt.Sprintf("key %.200q", key)
}

// find returns the node to import at path, or nil.
func (p *Plan) find(path string) *znode.Record {
	nodes := p.nodes[p.Leases:]
	if nodepath.Parent(path) != p.space.Keys {
		nodes = p.nodes[:p.Leases]
	}
	i, found := sort.Find(len(nodes), func(i int) int { return strings.Compare(path, nodes[i].Path) })
	if !found {
		return nil
	}
	return &nodes[i]
}

// walk calls visit for the leases and then the keys that the cluster has.
func (p *Plan) walk(ctx context.Context, visit func(path string, c *client.Child), options ...client.ReadOption) error {
	for _, dir := range []string{p.space.Leases(), p.space.Keys} {
		for child, err := range p.cl.ChildrenSeq(ctx, dir, append(options, client.WithStats())...) {
			if errors.Is(err, client.ErrNoNode) {
				break
			} else if err != nil {
				return fmt.Errorf("reading the cluster: %w", err)
			}
			visit(nodepath.Join(dir, child.Name), &child)
		}
	}
	return nil
}

// findConflicts compares the nodes with those in the keyspace.
func (p *Plan) findConflicts(ctx context.Context) error {
	var existing []string
	same, staleLeases := 0, map[uint64]bool{}
	err := p.walk(ctx, func(path string, c *client.Child) {
		isLease, stale := keyspace.IsLease(path), p.marker.wrote(path, &c.Stat)
		switch want := p.find(path); {
		case stale && p.marker.usedSince(path, &c.Stat), !stale && c.Stat.Kind == client.KindEphemeral && staleLeases[c.Stat.Owner]:
			p.problem(path, "was written by a client of the unfinished import; to keep that import, run cox delete "+p.space.Import())
		case stale && isLease:
			staleLeases[uint64(keyspace.LeaseID(c.Name))] = true
		case stale:
		case want != nil:
			existing = append(existing, path)
			if difference(want, &c.Stat) == "" {
				same++
			}
		case !isLease:
			p.others = append(p.others, path)
		}
	})
	p.complete = same > 0 && same == len(p.nodes) && !p.Repeated
	if !p.complete {
		p.Renumbered = len(p.others) > 0
		for _, path := range existing {
			p.problem(path, "already exists in "+p.Root())
		}
	}
	return err
}
