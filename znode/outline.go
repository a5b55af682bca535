package znode

// Outline returns a node with the path and permissions that n has now, which retains no data of n
// or of its later versions. It needs the tree's lock.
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
