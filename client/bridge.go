package client

import (
	"context"

	"github.com/coxswain-io/coxswain/internal/clientside/bridge"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func init() {
	bridge.Installed = bridge.Hooks[Client, Op, ReadOption, Entry]{
		Resolve:    (*Client).resolve,
		Write:      (*Client).writeRequest,
		Reader:     (*Client).reader,
		List:       (*Client).list,
		Unwrap:     func(op Op) znode.Op { return op.op },
		Rewrap:     func(op Op, plain znode.Op) Op { op.op = plain; return op },
		ReadyItems: readOption(func(o *readOptions) { o.ready = true }),
	}
}

func (c *Client) resolve(name, path string) (string, error) {
	real, wrong := c.root.path(path)
	if wrong != nil {
		return "", invalid(name, wrong)
	}
	return real, nil
}

func (c *Client) writeRequest(ctx context.Context, name, path string, req *wire.Request) error {
	cl := c.newCall(req)
	if err := c.do(ctx, cl, name, path); err != nil {
		return explain(err, name, path, znode.Guard{})
	}
	return c.decoded(cl, name, path, wire.DecodeEmpty(cl.Result))
}

func (c *Client) reader(name string, opts []ReadOption) bridge.Read {
	o := c.readOptions(opts)
	return func(ctx context.Context, req *wire.Request, decode func([]byte) error) error {
		path := req.Path
		cl, err := c.read(ctx, name, req, &o)
		if err != nil {
			return err
		}
		return c.decoded(cl, name, path, decode(cl.Result))
	}
}
