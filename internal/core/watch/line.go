package watch

import (
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/znode"
)

// NextInLine returns the node that is first among its sequential siblings now that the node at path
// has been deleted. It returns nil if the deleted node was not the first, or no sibling is left. It
// also returns nil unless all siblings' names differ only in their sequence number, which can be
// checked with two lookups however many there are.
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
	// Give up if a sibling sorts after all names with this prefix and a number. ":" is the
	// character after "9".
	tree.Children(line, prefix+":", func(string, *znode.Node) bool {
		first = nil
		return false
	})
	return first
}
