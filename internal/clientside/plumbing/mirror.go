package plumbing

import (
	"context"
	"errors"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/wire"
)

// MirrorBatchWithLeases returns the next batch of changes for a mirror of the subtree at path,
// starting at the mirror's checkpoint from. It is the source side of cox mirror. The batch includes
// etcd's leases and their keys; see [wire.Checkpoint].Leases.
//
// It fails with [client.ErrMismatch] if source is neither zero nor this cluster's identity, and
// with [client.ErrNoAuth] if the batch would contain an unreadable node.
func MirrorBatchWithLeases(ctx context.Context, c *client.Client, path string, source wire.Cluster, from wire.Checkpoint) (wire.MirrorBatch, error) {
	return changes(ctx, c, &wire.Request{
		Kind: wire.Changes, Path: path, Source: source, Since: from.Zxid, After: from.Next, Leases: true, HasLeases: from.Leases,
	})
}

// MirrorStamps is like [MirrorBatchWithLeases], but returns each node's zxids and age, as a
// znode.DeltaStamp, starting at the path next.
func MirrorStamps(ctx context.Context, c *client.Client, path string, source wire.Cluster, next string) (wire.MirrorBatch, error) {
	return changes(ctx, c, &wire.Request{Kind: wire.Changes, Path: path, Source: source, After: next, Stamps: true})
}

func changes(ctx context.Context, c *client.Client, req *wire.Request) (b wire.MirrorBatch, err error) {
	// The options override the client's default level.
	read := hooks.Reader(c, "read changes", []client.ReadOption{client.AtLevel(client.Linearizable)})
	err = read(ctx, req, func(result []byte) (err error) {
		b, err = wire.DecodeMirrorBatch(result)
		return err
	})
	return b, err
}

// Mirror applies command to a standby subtree, or to the cluster's record of that subtree
// ([wire.MirrorState]). It is the target side of cox mirror, and requires admin permission on
// command.Path. It ignores an idempotency key, and otherwise has the write semantics of
// [client.Client.Create].
func Mirror(ctx context.Context, c *client.Client, command wire.MirrorCommand) (err error) {
	const name = "mirror"
	path := command.Path
	if command.Path, err = hooks.Resolve(c, name, path); err != nil {
		return err
	}
	return hooks.Write(c, ctx, name, path, &wire.Request{Kind: wire.Mirror, Mirror: &command})
}

// Mirrors returns the record of each mirrored subtree that overlaps the subtree at path. It omits
// subtrees whose root the client may not read, unless the subtree has a [wire.Successor] and the
// client may read part of it. The returned paths are relative to the cluster's root, even in a
// view. A path other than the cluster's root requires read permission.
func Mirrors(ctx context.Context, c *client.Client, path string, opts ...client.ReadOption) (all []wire.MirrorState, _ error) {
	read := hooks.Reader(c, "mirrors", opts)
	var more bool
	decode := func(result []byte) (err error) {
		before := len(all)
		more, err = wire.DecodeMirrors(result, func(m wire.MirrorState) { all = append(all, m) })
		if err == nil && more && len(all) == before {
			err = errors.New("empty page, although more mirrors follow")
		}
		return err
	}
	for after := ""; ; after = all[len(all)-1].Path {
		if err := read(ctx, &wire.Request{Kind: wire.Mirrors, Path: path, After: after}, decode); err != nil {
			return nil, err
		}
		if !more {
			return all, nil
		}
	}
}
