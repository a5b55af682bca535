package exportline

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/znode"
)

// Node is a node of a subtree.
type Node struct {
	Path  string // relative to the root of the subtree; "" is the root itself
	Data  []byte
	Null  bool // the data is null rather than empty
	Kind  znode.Kind
	TTLMS int64
	DueMS int64       // see [DueOf]
	Mzxid znode.Zxid  // 0 if unknown
	ACL   access.List // nil if the node has no ACL

	Counters znode.Counters // zero if the export omits them
	Key      Key

	// Implied is set if the file has no line for the node, but has one for a descendant. An implied
	// node matches any existing node.
	Implied bool

	// Unreadable is set if the exporting user could not read the node, so only its path is known.
	Unreadable bool
}

// Same reports whether two nodes have the same data, kind, TTL and access control list.
func (n *Node) Same(other *Node) bool {
	return n.Implied || other.Implied || n.SameKind(other) && n.SameData(other) && slices.Equal(n.ACL, other.ACL)
}

// SameData reports whether two nodes have the same data.
func (n *Node) SameData(other *Node) bool {
	return n.Null == other.Null && bytes.Equal(n.Data, other.Data)
}

// Header is the first line of a file.
type Header struct {
	Version int    `json:"coxswain_export"` // the format version
	Root    string `json:"root"`            // the exported path

	// Zxid is the transaction as of which the subtree was exported. If it is set, an import refuses
	// to overwrite nodes that have changed since.
	Zxid string `json:"zxid,omitempty"`

	LoginsRequired bool `json:"logins_required,omitempty"` // true if anonymous clients could read none of the nodes
	// Closed holds the subtrees that required a login, relative to `root`, if only some did.
	Closed []string `json:"closed,omitempty"`
}

// NewHeader returns the first line of an export of root. A zxid of 0 is omitted.
func NewHeader(root string, zxid znode.Zxid) Header {
	h := Header{Version: Version, Root: root}
	if zxid != 0 {
		h.Zxid = zxid.String()
	}
	return h
}

// WithLogins returns h with the part of the cluster's mode that applies at or below root, the full
// path of the exported subtree.
func (h Header) WithLogins(mode access.Mode, root string) Header {
	h.LoginsRequired = mode.RequiredAt(root)
	for _, path := range mode.Closed {
		if !h.LoginsRequired && nodepath.Within(path, root) {
			h.Closed = append(h.Closed, nodepath.Relative(path, root))
		}
	}
	return h
}

// RequiredLogin reports whether n could be read only with a login.
func (h *Header) RequiredLogin(n *Node) bool {
	return h.LoginsRequired || slices.ContainsFunc(h.Closed, func(path string) bool { return nodepath.Within("/"+n.Path, "/"+path) })
}

// Version is the format version. It is incremented when an older cox would misread a file.
const Version = 2

// Incomplete is the last line of an export that has failed.
type Incomplete struct {
	Reason string `json:"incomplete"` // why the export failed
}

// A Line is the JSON encoding of one node.
type Line struct {
	Path string `json:"path"` // the path relative to `root`; `.` is the root itself
	// Kind is `container`, `ttl`, or `leased` for an etcd key with a lease; absent for a persistent
	// node.
	Kind     string `json:"kind,omitempty"`
	TTLMS    int64  `json:"ttl_ms,omitempty"`   // the TTL of a TTL node
	DueMS    int64  `json:"due_ms,omitempty"`   // when a job's delay ends, in milliseconds since 1970
	Mzxid    string `json:"mzxid,omitempty"`    // the transaction that last set the data; only with `--zxids`
	Sequence int64  `json:"sequence,omitempty"` // the counter for sequential children
	Version  int64  `json:"version,omitempty"`  // the data version, with `--counters` and always for etcd keys

	CreateRevision string `json:"create_revision,omitempty"` // the revision that created an etcd key
	ModRevision    string `json:"mod_revision,omitempty"`    // the revision that last changed an etcd key
	Lease          string `json:"lease,omitempty"`           // the ID of a key's lease, in hexadecimal
	LeaseMS        int64  `json:"lease_ms,omitempty"`        // the time left on that lease

	ACL    string `json:"acl,omitempty"`    // the ACL as one string, such as `user:alice:rw,world:anyone:r`
	Data   string `json:"data,omitempty"`   // the data, if it is valid UTF-8
	Base64 []byte `json:"base64,omitempty"` // the data, if it is not valid UTF-8
	Null   bool   `json:"null,omitempty"`   // true if a ZooKeeper client wrote null instead of empty data
	// Unreadable is true for a node that `--skip-unreadable` left out; the line then has only
	// `path`.
	Unreadable bool `json:"unreadable,omitempty"`
	// Incomplete is set only in the last line of a failed export, which has no `path`.
	Incomplete string `json:"incomplete,omitempty"`
}

// rootPath is the path of the root in a line. No node can have this name.
const rootPath = "."

// NewLine converts a node to a line. An mzxid of 0 is omitted.
func NewLine(n *Node) Line {
	l := Line{Path: n.Path, TTLMS: n.TTLMS, DueMS: n.DueMS, ACL: n.ACL.String(), Null: n.Null, Unreadable: n.Unreadable}
	l.Sequence, l.Version = n.Counters.Sequence, n.Counters.Version
	if n.Path == "" {
		l.Path = rootPath
	}
	if n.Kind == znode.Ephemeral {
		l.Kind = leasedKind
	} else if n.Kind != znode.Persistent {
		l.Kind = n.Kind.String()
	}
	l.setKey(n.Key)
	if n.Mzxid != 0 {
		l.Mzxid = n.Mzxid.String()
	}
	if utf8.Valid(n.Data) {
		l.Data = string(n.Data)
	} else {
		l.Base64 = n.Data
	}
	return l
}

// Node validates l and converts it to a node.
func (l *Line) Node() (Node, error) {
	n := Node{Path: l.Path, Data: l.Base64, Null: l.Null, TTLMS: l.TTLMS, DueMS: l.DueMS, Unreadable: l.Unreadable}
	n.Counters = znode.Counters{Sequence: l.Sequence, Version: l.Version}
	switch {
	case l.Sequence < 0 || l.Version < 0:
		return n, errors.New(`"sequence" and "version" must not be negative`)
	case l.Incomplete != "":
		return n, fmt.Errorf("the export failed here, the rest is missing: %s", l.Incomplete)
	case l.Path == "":
		return n, errors.New(`"path" is missing; "." is the root`)
	case l.Path == rootPath:
		n.Path = ""
	}
	if l.Data != "" {
		n.Data = []byte(l.Data)
		if len(l.Base64) > 0 {
			return n, errors.New(`"data" and "base64" exclude each other`)
		}
	}
	if n.Null && len(n.Data) > 0 {
		return n, errors.New(`"null" says that there are no data`)
	}
	switch l.Kind {
	case "", "persistent":
		n.Kind = znode.Persistent
	case "container":
		n.Kind = znode.Container
	case "ttl":
		n.Kind = znode.TTL
	case leasedKind:
		n.Kind = znode.Ephemeral
	default:
		return n, fmt.Errorf(`"kind" is persistent, container, ttl or leased, not %q`, l.Kind)
	}
	switch {
	case n.Kind != znode.TTL && l.TTLMS != 0:
		return n, errors.New(`"ttl_ms" needs "kind":"ttl"`)
	case l.DueMS < 0 || n.Kind != znode.TTL && l.DueMS != 0:
		return n, errors.New(`"due_ms" needs "kind":"ttl", and must not be negative`)
	case n.Kind == znode.TTL && (l.TTLMS < 1 || l.TTLMS > znode.MaxTTLMS):
		return n, fmt.Errorf(`"ttl_ms" is a number from 1 to %d, not %d`, int64(znode.MaxTTLMS), l.TTLMS)
	}
	var err error
	if n.Key, err = l.key(); err != nil {
		return n, err
	}
	if l.ACL != "" {
		if n.ACL, err = access.ParseList(l.ACL); err != nil {
			return n, fmt.Errorf(`"acl": %w`, err)
		}
	}
	n.Mzxid, err = ParseZxid("mzxid", l.Mzxid)
	return n, err
}

// ParseZxid parses text, the value of the named field. An empty string yields 0.
func ParseZxid(field, text string) (znode.Zxid, error) {
	if text == "" {
		return 0, nil
	}
	z, err := usertext.Uint(text)
	if err != nil {
		return 0, fmt.Errorf("%q is a transaction such as 0x1f, not %q", field, text)
	}
	return znode.Zxid(z), nil
}
