package watch

import (
	"strings"

	"github.com/coxswain-io/coxswain/internal/layout"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

// NextInLine returns the new head of a queue of sequential nodes after the node at path was
// deleted. It returns nil if that node was not the head or the queue is empty. It also returns nil
// unless all names in the queue differ only in their number, which lets two lookups suffice for any
// queue length.
func NextInLine(tree *znode.Tree, path string) (first *znode.Node) {
	line, name := nodepath.Parent(path), nodepath.Name(path)
	prefix := strings.TrimRight(name, "0123456789")
	if len(name)-len(prefix) != layout.SequenceDigits {
		return nil
	}
	tree.Children(line, "", func(next string, n *znode.Node) bool {
		if len(next) == len(name) && next > name {
			first = n
		}
		return false
	})
	tree.Children(line, prefix+":", func(string, *znode.Node) bool { // ":" comes after "9"
		first = nil
		return false
	})
	return first
}
