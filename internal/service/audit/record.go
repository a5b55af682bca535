package audit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"
	"unicode"
	"unicode/utf16"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Client identifies the client that made a request. It must not be modified after its first use.
type Client struct {
	User    string // empty for an anonymous client
	Super   bool   // the client logged in as the server's super user
	Session session.ID
	Address string
}

// Write describes a client's write request, without its data.
type Write struct {
	client         *Client
	kind           wire.Kind
	target         session.ID
	conditions     int
	ops, otherwise []operation
	mirrorAction   wire.MirrorAction
	mirrorPath     string
}

type operation struct {
	kind     znode.OpKind
	path, to string
	acl      access.List
}

// WriteOf copies what the log needs from r. The caller may reuse r afterwards.
func WriteOf(c *Client, r *wire.Request) *Write {
	w := &Write{client: c, kind: r.Kind, target: r.Target, conditions: len(r.If), ops: operationsOf(r.Ops), otherwise: operationsOf(r.Else)}
	if r.Mirror != nil {
		w.mirrorAction, w.mirrorPath = r.Mirror.Action, r.Mirror.Path
	}
	return w
}

func operationsOf(ops []znode.Op) []operation {
	if len(ops) == 0 {
		return nil
	}
	all := make([]operation, len(ops))
	for i := range ops {
		all[i] = operation{kind: ops[i].Kind, path: ops[i].Path, to: ops[i].To, acl: ops[i].ACL}
	}
	return all
}

// A record is a queued event that becomes one or more lines: a login, a write with its outcome, a
// count of dropped records, or a gap.
type record struct {
	time     time.Time
	client   *Client
	result   wire.Code
	write    *Write // nil for a login
	outcome  []byte
	replayed bool
	gap      *gap
	lost     int // if positive, the number of dropped records
	next     int // index of the first operation in write that has not been formatted yet
}

// line is one line of the file.
type line struct {
	Time      string `json:"time"`
	ZxidHex   string `json:"zxid_hex,omitempty"` // Zxid as cox prints it
	User      string `json:"user"`
	Super     bool   `json:"super,omitempty"`
	Session   string `json:"session,omitempty"`
	Address   string `json:"address"`
	Operation string `json:"operation"`
	Path      string `json:"path,omitempty"`
	To        string `json:"to,omitempty"`     // destination of a copy or move
	Target    string `json:"target,omitempty"` // the session that was killed
	ACL       string `json:"acl,omitempty"`    // the node's new ACL
	Result    string `json:"result"`
	Zxid      uint64 `json:"zxid,omitempty"`     // zxid of the change
	Replayed  bool   `json:"replayed,omitempty"` // a retry that changed nothing

	ZxidFrom *znode.Zxid `json:"zxid_from,omitempty"` // the first and last zxid of a gap
	ZxidTo   *znode.Zxid `json:"zxid_to,omitempty"`
}

// appendTo formats the remaining lines of r into b. It stops early if b reaches about linesBytes,
// and reports whether r is complete.
func (r *record) appendTo(b *bytes.Buffer) (complete bool) {
	l := line{Time: r.time.UTC().Format("2006-01-02T15:04:05.000000Z"), User: r.client.User, Super: r.client.Super, Address: r.client.Address, Result: r.result.Name(), Replayed: r.replayed}
	if r.client.Session != 0 {
		l.Session = r.client.Session.String()
	}
	switch {
	case r.lost > 0:
		l.Operation, l.Result = "audit log", fmt.Sprintf("%d requests before this line are missing: the file could not be written", r.lost)
		l.appendTo(b)
	case r.gap != nil:
		l.Operation, l.Result = "audit log", "records may be missing: the server did not stop cleanly"
		l.ZxidFrom, l.ZxidTo = &r.gap.from, &r.gap.to
		l.appendTo(b)
	case r.write == nil:
		l.Operation = "login"
		l.appendTo(b)
	default:
		r.next = r.write.appendTo(b, l, r.outcome, r.next)
	}
	return r.next == 0
}

// appendTo appends a line for each operation that writes, whether or not it succeeded. It starts at
// operation first. If b fills up, it returns the operation to continue at, and otherwise 0.
func (w *Write) appendTo(b *bytes.Buffer, l line, outcome []byte, first int) (next int) {
	reply, err := wire.DecodeServerFrame(append(wire.AppendUint(wire.AppendUint(wire.AppendArray(nil, 5), uint64(wire.Reply)), 0), outcome...))
	if err != nil { // cannot happen: this server encoded the outcome
		l.Result = err.Error()
	} else {
		l.Result = reply.Code.Name()
		if reply.Code == wire.CodeOK {
			l.Zxid = uint64(reply.Zxid)
			if l.Zxid != 0 {
				l.ZxidHex = reply.Zxid.String()
			}
		}
	}
	ops, paths := w.carriedOut(reply)
	for i := first; i < len(ops); i++ {
		if i > first && b.Len() >= linesBytes {
			return i
		}
		op, one := &ops[i], l
		if op.kind == znode.OpCheck || op.kind == znode.OpRead {
			continue
		}
		one.Operation, one.Path, one.To = op.kind.String(), op.path, op.to
		if i < len(paths) && op.kind == znode.OpCreate {
			one.Path = paths[i] // includes the suffix of a sequential node
		}
		if op.acl != nil {
			one.ACL = op.acl.WithoutHashes().String()
		}
		one.appendTo(b)
	}
	if len(w.ops)+len(w.otherwise) > 0 {
		return 0
	}
	l.Operation = w.kind.String()
	if w.kind == wire.RotateToken && l.User != "" {
		l.Path = nodepath.Join(access.UserRoot, l.User)
	}
	if w.kind == wire.Mirror {
		l.Operation, l.Path = "mirror "+w.mirrorAction.String(), w.mirrorPath
	}
	if w.target != 0 {
		l.Target = w.target.String()
	}
	l.appendTo(b)
	return 0
}

// carriedOut returns the operations that were applied or attempted, which for a Txn are those of
// the chosen branch. After a success, it also returns the paths in their results.
func (w *Write) carriedOut(reply wire.ServerFrame) (ops []operation, paths []string) {
	ops = w.ops
	add := func(r znode.Result) { paths = append(paths, r.Path) }
	var err error
	switch {
	case reply.Code != wire.CodeOK:
		// failure.Index counts the conditions, then the success branch, then the else branch.
		if failure, err := wire.DecodeFailure(reply.Result); err == nil && w.kind == wire.Txn && failure.Index >= w.conditions+len(w.ops) {
			ops = w.otherwise
		}
	case w.kind == wire.Create:
		var path string
		path, _, _, err = wire.DecodeCreated(reply.Result)
		paths = []string{path}
	case w.kind == wire.Multi:
		err = wire.DecodeMulti(reply.Result, add)
	case w.kind == wire.Txn:
		var held bool
		held, _, err = wire.DecodeTxn(reply.Result, add)
		if !held {
			ops = w.otherwise
		}
	}
	if err != nil || len(paths) != len(ops) {
		return ops, nil
	}
	return ops, paths
}

// appendTo appends l as a line of JSON. It escapes all characters that could control a terminal or
// reorder the text around them.
func (l *line) appendTo(b *bytes.Buffer) {
	start := b.Len()
	e := json.NewEncoder(b)
	e.SetEscapeHTML(false)
	_ = e.Encode(l) // cannot fail for these field types and a buffer
	if !bytes.ContainsFunc(b.Bytes()[start:], invisible) {
		return
	}
	text := string(b.Bytes()[start:])
	b.Truncate(start)
	for _, r := range text {
		if !invisible(r) {
			b.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(b, `\u%04x`, unit)
		}
	}
}

func invisible(r rune) bool { return r >= unicode.MaxASCII && unicode.In(r, unicode.Cc, unicode.Cf) }
