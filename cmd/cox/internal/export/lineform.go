package export

import (
	"iter"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	shared "github.com/coxswain-io/coxswain/internal/frontend/export"
)

// The line format is shared with cmd/coxswain.
type (
	Node       = shared.Node
	Header     = shared.Header
	Line       = shared.Line
	Incomplete = shared.Incomplete
	Pair       = shared.Pair
)

var (
	NewHeader = shared.NewHeader
	NewLine   = shared.NewLine
)

// Compare pairs the nodes of two subtrees by path. Both must be in path order. An error from either
// ends the sequence.
func Compare(before, after iter.Seq2[Node, error]) iter.Seq2[Pair, error] {
	return shared.Compare(before, after, nodepath.Compare)
}
