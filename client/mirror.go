package client

import (
	"context"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// MirrorBatch returns the next batch of changes for a mirror of the subtree at path, starting at
// the mirror's checkpoint from. It is the source side of cox mirror; applications should use
// [Client.WatchTransactions].
//
// It fails with [ErrMismatch] if source is neither zero nor this cluster's identity, and with
// [ErrNoAuth] if the batch would contain an unreadable node.
func (c *Client) MirrorBatch(ctx context.Context, path string, source wire.Cluster, from wire.Checkpoint) (wire.MirrorBatch, error) {
	return c.changes(ctx, &wire.Request{Kind: wire.Changes, Path: path, Source: source, Since: from.Zxid, After: from.Next})
}

// MirrorBatchWithLeases is like [Client.MirrorBatch], but also returns etcd's leases and their keys
// if the cluster has feature level 16. See [wire.Checkpoint].Leases.
func (c *Client) MirrorBatchWithLeases(ctx context.Context, path string, source wire.Cluster, from wire.Checkpoint) (wire.MirrorBatch, error) {
	return c.changes(ctx, &wire.Request{
		Kind: wire.Changes, Path: path, Source: source, Since: from.Zxid, After: from.Next, Leases: true, HasLeases: from.Leases,
	})
}

// MirrorStamps is like [Client.MirrorBatch], but returns each node's zxids and age, as a
// [znode.DeltaStamp], starting at the path next.
func (c *Client) MirrorStamps(ctx context.Context, path string, source wire.Cluster, next string) (wire.MirrorBatch, error) {
	return c.changes(ctx, &wire.Request{Kind: wire.Changes, Path: path, Source: source, After: next, Stamps: true})
}

func (c *Client) changes(ctx context.Context, req *wire.Request) (wire.MirrorBatch, error) {
	const name = "read changes"
	path := req.Path
	cl, err := c.read(ctx, name, req, &readOptions{})
	if err != nil {
		return wire.MirrorBatch{}, err
	}
	b, err := wire.DecodeMirrorBatch(cl.Result)
	return b, c.decoded(cl, name, path, err)
}

// Mirror applies command to a standby subtree, or to the cluster's record of that subtree
// ([wire.MirrorState]). It is the target side of cox mirror, and requires admin permission on
// command.Path. See [Client.Create] for write semantics.
func (c *Client) Mirror(ctx context.Context, command wire.MirrorCommand) error {
	const name = "mirror"
	path := command.Path
	var wrong *znode.Error
	command.Path, wrong = c.root.path(path)
	if wrong != nil {
		return invalid(name, wrong)
	}
	cl := c.newCall(&wire.Request{Kind: wire.Mirror, Mirror: &command})
	if err := c.do(ctx, cl, name, path); err != nil {
		return explain(err, name, path, znode.Guard{})
	}
	return c.decoded(cl, name, path, wire.DecodeEmpty(cl.Result))
}

// Mirrors returns the record of each mirrored subtree that overlaps the subtree at path. It omits
// subtrees whose root the client may not read, unless the subtree has a [wire.Successor] and the
// client may read part of it. The returned paths are relative to the cluster's root, even in a
// view. A path other than the cluster's root requires read permission.
func (c *Client) Mirrors(ctx context.Context, path string, opts ...ReadOption) (all []wire.MirrorState, _ error) {
	const name = "mirrors"
	o := c.readOptions(opts)
	for after := ""; ; after = all[len(all)-1].Path {
		cl, err := c.read(ctx, name, &wire.Request{Kind: wire.Mirrors, Path: path, After: after}, &o)
		if err != nil {
			return nil, err
		}
		before := len(all)
		more, err := wire.DecodeMirrors(cl.Result, func(m wire.MirrorState) { all = append(all, m) })
		if err == nil && more && len(all) == before {
			err = errEmptyPage
		}
		if err := c.decoded(cl, name, path, err); err != nil || !more {
			return all, err
		}
	}
}
