package client

import (
	"context"
	"errors"
	"iter"
	"slices"

	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A Node is the result of [Client.Get].
type Node struct {
	Data []byte // nil if empty; owned by the caller
	Stat Stat
}

// A Child is an entry in a [Page].
type Child struct {
	Name string
	Stat Stat   // requires [WithStats]; zero if the child is unreadable
	Data []byte // requires [WithData]; nil if empty or unreadable; owned by the caller
}

// A Page is one page of a node's children.
type Page struct {
	Children []Child
	More     bool // whether more children follow
	Stat     Stat // parent's metadata
}

// Get returns a node's data and stat. It can fail with [ErrNoNode], [ErrBadArguments] or, like any
// read with [AtLeast], [ErrNotReached].
//
// Reads observe the session's earlier writes and are retried after connection failures. If ctx is
// done first, the response is discarded.
func (c *Client) Get(ctx context.Context, path string, opts ...ReadOption) (Node, error) {
	const name = "get"
	o := c.readOptions(opts)
	cl, err := c.read(ctx, name, &wire.Request{Kind: wire.Get, Path: path}, &o)
	if err != nil {
		return Node{}, err
	}
	data, stat, err := wire.DecodeGot(cl.Result)
	return Node{data, stat}, c.decoded(cl, name, path, err)
}

// Exists returns a node's stat and reports whether it exists. A missing node is not an error, and
// [WithWatch] then watches for its creation. Exists can fail with [ErrBadArguments].
func (c *Client) Exists(ctx context.Context, path string, opts ...ReadOption) (Stat, bool, error) {
	const name = "exists"
	o := c.readOptions(opts)
	cl, err := c.read(ctx, name, &wire.Request{Kind: wire.Exists, Path: path}, &o)
	switch {
	case absent(err):
		return Stat{}, false, nil
	case err != nil:
		return Stat{}, false, err
	}
	stat, err := wire.DecodeStat(cl.Result)
	return stat, err == nil, c.decoded(cl, name, path, err)
}

// Children returns a node's child names, sorted bytewise, and its stat. Long lists are fetched in
// several pages, so a concurrent change may or may not appear in the result. In both cases the
// change fires a watch set with [WithWatch]. Children can fail with [ErrNoNode] or
// [ErrBadArguments].
func (c *Client) Children(ctx context.Context, path string, opts ...ReadOption) ([]string, Stat, error) {
	o := c.readOptions(opts)
	wanted := o.watch
	var w *Watch
	if wanted != nil {
		o.watch = &w // handed to the caller only after all pages have been read
	}
	var earlier []string
	for {
		names, more, stat, err := c.childNames(ctx, path, earlier, &o)
		if err != nil {
			if w != nil {
				w.Close()
			}
			return nil, Stat{}, err
		}
		if more {
			earlier = slices.Grow(names, int(min(max(stat.NumChildren-int64(len(names)), 0), namesAheadMax)))
			o.nextPage()
			continue
		}
		if wanted != nil {
			*wanted = w
		}
		return names, stat, nil
	}
}

// ChildrenPage returns up to limit children following the name after, which is empty for the first
// page. A limit of 0 selects the server's maximum. A short page is not necessarily the last; check
// [Page].More. It fails like [Client.Children].
func (c *Client) ChildrenPage(ctx context.Context, path, after string, limit int, opts ...ReadOption) (Page, error) {
	o := c.readOptions(opts)
	if err := checkLimit(children, path, limit); err != nil {
		return Page{}, err
	}
	return c.page(ctx, path, after, limit, &o)
}

// ChildrenSeq returns an iterator over a node's children, sorted bytewise by name. Pages are
// fetched on demand, so memory use is limited to one page. Concurrent changes may or may not
// appear; use [Client.List] for a snapshot.
//
// Each iteration starts a new listing and stops after yielding an error; see [Client.Children]. Any
// watch is set with the first page and remains even if a later page fails.
func (c *Client) ChildrenSeq(ctx context.Context, path string, opts ...ReadOption) iter.Seq2[Child, error] {
	return func(yield func(Child, error) bool) {
		o := c.readOptions(opts)
		for after := ""; ; {
			page, err := c.page(ctx, path, after, 0, &o)
			if err != nil {
				yield(Child{}, err)
				return
			}
			for _, child := range page.Children {
				if !yield(child, nil) {
					return
				}
				after = child.Name
			}
			if !page.More {
				return
			}
			o.nextPage()
		}
	}
}

// nextPage adjusts the options for pages after the first. They set no watch, because the watch set
// with the first page covers all children. They also use level [Session]: reads are monotonic, so
// later pages are at least as fresh as the first.
func (o *readOptions) nextPage() { o.watch, o.level, o.atLeast = nil, Session, 0 }

func (c *Client) page(ctx context.Context, path, after string, limit int, o *readOptions) (Page, error) {
	cl, err := c.read(ctx, children, &wire.Request{Kind: wire.Children, Path: path, After: after, Limit: limit}, o)
	if err != nil {
		return Page{}, err
	}
	var p Page
	p.More, p.Stat, err = wire.DecodeChildren(cl.Result, func(e wire.Entry) {
		p.Children = append(p.Children, Child{e.Name, e.Stat, e.Data})
	})
	if err == nil && p.More && len(p.Children) == 0 {
		err = errEmptyPage
	}
	return p, c.decoded(cl, children, path, err)
}

// namesAheadMax limits the capacity, in names, that is preallocated for later pages.
const namesAheadMax = 1 << 20

// childNames fetches the next page of child names and appends it to earlier.
func (c *Client) childNames(ctx context.Context, path string, earlier []string, o *readOptions) (names []string, more bool, stat Stat, err error) {
	var after string
	if len(earlier) > 0 {
		after = earlier[len(earlier)-1]
	}
	cl, err := c.read(ctx, children, &wire.Request{Kind: wire.Children, Path: path, After: after}, o)
	if err != nil {
		return nil, false, Stat{}, err
	}
	names, more, stat, err = wire.AppendChildNames(earlier, cl.Result)
	if err == nil && more && len(names) == len(earlier) {
		err = errEmptyPage
	}
	return names, more, stat, c.decoded(cl, children, path, err)
}

// children is the operation name used in errors.
const children = "children"

// errEmptyPage reports a page from which a listing cannot continue.
var errEmptyPage = errors.New("empty page, although more entries follow")

// checkLimit rejects a negative page limit.
func checkLimit(name, path string, limit int) error {
	if limit < 0 {
		return &Error{Code: wire.CodeBadArguments, Op: name, Path: path, Detail: "the page limit must not be negative"}
	}
	return nil
}

// Descendants counts the nodes below path, including unreadable nodes. Reserved nodes are counted
// only for administrators. It can fail with [ErrNoNode] or [ErrBadArguments].
func (c *Client) Descendants(ctx context.Context, path string, opts ...ReadOption) (int64, error) {
	const name = "descendants"
	o := c.readOptions(opts)
	cl, err := c.read(ctx, name, &wire.Request{Kind: wire.Descendants, Path: path}, &o)
	if err != nil {
		return 0, err
	}
	n, err := wire.DecodeDescendants(cl.Result)
	return n, c.decoded(cl, name, path, err)
}

// Quotas returns the quotas on path and its ancestors, from the root down. The node need not exist.
// Administrators set quotas with package client/admin. Quotas can fail with [ErrBadArguments].
func (c *Client) Quotas(ctx context.Context, path string, opts ...ReadOption) ([]QuotaUse, error) {
	const name = "quotas"
	o := c.readOptions(opts)
	cl, err := c.read(ctx, name, &wire.Request{Kind: wire.Quotas, Path: path}, &o)
	if err != nil {
		return nil, err
	}
	all, err := wire.DecodeQuotas(cl.Result)
	for i := range all {
		all[i].Path = c.root.out(all[i].Path)
	}
	return all, c.decoded(cl, name, path, err)
}

// Ephemerals returns the sorted paths of this session's ephemeral nodes at or below prefix. The
// prefix "/a" matches "/a" and "/a/b" but not "/ab"; "/" matches everything. It can fail with
// [ErrBadArguments].
func (c *Client) Ephemerals(ctx context.Context, prefix string, opts ...ReadOption) ([]string, error) {
	return c.ephemerals(ctx, wire.Request{Kind: wire.Ephemerals, Path: prefix}, opts)
}

// EphemeralsOf is like [Client.Ephemerals] for any session, omitting unreadable nodes. A terminated
// session has none. It can fail with [ErrBadArguments].
func (c *Client) EphemeralsOf(ctx context.Context, id SessionID, prefix string, opts ...ReadOption) ([]string, error) {
	return c.ephemerals(ctx, wire.Request{Kind: wire.OwnedBy, Path: prefix, Target: id}, opts)
}

func (c *Client) ephemerals(ctx context.Context, request wire.Request, opts []ReadOption) ([]string, error) {
	const name = "ephemerals"
	prefix, o := request.Path, c.readOptions(opts)
	var paths []string
	for after := ""; ; after = c.root.in(paths[len(paths)-1]) {
		page := request
		page.After = after
		cl, err := c.read(ctx, name, &page, &o)
		if err != nil {
			return nil, err
		}
		before := len(paths)
		more, err := wire.DecodeEphemerals(cl.Result, func(path string) { paths = append(paths, c.root.out(path)) })
		if err == nil && more && len(paths) == before {
			err = errEmptyPage
		}
		if err := c.decoded(cl, name, prefix, err); err != nil {
			return nil, err
		}
		if !more {
			return paths, nil
		}
	}
}

// Sync waits for the connected server to apply every write completed by any client before the call.
// Subsequent [Session] reads observe those writes.
func (c *Client) Sync(ctx context.Context) error {
	const name = "sync"
	cl := c.newCall(&wire.Request{Kind: wire.Sync})
	if err := c.ask(ctx, cl, name, "", &readOptions{}); err != nil {
		return err
	}
	return c.decoded(cl, name, "", wire.DecodeEmpty(cl.Result))
}

// Ping makes a round trip that reads no node and needs no permission. Like any call, it renews the
// session. Ping is [Linearizable] even if [Config].Level is [Session]: it succeeds only after a
// quorum has confirmed that the session is still attached to this client. With AtLevel(Session), or
// on a [Stale] client, the connected server responds on its own.
func (c *Client) Ping(ctx context.Context, opts ...ReadOption) error {
	const name = "ping"
	if c.cfg.Level != Stale {
		opts = append([]ReadOption{AtLevel(Linearizable)}, opts...)
	}
	o := c.readOptions(opts)
	if why := o.wrong(wire.MultiRead); why != "" {
		return &Error{Code: wire.CodeBadArguments, Op: name, Detail: why}
	}
	// Unlike wire.Ping, an empty read has a level and is ordered with other requests.
	cl := c.newCall(&wire.Request{Kind: wire.MultiRead, Level: o.level, AtLeast: o.atLeast})
	if err := c.ask(ctx, cl, name, "", &o); err != nil {
		return err
	}
	c.recycle(cl)
	return nil
}

// LastZxid returns the highest zxid seen in any response or event. It never decreases and is at
// least any value stored by [WithZxid]. Another process can pass it to [AtLeast].
func (c *Client) LastZxid() Zxid {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.session.LastZxid()
}

// read sends a read of one path.
func (c *Client) read(ctx context.Context, name string, r *wire.Request, o *readOptions) (*machine.Call, error) {
	path := r.Path
	real, wrong := c.root.path(path)
	if wrong != nil {
		return nil, invalid(name, wrong)
	}
	if why := o.wrong(r.Kind); why != "" {
		return nil, &Error{Code: wire.CodeBadArguments, Op: name, Path: nodepath.Printable(path), Detail: why}
	}
	r.Path, r.Level, r.AtLeast, r.AsOf = real, o.level, o.atLeast, o.asOf
	r.WithStat, r.WithData, r.WithACL, r.Leaves, r.Ready = o.withStat, o.withData, o.withACL, o.ready, o.ready
	r.Watch = o.watch != nil
	cl := c.newCall(r)
	var w *Watch
	if o.watch != nil {
		kind := wire.WatchData
		if r.Kind == wire.Children {
			kind = wire.WatchChild
		}
		w = c.newWatch(cl, machine.WatchKey{Kind: kind, Path: r.Path})
	}
	err := c.ask(ctx, cl, name, path, o)
	if w != nil && (err == nil || r.Kind == wire.Exists && absent(err)) {
		*o.watch = w
	}
	return cl, err
}

// absent reports whether the service replied that the node does not exist. It does not unwrap err,
// so a context's cause cannot be mistaken for a reply.
func absent(err error) bool {
	e, ok := err.(*Error)
	return ok && e.Code == wire.CodeNoNode
}

// ask sends a read, stores the reply metadata that o requests, and returns the user-facing error.
func (c *Client) ask(ctx context.Context, cl *machine.Call, name, path string, o *readOptions) error {
	err := c.do(ctx, cl, name, path)
	if o.zxid != nil && answered(err) {
		*o.zxid = cl.Zxid
	}
	if o.upToDate != nil && answered(err) && (!o.paged || cl.UpToDate.Before(*o.upToDate)) {
		*o.upToDate, o.paged = cl.UpToDate, true
	}
	if err != nil {
		return explain(err, name, path, znode.Guard{})
	}
	return nil
}

// wrong returns why the options are invalid for this kind of read, or "" if they are valid.
func (o *readOptions) wrong(kind wire.Kind) string {
	watchable := kind == wire.Get || kind == wire.Exists || kind == wire.Children
	lists := kind == wire.Children || kind == wire.List
	switch {
	case o.mixed:
		return "level Stale must be set in Config.Level and cannot be mixed with other levels"
	case o.upToDate != nil && !o.stale:
		return "UpToDateAt requires a Stale client"
	case o.level > Session && o.atLeast == 0:
		return "unknown level; use Linearizable or Session"
	case o.watch != nil && !watchable:
		return "this read cannot set a watch; use Get, Exists or Children"
	case o.asOf != 0 && kind != wire.List && kind != wire.Find:
		return "only List and ListPage support historical reads"
	case o.withACL && kind != wire.List:
		return "only List and ListPage take WithACLs"
	case (o.withStat || o.withData) && !lists:
		return "only lists take WithStats and WithData"
	}
	return ""
}
