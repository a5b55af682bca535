package client

import (
	"context"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// MirrorBatch returns the batch that advances a mirror of the subtree at path beyond a checkpoint.
// It is the source side of cox mirror; applications should use [Client.WatchTransactions].
//
// It fails with [ErrMismatch] if source is neither zero nor this cluster's identity, and with
// [ErrNoAuth] if the batch would contain an unreadable node.
func (c *Client) MirrorBatch(ctx context.Context, path string, source wire.Cluster, from wire.Checkpoint) (wire.MirrorBatch, error) {
	return c.changes(ctx, &wire.Request{Kind: wire.Changes, Path: path, Source: source, Since: from.Zxid, After: from.Next})
}

// MirrorStamps is like [Client.MirrorBatch], but lists a [znode.DeltaStamp] for each node, starting
// at next. Only a batch whose Level is at least 13 is known to consist of stamps.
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

// Mirror changes a standby subtree or its mirror's record. It is the target side of cox mirror, and
// requires admin permission on command.Path and feature level 9. See [Client.Create] for write
// semantics.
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

// Mirrors returns the records of the mirrored subtrees that overlap the subtree at path and whose
// roots the client may read. The returned paths are relative to the cluster's root, even in a view.
// A path other than the cluster's root requires read permission.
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
