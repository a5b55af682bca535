package zookeeper

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/visible"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// answerBytesMax is the maximum size of a response, in bytes. ZooKeeper does not paginate lists of
// children. A larger response closes the connection.
const answerBytesMax = 32 << 20

// countBytes is the size of the length prefix of a frame or a buffer.
const countBytes = 4

// View provides the server state that a response needs. It is not retained.
type View struct {
	State    *state.State
	Session  session.ID
	Caller   *access.Caller  // the client's permissions
	Identity access.Identity // the client's authenticated identity
	Watches  Watches         // the connection's watches
	Config   string          // the data of /zookeeper/config
	Seen     znode.Zxid      // earlier connections of the session may have delivered events up to this zxid
	Room     int             // bytes of notifications that may be appended in one call

	// Share, if set, offers to send the immutable value at offset at of the output without copying
	// it. If it returns true, the value must not be appended.
	Share func(at int, value []byte) bool
}

// Answer appends the response to a request for which Take returned [Ask].
func (c *Client) Answer(out []byte, v *View, req *wire.Request, f Form) ([]byte, Next) {
	before, zxid := len(out), v.State.Zxid()
	next := Go
	switch req.Kind {
	case wire.AddWatches:
		return c.addWatches(out, v, req, f)
	case wire.RemoveWatch:
		code := jute.CodeOK
		if !c.findWatches(v, req.Path, f) {
			code = jute.CodeNoWatcher
		}
		return appendHeader(out, req.Xid, zxid, code), Go
	case wire.Sync:
		out, start := beginReply(out, req.Xid, zxid, jute.CodeOK)
		return jute.EndFrame(jute.AppendString(out, req.Path), start), Go
	case wire.Access:
		out = v.answerIdentity(out, req, f)
	case wire.Quotas:
		out = v.answerDerivedWrite(out, req.Xid, f)
	case wire.Ephemerals:
		out, next = v.answerEphemerals(out, req)
	case wire.MultiRead:
		out, next = v.answerMultiRead(out, req)
	default:
		out, next = v.answerRead(out, req, f.op)
	}
	if next == Close {
		out = out[:before]
	}
	return out, next
}

// answerRead appends the response to a read of one node.
func (v *View) answerRead(out []byte, req *wire.Request, op jute.Op) ([]byte, Next) {
	tree, zxid := v.State.Tree(), v.State.Zxid()
	n, builtin := tree.Get(req.Path), v.lookUpBuiltin(req.Path, op)
	if code := v.mayRead(req.Path, n, op); code != jute.CodeOK {
		return appendHeader(out, req.Xid, zxid, code), Go
	}
	if there := n != nil || builtin != nil; req.Watch && (there || op == jute.OpExists) {
		kind := wire.WatchData
		if req.Kind == wire.Children {
			kind = wire.WatchChild
		}
		if v.Watches.Add(kind, req.Path) != nil {
			return appendHeader(out, req.Xid, zxid, jute.CodeSystemError), Go
		}
	}
	switch {
	case builtin != nil:
		out, start := beginReply(out, req.Xid, zxid, jute.CodeOK)
		return jute.EndFrame(builtin.append(out, op), start), Go
	case n == nil:
		return appendHeader(out, req.Xid, zxid, jute.CodeNoNode), Go
	}
	before := len(out)
	out, start := beginReply(out, req.Xid, zxid, jute.CodeOK)
	stat := n.Stat()
	switch op {
	case jute.OpGetData:
		if data := n.Data(); v.Share != nil && v.Share(len(out)+countBytes, data) {
			out = appendStat(jute.AppendCount(out, len(data)), req.Path, &stat)
			binary.BigEndian.PutUint32(out[before:], uint32(len(out)-before-countBytes+len(data)))
			return out, Go
		}
		out = appendData(out, n)
	case jute.OpGetACL:
		list := n.ACL()
		if !v.Caller.Allowed(access.Admin, req.Path, list) {
			list = list.WithoutHashes()
		}
		out = appendList(out, list)
	case jute.OpGetChildren, jute.OpGetChildren2:
		out = appendChildren(out, tree, req.Path, &stat)
		if len(out)-start > answerBytesMax {
			return out, Close
		}
	case jute.OpGetAllChildrenNumber:
		below, _ := tree.Descendants(req.Path)
		if req.Path == "/" {
			below += builtinNodes
		}
		return jute.EndFrame(jute.AppendInt(out, int32(below)), start), Go
	}
	if op != jute.OpGetChildren {
		out = appendStat(out, req.Path, &stat)
	}
	return jute.EndFrame(out, start), Go
}

// mayRead returns NoAuth if the client may not read the node at path. n is that node, or nil if it
// does not exist. A client with admin permission on a node may also read its ACL.
func (v *View) mayRead(path string, n *znode.Node, op jute.Op) jute.Code {
	if visible.MayRead(v.Caller, v.State.Tree(), path, n) == nil || op == jute.OpGetACL && n != nil && v.Caller.Allowed(access.Admin, path, n.ACL()) {
		return jute.CodeOK
	}
	return jute.CodeNoAuth
}

// appendData appends the data of a node. Null and empty data are different.
func appendData(out []byte, n *znode.Node) []byte {
	if n.Null() {
		return jute.AppendBuffer(out, nil)
	}
	return append(jute.AppendCount(out, len(n.Data())), n.Data()...)
}

// appendChildren appends the names of all children of a node. It stops once they exceed
// answerBytesMax.
func appendChildren(out []byte, tree *znode.Tree, path string, stat *znode.Stat) []byte {
	count := int(stat.NumChildren)
	if path == "/" {
		count++
	}
	out = jute.AppendCount(out, count)
	before := len(out)
	tree.Children(path, "", func(name string, _ *znode.Node) bool {
		out = jute.AppendString(out, name)
		return len(out)-before <= answerBytesMax
	})
	if path == "/" {
		out = jute.AppendString(out, builtinRoot[1:])
	}
	return out
}

// answerEphemerals responds with the paths of the session's ephemeral nodes that have the prefix
// req.Path.
func (v *View) answerEphemerals(out []byte, req *wire.Request) ([]byte, Next) {
	var paths []string
	bytes := 0
	// Paths arrive in byte order, so those with the prefix are adjacent.
	add := func(path string) bool {
		if !strings.HasPrefix(path, req.Path) {
			return false
		}
		paths, bytes = append(paths, path), bytes+len(path)
		return bytes <= answerBytesMax
	}
	tree := v.State.Tree()
	if n := tree.Get(req.Path); n != nil && n.Kind() == znode.Ephemeral && n.Lease() == 0 && n.Stat().Owner == uint64(v.Session) {
		add(req.Path)
	}
	tree.Ephemerals(uint64(v.Session), "", req.Path, add)
	if bytes > answerBytesMax {
		return out, Close
	}
	// Check the client's permissions even though these are its session's own nodes, because anyone
	// can resume a session that was migrated from ZooKeeper.
	if slices.ContainsFunc(paths, v.Caller.Excluded) {
		return appendHeader(out, req.Xid, v.State.Zxid(), jute.CodeNoAuth), Go
	}
	out, start := beginReply(out, req.Xid, v.State.Zxid(), jute.CodeOK)
	return jute.EndFrame(jute.AppendStrings(out, paths), start), Go
}

// answerIdentity responds to a whoAmI, or to a login step that needs no log entry.
func (v *View) answerIdentity(out []byte, req *wire.Request, f Form) []byte {
	if f.IsLogin() {
		return appendLoginReply(out, req.Xid, f, jute.CodeOK)
	}
	var all []jute.Identity
	if user := v.Identity.User; user != "" {
		all = append(all, jute.Identity{Scheme: access.User, User: user})
	}
	for _, id := range v.Identity.IDs {
		user := id.Name
		if id.Scheme == access.Digest { // omit the hash
			user, _, _ = strings.Cut(user, ":")
		}
		all = append(all, jute.Identity{Scheme: id.Scheme, User: user})
	}
	return jute.AppendResponse(out, jute.ReplyHeader{Xid: int32(uint32(req.Xid)), Zxid: v.State.Zxid()}, &jute.Response{Op: jute.OpWhoAmI, Identities: all})
}

// answerMultiRead responds to a multiRead. Each read succeeds or fails independently.
func (v *View) answerMultiRead(out []byte, req *wire.Request) ([]byte, Next) {
	tree := v.State.Tree()
	out, start := beginReply(out, req.Xid, v.State.Zxid(), jute.CodeOK)
	for i := range req.Reads {
		path, op := req.Reads[i].Path, jute.OpGetData
		if req.Reads[i].Kind == wire.Children {
			op = jute.OpGetChildren
		}
		n := tree.Get(path)
		builtin := v.lookUpBuiltin(path, op)
		code := v.mayRead(path, n, op)
		if code == jute.CodeOK && n == nil && builtin == nil {
			code = jute.CodeNoNode
		}
		if code != jute.CodeOK {
			out = jute.AppendFailedPart(out, code)
			continue
		}
		out = jute.AppendPartHeader(out, op, jute.CodeOK)
		switch {
		case builtin != nil:
			out = builtin.append(out, op)
		case op == jute.OpGetData:
			stat := n.Stat()
			out = appendStat(appendData(out, n), path, &stat)
		default:
			stat := n.Stat()
			out = appendChildren(out, tree, path, &stat)
		}
		if len(out)-start > answerBytesMax {
			return out, Close
		}
	}
	return jute.EndFrame(jute.AppendEndOfParts(out), start), Go
}
