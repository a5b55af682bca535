package exportline

import (
	"cmp"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

// A Record is a line that is not a node. Exactly one of its fields is set. Format 1 has no records.
type Record struct {
	Namespace *Namespace `json:"namespace,omitempty"` // a namespace that protected exported nodes
	Quota     *Quota     `json:"quota,omitempty"`     // a quota that limited exported nodes
	End       *End       `json:"end,omitempty"`       // set in the last line of a complete export
}

// A Namespace protected the exported nodes at and below Path. Its limits are zero if the exporting
// user could not read them.
type Namespace struct {
	Name      string `json:"name"`                 // the namespace's name
	Path      string `json:"path"`                 // its root, relative to `root`
	WriteRate int64  `json:"write_rate,omitempty"` // its limit on writes per second
	Watches   int64  `json:"watches,omitempty"`    // its watch limit
	Sessions  int64  `json:"sessions,omitempty"`   // its session limit
	DNS       bool   `json:"dns,omitempty"`        // true if DNS serves its services
}

// NamespaceRecord returns the record of n in an export of the full path root, which it overlaps.
func NamespaceRecord(n access.Namespace, root string) Record {
	path := rootPath
	if top := access.NamespacePath(n.Name); nodepath.Within(top, root) {
		path = linePath(top, root)
	}
	return Record{Namespace: &Namespace{n.Name, path, n.WriteRate, n.Watches, n.Sessions, !n.NoDNS}}
}

// Namespace returns the namespace that n describes.
func (n *Namespace) Namespace() access.Namespace {
	return access.Namespace{Name: n.Name, WriteRate: n.WriteRate, Watches: n.Watches, Sessions: n.Sessions, NoDNS: !n.DNS}
}

// A Quota limited the subtree at Path.
type Quota struct {
	Path      string `json:"path"`                 // the limited subtree, relative to `root`
	NodesSoft int64  `json:"nodes_soft,omitempty"` // the soft limit on nodes
	NodesHard int64  `json:"nodes_hard,omitempty"` // the hard limit on nodes
	BytesSoft int64  `json:"bytes_soft,omitempty"` // the soft limit on data bytes
	BytesHard int64  `json:"bytes_hard,omitempty"` // the hard limit on data bytes
}

// QuotaRecord returns the record of q in an export of root, which contains q.Path.
func QuotaRecord(q access.Quota, root string) Record {
	return Record{Quota: &Quota{linePath(q.Path, root), q.Nodes.Soft, q.Nodes.Hard, q.Bytes.Soft, q.Bytes.Hard}}
}

// At returns q's limits as the quota of path.
func (q *Quota) At(path string) access.Quota {
	return access.Quota{Path: path, Nodes: access.Limit{Soft: q.NodesSoft, Hard: q.NodesHard}, Bytes: access.Limit{Soft: q.BytesSoft, Hard: q.BytesHard}}
}

// End marks an export as complete.
type End struct {
	Zxid string `json:"zxid,omitempty"` // the transaction as of which the subtree was exported
}

// EndRecord returns the last line of an export.
func EndRecord(zxid znode.Zxid) Record { return Record{End: &End{zxid.String()}} }

func linePath(path, root string) string { return cmp.Or(nodepath.Relative(path, root), rootPath) }

// NodePath converts the path in a line to a [Node].Path.
func NodePath(linePath string) string {
	if linePath == rootPath {
		return ""
	}
	return linePath
}
