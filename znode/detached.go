package znode

import (
	"bytes"
	"slices"
)

// A Detacher makes versions of nodes that are not in its tree, for a history of changes. As in the
// tree, they share ACLs, and whatever the next version of a node leaves unchanged. It does not modify
// the tree.
type Detacher struct {
	tree    *Tree
	retired acls // lists that no current node has
}

// NewDetacher returns a Detacher for earlier versions of the nodes of tree.
func NewDetacher(tree *Tree) *Detacher { return &Detacher{tree: tree, retired: acls{}} }

// Version returns the node that r describes, which may refer to r's Path and Data. later is a later
// version of the same node, with which it shares what is equal, or nil if this version was deleted.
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

// acl returns the shared copy of r's list, or nil if it has none.
func (d *Detacher) acl(r *Record, later *Node) *acl {
	if len(r.ACL) == 0 {
		return nil
	}
	if later != nil && slices.Equal(r.ACL, later.ACL()) { // the usual case, which needs no formatting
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
