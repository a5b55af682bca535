package export

import (
	"iter"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/frontend/exportline"
)

// The line format is shared with cmd/coxswain.
type (
	Node       = exportline.Node
	Header     = exportline.Header
	Line       = exportline.Line
	Incomplete = exportline.Incomplete
	Pair       = exportline.Pair
	Key        = exportline.Key
	Namespace  = exportline.Namespace
	Quota      = exportline.Quota
)

var (
	NewHeader = exportline.NewHeader
	NewLine   = exportline.NewLine
)

// Compare pairs the nodes of two subtrees by path. Both must be in path order. An error from either
// ends the sequence.
func Compare(before, after iter.Seq2[Node, error]) iter.Seq2[Pair, error] {
	return exportline.Compare(before, after, nodepath.Compare)
}
