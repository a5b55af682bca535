package znode

// Outline returns a stub of n for permission checks. It has n's path and ACL, and its [Node.Newest]
// has the ACL of n's newest version. The stub does not keep the data of n or its later versions in
// memory. The caller must hold the tree's lock.
func (n *Node) Outline() *Node {
	outline := &struct {
		Node
		place
	}{}
	outline.Node = Node{at: &outline.place, extra: n.extra}
	outline.place = place{path: n.Path(), node: &outline.Node}
	if newest := n.Newest(); newest != n && newest != nil {
		outline.place.node = newest.Outline()
	}
	return &outline.Node
}
