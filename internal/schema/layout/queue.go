package layout

import (
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// MayHoldItems reports whether a container at path may be the parent of a queue's items. Below
// feature level 14, that node's sequence counter issues the item IDs, so it must not be reset.
func MayHoldItems(path string) bool { return strings.HasSuffix(path, "/"+ItemsName) }

// ResultPath returns the node that stores the result or progress of the item at path. It stays the
// same while the item is retried or fails in its queue. Apply depends on it since feature level 17.
func ResultPath(path string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(nodepath.Name(path), FailedPrefix), RetryInfix)
	return nodepath.Join(nodepath.Parent(nodepath.Parent(path)), ResultsName+"/"+name)
}

// IsItem reports whether path has the form of a queue item's path, such as
// /jobs/items/500-0000000007. The item may have been delayed or retried.
func IsItem(path string) bool {
	name := nodepath.Name(path)
	priority, _, _ := strings.Cut(name, "-")
	sequence := name[strings.LastIndexByte(name, '-')+1:]
	return MayHoldItems(nodepath.Parent(path)) && len(priority) == PriorityDigits && len(sequence) >= SequenceDigits &&
		isDigits(priority+sequence)
}

// IsDelay reports whether path is that of a queue item's delay node. Apply depends on it since feature
// level 17.
func IsDelay(path string) bool {
	return nodepath.Name(path) == NotDueName && IsItem(nodepath.Parent(path))
}
