package admin

import (
	"context"
	"math/rand/v2"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// An Import loads data from another service, such as ZooKeeper, into an empty cluster. It preserves
// each node's versions, timestamps, zxids, ACL, kind and child counter, so sequential names and
// fencing tokens keep increasing.
//
//	i := admin.NewImport(c, newest)
//	for … {
//		err := i.Add(ctx, &znode.Record{Path: "/a", Data: data, Version: 3, Created: 17, …})
//	}
//	err := i.Finish(ctx)
//
// Nodes are sent in batches of up to 1000 nodes or 1 MiB. Until Finish returns, readers see partial
// data and any other write fails the import; in that case delete all nodes and start over. An
// Import is not safe for concurrent use.
type Import struct {
	c     *client.Client
	part  wire.ImportPart
	bytes int
}

const (
	partBytesMax  = 1 << 20
	nodeBytes     = 150 // maximum encoded size of a node, excluding its path, data and ACL
	entryBytesMax = 300 // maximum encoded size of an ACL entry
)

// NewImport starts an import through c, which must not be chrooted. newest is the source's latest
// zxid, from which the cluster's zxids continue.
func NewImport(c *client.Client, newest client.Zxid) *Import {
	return &Import{c: c, part: wire.ImportPart{ID: 1 + rand.Uint64N(1<<63), Zxid: newest}}
}

// Resume replaces the import's random ID so that an interrupted import can continue, skipping
// batches already stored under id. Call it before the first Add. id must be determined by the nodes
// and their order, for example by hashing them.
func (i *Import) Resume(id uint64) { i.part.ID = max(id, 1) }

// Add buffers a node, sending the current batch if it is full. Parents must precede their children;
// the root is optional. Ephemeral nodes and nodes under /zookeeper or the parent of [access.Root]
// are rejected. TouchMS, Owner and NumChildren are ignored, and Data is retained until sent.
//
// It can fail with [client.ErrNotEmpty] if the cluster contains nodes, [client.ErrNoAuth] or
// [client.ErrBadArguments]. An error may concern an earlier node, identified by
// [client.Error].Path. If node's own path or data is invalid or oversized ([client.ErrTooLarge]),
// it is skipped and the import can continue.
func (i *Import) Add(ctx context.Context, node *znode.Record) error {
	if err := CheckImported(node); err != nil {
		return err
	}
	size := nodeBytes + len(node.Path) + len(node.Data) + entryBytesMax*len(node.ACL)
	if len(i.part.Nodes) > 0 && (i.bytes+size > partBytesMax || len(i.part.Nodes) == wire.ImportNodesMax) {
		if err := i.send(ctx); err != nil {
			return err
		}
	}
	i.part.Nodes, i.bytes = append(i.part.Nodes, *node), i.bytes+size
	return nil
}

// CheckImported validates a node in isolation, as [Import.Add] does. Check all nodes first to
// detect problems before writing anything.
func CheckImported(node *znode.Record) error {
	op := znode.Op{Kind: znode.OpSet, Path: node.Path, Data: node.Data}
	err := op.Validate()
	if err == nil && len(node.Data) > znode.MaxDataBytes { // Validate allows more for etcd keys
		err = &znode.Error{Code: znode.CodeTooLarge, Path: node.Path, Detail: "imported data is limited to 1 MiB"}
	}
	if err == nil && access.Reserved(node.Path) {
		err = &znode.Error{Code: znode.CodeBadArguments, Path: node.Path, Detail: "the path is reserved"}
	}
	if err == nil && node.Kind == znode.Ephemeral {
		err = &znode.Error{Code: znode.CodeBadArguments, Path: node.Path, Detail: "ephemeral nodes cannot be imported"}
	}
	if err == nil && node.ACL != nil {
		if _, wrong := node.ACL.Resolve(nil); wrong != nil {
			err = &znode.Error{Code: znode.CodeInvalidACL, Path: node.Path, Detail: wrong.Error()}
		}
	}
	if err != nil {
		return &client.Error{Code: wire.Code(err.Code), Op: "import", Path: err.Path, Detail: err.Detail}
	}
	return nil
}

// Flush sends the buffered nodes without ending the import, so that they can be verified first.
func (i *Import) Flush(ctx context.Context) error { return i.send(ctx) }

// Finish sends the final batch, after which other clients may write.
func (i *Import) Finish(ctx context.Context) error {
	i.part.Last = true
	return i.send(ctx)
}

func (i *Import) send(ctx context.Context) error {
	err := plumbing.ImportPart(ctx, i.c, &i.part)
	if err != nil {
		return err
	}
	clear(i.part.Nodes)
	i.part.Nodes, i.bytes = i.part.Nodes[:0], 0
	i.part.Part++
	return nil
}
