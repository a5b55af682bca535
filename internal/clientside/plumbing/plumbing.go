package plumbing

import (
	"context"
	"iter"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/bridge"
	"github.com/coxswain-io/coxswain/wire"
)

var hooks = bridge.Installed.(bridge.Hooks[client.Client, client.Op, client.ReadOption, client.Entry])

// Find is like [client.Client.List] but returns only the selected nodes, at a cost that does not
// grow with the number of persistent nodes. The client need not be able to read path itself, as
// long as one of its roles grants read permission somewhere below path. Entries include stats. The
// stat is zero for an unreadable node, and also for the root of a new cluster. Package wire
// describes the result.
//
// Find also fails with [client.ErrTooMany].
func Find(ctx context.Context, c *client.Client, path string, selection wire.Selection, opts ...client.ReadOption) iter.Seq2[client.Entry, error] {
	return hooks.List(c, ctx, wire.Request{Kind: wire.Find, Path: path, Select: selection}, opts)
}

// PreferReadyItems makes ChildrenPage return the next items of a recipes.Queue, in the order of
// delivery and as a single page.
func PreferReadyItems() client.ReadOption { return hooks.ReadyItems }

// ImportPart sends one batch of an import, as produced by Import in package client/admin. It can
// fail with [client.ErrNotEmpty] if the cluster contains nodes, [client.ErrNoAuth] or
// [client.ErrBadArguments]. It ignores an idempotency key, and otherwise has the write semantics of
// [client.Client.Create].
func ImportPart(ctx context.Context, c *client.Client, part *wire.ImportPart) error {
	const name = "import"
	root, err := hooks.Resolve(c, name, "/")
	if err != nil {
		return err
	}
	if root != "/" && (part.ID != 0 || len(part.Nodes) > 0 || part.Keyspace != "") {
		return &client.Error{Code: wire.CodeBadArguments, Op: name, Detail: "cannot import through a view; use the root client"}
	}
	return hooks.Write(c, ctx, name, "", &wire.Request{Kind: wire.Import, Import: *part})
}
