package znode

import (
	"bytes"
	"slices"
)

// A Detacher builds past versions of nodes for a change history, without modifying the tree. Like
// nodes in the tree, these versions share ACLs, and share unchanged fields with the next version.
type Detacher struct {
	tree    *Tree
	retired acls // ACLs that no current node uses
}

// NewDetacher returns a Detacher for earlier versions of the nodes of tree.
func NewDetacher(tree *Tree) *Detacher { return &Detacher{tree: tree, retired: acls{}} }

// Version returns the node that r describes, and may retain r's Path and Data. later is a newer
// version of the same node, or nil if r is the node's last version before it was deleted. The
// result shares unchanged fields with later.
func (d *Detacher) Version(r Record, later *Node) *Node {
	n := nodeWithACL(&r, d.acl(&r, later))
	if later == nil {
		n.at.node = n
		return n
	}
	n.at = later.at
	if r.Null == later.Null() && bytes.Equal(r.Data, later.Data()) {
		n.data = later.data
	}
	if *n.rare() == *later.rare() {
		n.extra = later.extra
	}
	return n
}

// acl returns the shared copy of r.ACL, or nil if r has no ACL.
func (d *Detacher) acl(r *Record, later *Node) *acl {
	if len(r.ACL) == 0 {
		return nil
	}
	if later != nil && slices.Equal(r.ACL, later.ACL()) { // common case; avoids formatting the ACL
		return later.acl()
	}
	list := d.tree.acls.get(r.ACL)
	if list.used > 0 {
		return list
	}
	if d.retired[list.text] == nil {
		d.retired[list.text] = list
	}
	return d.retired[list.text]
}
