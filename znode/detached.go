package znode

// Detached returns a version of a node that is not in the tree, for a history of changes. later is
// a later version of the same node, or nil if the node was deleted in this version. It keeps r's
// Path and Data, and does not modify t.
func (t *Tree) Detached(r Record, later *Node) *Node {
	n := nodeWithACL(&r, t.acls.get(r.ACL))
	if later != nil {
		n.at = later.at
	} else {
		n.at.node = n
	}
	return n
}
