package etcdimport

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	batchBytes = 1 << 20 // of paths and data in one request, unless it has only one node
	batchNodes = min(wire.ImportNodesMax, wire.OpsMax)
)

// Write writes the keys and leases, and reports their number so far to progress. The import stays
// unfinished until [Plan.Finish].
func (p *Plan) Write(ctx context.Context, progress func(nodes int)) error {
	if p.complete {
		return nil
	}
	if err := p.undo(ctx); err != nil {
		return fmt.Errorf("removing the unfinished import: %w", err)
	}
	var revisions []znode.Zxid
	if p.Renumbered {
		revisions = p.revisions()
	}
	data := fmt.Appendf(nil, markerFormat, p.snapshot.ClusterID, len(revisions))
	part := wire.ImportPart{Keyspace: p.Root(), Zxid: znode.Zxid(p.snapshot.Revision), Reserve: znode.Zxid(len(revisions)), Nodes: []znode.Record{{Data: data}}}
	err := plumbing.ImportPart(ctx, p.cl, &part)
	if err != nil {
		return err
	}
	if p.marker, err = p.readMarker(ctx); err != nil {
		return err
	} else if !p.marker.exists() {
		return errors.New("another import has replaced this one")
	}
	if p.Renumbered {
		p.renumber(revisions)
	}
	part.Part = uint64(p.marker.Stat.Mzxid)
	written := 0
	for part.Nodes = range batches(p.nodes) {
		if err := plumbing.ImportPart(ctx, p.cl, &part); err != nil {
			return err
		}
		written += len(part.Nodes)
		progress(written)
	}
	return nil
}

// Finish marks the import as complete, so that no later one deletes its keys.
func (p *Plan) Finish(ctx context.Context) error {
	if p.complete {
		return nil
	}
	return p.cl.Delete(ctx, p.space.Import(), client.IfMzxid(p.marker.Stat.Mzxid))
}

// revisions returns the distinct create and mod revisions of the keys, in order.
func (p *Plan) revisions() (all []znode.Zxid) {
	for i := p.Leases; i < len(p.nodes); i++ {
		all = append(all, p.nodes[i].Czxid, p.nodes[i].Mzxid)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// renumber replaces the revisions of the keys with the reserved ones.
func (p *Plan) renumber(revisions []znode.Zxid) {
	first := p.marker.Stat.Czxid - znode.Zxid(len(revisions))
	for i := p.Leases; i < len(p.nodes); i++ {
		for _, z := range []*znode.Zxid{&p.nodes[i].Czxid, &p.nodes[i].Mzxid} {
			rank, _ := slices.BinarySearch(revisions, *z)
			*z = first + znode.Zxid(rank)
		}
	}
}

// batches splits nodes into runs that fit in one request.
func batches(nodes []znode.Record) iter.Seq[[]znode.Record] {
	return func(yield func([]znode.Record) bool) {
		start, bytes := 0, 0
		for i := range nodes {
			size := len(nodes[i].Path) + len(nodes[i].Data)
			if i-start == batchNodes || i > start && bytes+size > batchBytes {
				if !yield(nodes[start:i]) {
					return
				}
				start, bytes = i, 0
			}
			bytes += size
		}
		if start < len(nodes) {
			yield(nodes[start:])
		}
	}
}

// undo deletes an unfinished import, if there is one.
func (p *Plan) undo(ctx context.Context) error {
	if !p.marker.exists() {
		return nil
	}
	// Changing the marker's mzxid stops that import if it is still running.
	stat, err := p.cl.Set(ctx, p.space.Import(), p.marker.Data, client.IfMzxid(p.marker.Stat.Mzxid))
	if err != nil {
		return err
	}
	for {
		// A node is missing if its lease has expired since it was listed.
		if err := p.deleteStale(ctx); err == nil {
			return p.cl.Delete(ctx, p.space.Import(), client.IfMzxid(stat.Mzxid))
		} else if !errors.Is(err, client.ErrNoNode) {
			return err
		}
	}
}

// deleteStale deletes the nodes that the unfinished import wrote and no client has changed.
func (p *Plan) deleteStale(ctx context.Context) error {
	var stale []znode.Record
	err := p.walk(ctx, func(path string, c *client.Child) {
		if p.marker.wrote(path, &c.Stat) && !p.marker.usedSince(path, &c.Stat) {
			stale = append(stale, znode.Record{Path: path, Mzxid: c.Stat.Mzxid})
		}
	})
	if err != nil {
		return err
	}
	slices.Reverse(stale) // keys go before their leases, which would delete them all in one step
	for batch := range batches(stale) {
		ops := make([]client.Op, len(batch))
		for i := range batch {
			ops[i] = client.DeleteOp(batch[i].Path, client.IfMzxid(batch[i].Mzxid))
		}
		if _, err := p.cl.Multi(ctx, ops...); err != nil {
			return err
		}
	}
	return nil
}
