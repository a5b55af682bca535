package bridge

import (
	"context"
	"iter"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Installed holds the [Hooks] that package client sets during its initialization.
var Installed any

// Hooks are the client's unexported functions. The type parameters stand for the client's types of
// the same names, which this package cannot import. In each function, name is the operation's name
// in errors.
type Hooks[Client, Op, ReadOption, Entry any] struct {
	// Resolve validates a path in c's view, and returns the path from the cluster's root.
	Resolve func(c *Client, name, path string) (string, error)
	// Write sends a write whose paths are resolved and whose result is empty. path is for errors.
	Write func(c *Client, ctx context.Context, name, path string, req *wire.Request) error
	// Reader returns the function that reads each page of one call.
	Reader func(c *Client, name string, opts []ReadOption) Read
	// List iterates over the results of a List or Find request.
	List func(c *Client, ctx context.Context, req wire.Request, opts []ReadOption) iter.Seq2[Entry, error]

	// Unwrap returns the tree operation in op, and Rewrap returns a copy of op with another one.
	Unwrap func(op Op) znode.Op
	Rewrap func(op Op, plain znode.Op) Op

	// ReadyItems is the option that sets a request's Leaves and Ready fields.
	ReadyItems ReadOption
}

type readOnlyKey struct{}

// WithReadOnly returns a context with which client.Dial opens no session, unless the server requires
// one. The client must not write or set a watch.
func WithReadOnly(ctx context.Context) context.Context {
	return context.WithValue(ctx, readOnlyKey{}, true)
}

// IsReadOnly reports whether ctx derives from [WithReadOnly].
func IsReadOnly(ctx context.Context) bool { return ctx.Value(readOnlyKey{}) != nil }

// A Read resolves req.Path, sends req, and passes the result to decode.
type Read func(ctx context.Context, req *wire.Request, decode func(result []byte) error) error
