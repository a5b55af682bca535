package export

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/usertext"
	"github.com/coxswain-io/coxswain/znode"
)

// Node is a node of a subtree.
type Node struct {
	Path  string // relative to the root of the subtree; "" is the root itself
	Data  []byte
	Null  bool // it has no data, not even empty ones
	Kind  znode.Kind
	TTLMS int64
	Mzxid znode.Zxid  // 0: unknown
	ACL   access.List // nil: the node has none

	Counters znode.Counters // zero if the export has none

	// Implied is set if a file has no line for the node, but for one below it. Any existing node will do.
	Implied bool

	// Unreadable is set if the user of the export could not read the node: only its path is known.
	Unreadable bool
}

// Same reports whether two nodes have the same data, kind, TTL and access control list.
func (n *Node) Same(other *Node) bool {
	return n.Implied || other.Implied || n.Kind == other.Kind && n.TTLMS == other.TTLMS && n.SameData(other) && slices.Equal(n.ACL, other.ACL)
}

// SameData reports whether two nodes have the same data.
func (n *Node) SameData(other *Node) bool {
	return n.Null == other.Null && bytes.Equal(n.Data, other.Data)
}

// Header is the first line of a file.
type Header struct {
	Version int    `json:"coxswain_export"`
	Root    string `json:"root"`

	// Zxid is the transaction after which the subtree looked like that. With it, an import refuses to overwrite what was changed since.
	Zxid string `json:"zxid,omitempty"`
}

// NewHeader returns the first line of an export of root. A zxid of 0 is left out.
func NewHeader(root string, zxid znode.Zxid) Header {
	h := Header{Version: Version, Root: root}
	if zxid != 0 {
		h.Zxid = zxid.String()
	}
	return h
}

// Version is that of the format. It grows when an older cox would misread a file.
const Version = 1

// Incomplete is the last line of an export that has failed.
type Incomplete struct {
	Reason string `json:"incomplete"`
}

// Line is the line of a node.
type Line struct {
	Path       string `json:"path"`
	Kind       string `json:"kind,omitempty"`
	TTLMS      int64  `json:"ttl_ms,omitempty"`
	Mzxid      string `json:"mzxid,omitempty"`
	Sequence   int64  `json:"sequence,omitempty"`
	Version    int64  `json:"version,omitempty"`
	ACL        string `json:"acl,omitempty"` // as [access.ParseList] reads it
	Data       string `json:"data,omitempty"`
	Base64     []byte `json:"base64,omitempty"`
	Null       bool   `json:"null,omitempty"`
	Unreadable bool   `json:"unreadable,omitempty"` // then there is only a path
	Incomplete string `json:"incomplete,omitempty"` // see [Incomplete]; never with a path
}

// rootPath is the path of the root in a line. No node can have this name.
const rootPath = "."

// NewLine returns the line of a node. It has the mzxid if that is not 0.
func NewLine(n *Node) Line {
	l := Line{Path: n.Path, TTLMS: n.TTLMS, ACL: n.ACL.String(), Null: n.Null, Unreadable: n.Unreadable}
	l.Sequence, l.Version = n.Counters.Sequence, n.Counters.Version
	if n.Path == "" {
		l.Path = rootPath
	}
	if n.Kind != znode.Persistent {
		l.Kind = n.Kind.String()
	}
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

// Node returns the node of a line, or what is wrong with it.
func (l *Line) Node() (Node, error) {
	n := Node{Path: l.Path, Data: l.Base64, Null: l.Null, TTLMS: l.TTLMS, Unreadable: l.Unreadable}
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
		if n.Data = []byte(l.Data); len(l.Base64) > 0 {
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
	default:
		return n, fmt.Errorf(`"kind" is persistent, container or ttl, not %q`, l.Kind)
	}
	switch {
	case n.Kind != znode.TTL && l.TTLMS != 0:
		return n, errors.New(`"ttl_ms" needs "kind":"ttl"`)
	case n.Kind == znode.TTL && (l.TTLMS < 1 || l.TTLMS > znode.MaxTTLMS):
		return n, fmt.Errorf(`"ttl_ms" is a number from 1 to %d, not %d`, int64(znode.MaxTTLMS), l.TTLMS)
	}
	var err error
	if l.ACL != "" {
		if n.ACL, err = access.ParseList(l.ACL); err != nil {
			return n, fmt.Errorf(`"acl": %w`, err)
		}
	}
	n.Mzxid, err = ParseZxid("mzxid", l.Mzxid)
	return n, err
}

// ParseZxid parses the value of a field; "" is 0.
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
