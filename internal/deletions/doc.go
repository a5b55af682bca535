// Package deletions keeps a bounded record of when nodes were deleted. A change of metadata and a
// break in history count as deletions, because they leave no zxid in the tree either. The tree shows
// every other change, so the two together can prove a range unchanged long after the history is gone.
//
// Each entry covers the paths with some prefix, initially exactly one path. When there are too many
// entries, the available ones are divided evenly among the branches of the prefix tree, and a
// branch that has more sub-branches than entries is merged into a single entry. A prefix with many
// deletions therefore loses its own precision first. The record can thus report a deletion that did
// not happen, but never hides one.
//
// The record is replicated, so all of this is part of feature level 11, and [Record.AddWhole] and
// [Record.AddMany] of level 12. The package does no locking.
package deletions
