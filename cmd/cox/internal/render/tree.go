package render

import "strings"

// TreeBranch returns the box-drawing prefix for a node in a tree. lasts records, for each node from
// the root to this one, whether it is the last of its siblings.
func TreeBranch(lasts []bool) string {
	if len(lasts) == 1 {
		return ""
	}
	var b strings.Builder
	for _, last := range lasts[1 : len(lasts)-1] {
		if last {
			b.WriteString("    ")
		} else {
			b.WriteString("│   ")
		}
	}
	if lasts[len(lasts)-1] {
		return b.String() + "└── "
	}
	return b.String() + "├── "
}
