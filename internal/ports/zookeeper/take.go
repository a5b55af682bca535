package zookeeper

import (
	"cmp"
	"errors"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Verb is what the server does with a request.
type Verb uint8

const (
	// Ask means to respond from the local state with [Client.Answer], after earlier requests and
	// once the request's consistency Level is met.
	Ask Verb = iota
	// Propose means to add Action.Write to the log, and respond once it is applied: see
	// [Client.Wrote].
	Propose
	// Authenticate means to identify the client, and add its identity to the log as write
	// Action.Seq: see [Client.Wrote].
	Authenticate
	Ping   // respond immediately: see [Client.Pong]
	Refuse // respond in order with Action.Code: see [Client.Refused]
	End    // close the connection: the frame is malformed
	SASL   // continue the SASL exchange with the token in Action.Credentials: see [Action.Challenge]
)

// Action says what to do with a request.
type Action struct {
	Do          Verb
	Code        wire.Code
	Form        Form
	Seq         session.Seq // sequence number of a write
	Write       []byte      // the body of a native request; valid until the next Take
	Credentials []byte      // a digest login or SASL token; valid as long as the frame
}

// Form holds what the response needs in addition to the translated request.
type Form struct {
	op        jute.Op
	watchType int32 // the watch type of a removeWatches or checkWatches
	// failed is 1 + the index of the part that caused a multi to be rejected. It is 0 if the multi
	// is rejected as a whole, and for other requests.
	failed    int
	parts     string // for a multi, each part's response opcode, one byte per part
	quotaPath string // the path in the quota subtree that the client writes
	token     string // the server's SASL token; empty is sent as null
}

// IsLogin reports whether the request is an addauth or a SASL step.
func (f Form) IsLogin() bool { return f.op == jute.OpAuth || f.op == jute.OpSASL }

// Challenge sets the token in the response to a SASL step. The server then handles the request as
// [Ask], or as [Authenticate] if the step completes the login.
func (a *Action) Challenge(token []byte) { a.Form.token = string(token) }

// Take decodes a request frame into req and returns what to do with it. Only the node data of
// writes in req aliases body.
func (c *Client) Take(body []byte, req *wire.Request) Action {
	r := &c.request
	err := r.Decode(body)
	req.Reset()
	req.Xid = wire.Xid(uint32(r.Xid))
	a := Action{Form: Form{op: r.Op}}
	if err != nil {
		if _, unknown := errors.AsType[*jute.UnknownOp](err); unknown {
			return a.refuse(wire.CodeUnimplemented)
		}
		return Action{Do: End}
	}
	switch r.Op {
	case jute.OpPing:
		req.Kind, a.Do = wire.Ping, Ping
	case jute.OpCreate, jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL, jute.OpDelete, jute.OpSetData, jute.OpSetACL:
		if inQuotas(r.Path) {
			return c.takeQuota(a, r, req)
		}
		op, refused := operation(r)
		if refused != wire.CodeOK {
			return a.refuse(refused)
		}
		req.Kind, req.Ops = wire.Kind(op.Kind), append(req.Ops, op)
		return c.propose(a, req)
	case jute.OpMulti:
		return c.takeMulti(a, r, req)
	case jute.OpCloseSession:
		req.Kind = wire.CloseSession
		return c.propose(a, req)
	case jute.OpAuth:
		return c.takeAuth(a, r, req)
	case jute.OpSASL:
		a.Do, a.Seq, a.Credentials = SASL, c.next(), r.Data
	case jute.OpReconfig:
		return a.refuse(refuseReconfig(r))
	default:
		return takeRead(a, r, req)
	}
	return a
}

func (a Action) refuse(code wire.Code) Action {
	a.Do, a.Code = Refuse, code
	return a
}

// propose assigns the next sequence number to a write and encodes it for the log. The write also
// acknowledges the previous write's reply, which need not be kept because ZooKeeper clients never
// resend a write.
func (c *Client) propose(a Action, req *wire.Request) Action {
	const (
		keepBytes   = 64 << 10
		lengthBytes = 4 // the frame's length prefix, which the log omits
	)
	if cap(c.encoded) > keepBytes {
		c.encoded = nil
	}
	a.Do, a.Seq = Propose, c.next()
	req.Seq, req.Ack = a.Seq, a.Seq-1
	c.encoded = wire.AppendRequest(c.encoded[:0], req)
	a.Write = c.encoded[lengthBytes:]
	return a
}

func (c *Client) next() session.Seq {
	c.last++
	return c.last
}

// GiveBack releases the sequence number of the write that Take has just returned, if that write was
// not added to the log.
func (c *Client) GiveBack() { c.last-- }

// takeMulti translates a multi. If one of its operations cannot be put in the log, the multi is
// rejected with the error that applying it would have produced.
func (c *Client) takeMulti(a Action, r *jute.Request, req *wire.Request) Action {
	if r.NumParts() > znode.MaxOpsZooKeeper {
		return a.refuse(wire.CodeTooLarge)
	}
	parts := make([]byte, r.NumParts())
	refused := wire.CodeOK
	for i, part := range r.Parts() {
		parts[i] = byte(part.PartResponse())
		op, code := operation(part)
		if code == wire.CodeNoNode {
			op = alwaysNoNode
		} else if code != wire.CodeOK && refused == wire.CodeOK {
			refused, a.Form.failed = code, i+1
		}
		req.Ops = append(req.Ops, op)
	}
	a.Form.parts = string(parts)
	if refused != wire.CodeOK {
		return a.refuse(refused)
	}
	req.Kind = wire.Multi
	return c.propose(a, req)
}

// operation translates a write, or a part of a multi. refused is the error code if the operation
// cannot be applied.
func operation(r *jute.Request) (op znode.Op, refused wire.Code) {
	op.Path = strings.Clone(r.Path)
	switch r.Op {
	case jute.OpDelete:
		op.Kind = znode.OpDelete
	case jute.OpCheck:
		op.Kind = znode.OpCheck
	case jute.OpSetData:
		op.Kind, op.Data, op.Null = znode.OpSet, r.Data, r.Data == nil
	case jute.OpSetACL:
		op.Kind = znode.OpSetACL
		op.ACL, refused = listOf(r.ACL)
	default:
		op.Kind, op.Data, op.Null, op.Mode = znode.OpCreate, r.Data, r.Data == nil, r.Mode
		op.TTLMS = max(r.TTLMS, 0) // a negative TTL means that the request has none
		op.ACL, refused = listOf(r.ACL)
	}
	if op.Kind != znode.OpCreate && r.Version != anyVersion {
		op.Guard = znode.IfVersion(int64(r.Version))
	}
	switch {
	case op.Path == builtinRoot && op.Mode.Sequential():
		// The sequence number is appended to the name, so this creates a sibling of /zookeeper and
		// is not a write to a built-in node.
	case builtin(op.Path):
		refused = builtinWrite(&op)
		if refused == wire.CodeOK {
			op = alwaysOK
		}
	case refused == wire.CodeOK && looksUpInvalidPath(&op):
		refused = wire.CodeNoNode
	}
	return op, refused
}

// looksUpInvalidPath reports whether ZooKeeper fails op with NoNode instead of BadArguments,
// because it looks up the deleted node or the new node's parent before validating the path.
func looksUpInvalidPath(op *znode.Op) bool {
	path, slash := op.Path, strings.LastIndexByte(op.Path, '/')
	if op.Kind == znode.OpCreate && slash > 0 {
		path = path[:slash]
	} else if op.Kind != znode.OpDelete || slash < 0 {
		return false
	}
	err := znode.ValidatePath(path)
	return err != nil && err.Code == znode.CodeBadArguments && !strings.Contains(op.Path, "\x00")
}

// anyVersion in a request matches any version of a node.
const anyVersion = -1

// refuseReconfig returns the error code for a reconfig, which is not supported: operators change
// the membership with coxswain commands. kazoo does not know the ReconfigDisabled code, so a
// well-formed request gets NoAuth instead.
func refuseReconfig(r *jute.Request) wire.Code {
	for member := range strings.SplitSeq(r.Joining, ",") {
		if member != "" && !(strings.HasPrefix(member, "server.") && strings.Contains(member, "=")) {
			return wire.CodeBadArguments
		}
	}
	return wire.CodeNoAuth
}

// takeAuth translates an addauth request. The ip and x509 schemes need no login, because the
// connection already proves those identities.
func (c *Client) takeAuth(a Action, r *jute.Request, req *wire.Request) Action {
	switch r.Scheme {
	case access.Digest:
		a.Do, a.Seq, a.Credentials = Authenticate, c.next(), r.Data
		return a
	case access.IP, access.X509:
		req.Kind, req.Level = wire.Access, wire.Session
		return a
	}
	return a.refuse(wire.CodeAuthFailed)
}

// takeRead translates a request that is served from the state or affects only the connection.
// req.Kind tells the server how large the response may be, and whether it may be produced in parts.
func takeRead(a Action, r *jute.Request, req *wire.Request) Action {
	req.Path, req.Watch, req.Level = strings.Clone(r.Path), r.Watch, wire.Session
	if r.Op != jute.OpSync {
		req.Path = cmp.Or(req.Path, "/") // ZooKeeper treats the empty path as the root
	}
	switch r.Op {
	case jute.OpExists:
		req.Kind = wire.Exists
	case jute.OpGetData:
		req.Kind = wire.Get
	case jute.OpGetChildren, jute.OpGetChildren2:
		req.Kind = wire.Children
	case jute.OpGetACL:
		req.Kind = wire.GetACL
	case jute.OpGetAllChildrenNumber:
		req.Kind = wire.Descendants
	case jute.OpGetEphemerals:
		req.Kind = wire.Ephemerals
	case jute.OpWhoAmI:
		req.Kind = wire.Access
	case jute.OpSync:
		// Serve a sync as a linearizable read, so that later reads see every write that was
		// acknowledged before it.
		req.Kind, req.Level = wire.Sync, wire.Linearizable
	case jute.OpMultiRead:
		return takeMultiRead(a, r, req)
	case jute.OpCheckWatches, jute.OpRemoveWatches:
		req.Kind, a.Form.watchType = wire.RemoveWatch, r.WatchType
	case jute.OpAddWatch:
		if r.WatchMode != jute.WatchModePersistent && r.WatchMode != jute.WatchModeRecursive {
			return a.refuse(wire.CodeBadArguments)
		}
		mode := wire.Persistent
		if r.WatchMode == jute.WatchModeRecursive {
			mode = wire.Recursive
		}
		req.Kind, req.WatchList = wire.AddWatches, append(req.WatchList, wire.WatchSpec{Mode: mode, Path: req.Path, FromNow: true})
	case jute.OpSetWatches, jute.OpSetWatches2:
		takeSetWatches(r, req)
	}
	return a
}

func takeMultiRead(a Action, r *jute.Request, req *wire.Request) Action {
	if r.NumParts() > znode.MaxOpsZooKeeper {
		return a.refuse(wire.CodeTooLarge)
	}
	req.Kind = wire.MultiRead
	quotaReads := 0
	for _, part := range r.Parts() {
		if strings.HasPrefix(part.Path, builtinQuota) {
			quotaReads++
			if quotaReads > quotaReadsMax {
				return a.refuse(wire.CodeTooLarge)
			}
		}
		read := wire.Read{Kind: wire.Get, Path: cmp.Or(strings.Clone(part.Path), "/")}
		if part.Op == jute.OpGetChildren {
			read.Kind = wire.Children
		}
		req.Reads = append(req.Reads, read)
	}
	return a
}

// takeSetWatches translates a setWatches request, with which a client restores its watches after
// reconnecting.
func takeSetWatches(r *jute.Request, req *wire.Request) {
	req.Kind, req.Since = wire.AddWatches, r.Since
	req.DataPaths, req.ExistPaths, req.ChildPaths = cloned(req.DataPaths, r.DataPaths), cloned(req.ExistPaths, r.ExistPaths), cloned(req.ChildPaths, r.ChildPaths)
	for _, path := range r.PersistentPaths {
		req.WatchList = append(req.WatchList, wire.WatchSpec{Mode: wire.Persistent, Path: strings.Clone(path), Since: r.Since})
	}
	for _, path := range r.RecursivePaths {
		req.WatchList = append(req.WatchList, wire.WatchSpec{Mode: wire.Recursive, Path: strings.Clone(path), Since: r.Since})
	}
}

// cloned appends copies of paths to list.
func cloned(list, paths []string) []string {
	for _, path := range paths {
		list = append(list, strings.Clone(path))
	}
	return list
}
