package client

import (
	"context"
	"iter"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/wire"
)

// An Entry is a node in a recursive listing.
type Entry struct {
	Path string
	Stat Stat        // requires [WithStats]
	Data []byte      // requires [WithData]; nil if empty; owned by the caller
	ACL  access.List // requires [WithACLs]; nil if the node has none
	Null bool        // requires [WithACLs]; data is null rather than empty, as a ZooKeeper client can store it
}

// A ListPage is one page of a recursive listing.
type ListPage struct {
	Entries []Entry
	More    bool // whether more nodes follow
	Zxid    Zxid // snapshot transaction; pass to [AsOf] for later pages
}

// List returns an iterator over a consistent snapshot of the subtree at path, in preorder with
// siblings sorted bytewise. Pages are fetched on demand, so memory use is limited to one page.
// [WithZxid] reports the snapshot's zxid and [AsOf] selects it. Each iteration starts a new
// listing.
//
// Iteration stops after yielding an error: [ErrNoNode], [ErrBadArguments], or [ErrCompacted] if the
// snapshot aged out of the servers' history. Earlier entries are still correct, but the listing
// must be restarted.
func (c *Client) List(ctx context.Context, path string, opts ...ReadOption) iter.Seq2[Entry, error] {
	return c.list(ctx, wire.Request{Kind: wire.List, Path: path}, opts)
}

func (c *Client) list(ctx context.Context, request wire.Request, opts []ReadOption) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		o := c.readOptions(opts)
		for after := ""; ; {
			page, err := c.listPage(ctx, request, after, &o)
			if err != nil {
				yield(Entry{}, err)
				return
			}
			for _, entry := range page.Entries {
				if !yield(entry, nil) {
					return
				}
				after = entry.Path
			}
			if !page.More {
				return
			}
			o.nextPage()
			o.asOf = page.Zxid
		}
	}
}

// ListPage returns up to limit entries of [Client.List] following the path after, which is empty
// for the first page. A limit of 0 selects the server's maximum. For a consistent snapshot, request
// later pages with [AsOf] and the first page's Zxid. A short page is not necessarily the last;
// check [ListPage].More. It fails like List.
func (c *Client) ListPage(ctx context.Context, path, after string, limit int, opts ...ReadOption) (ListPage, error) {
	const name = "list"
	o := c.readOptions(opts)
	if err := checkLimit(name, path, limit); err != nil {
		return ListPage{}, err
	}
	return c.listPage(ctx, wire.Request{Kind: wire.List, Path: path, Limit: limit}, after, &o)
}

func (c *Client) listPage(ctx context.Context, request wire.Request, after string, o *readOptions) (ListPage, error) {
	name, path := request.Kind.String(), request.Path
	if after != "" {
		real, err := c.root.path(after)
		if err != nil {
			return ListPage{}, invalid(name, err)
		}
		request.After = real
	}
	cl, err := c.read(ctx, name, &request, o)
	if err != nil {
		return ListPage{}, err
	}
	var p ListPage
	p.More, p.Zxid, err = wire.DecodeList(cl.Result, func(e wire.Entry) {
		p.Entries = append(p.Entries, Entry{c.root.out(e.Name), e.Stat, e.Data, e.ACL, e.Null})
	})
	switch {
	case err != nil:
	case p.More && len(p.Entries) == 0:
		err = errEmptyPage
	case o.zxid != nil:
		*o.zxid = p.Zxid
	}
	return p, c.decoded(cl, name, path, err)
}
