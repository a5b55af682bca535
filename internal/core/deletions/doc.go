// Package deletions keeps a record, of limited size, of when nodes were deleted. The tree shows
// when each existing node last changed, but not when a node was deleted. Together, the tree and the
// record can prove that a range of paths has not changed, long after the change history has been
// evicted. A change of metadata and a break in the history, such as a restore, are also recorded as
// deletions, because they leave no zxid in the tree either.
//
// Each entry covers the paths with some prefix, initially exactly one path. When there are too many
// entries, the permitted number is divided evenly among the branches of the prefix tree, and a
// branch that has more sub-branches than its share of entries is merged into a single entry. A
// prefix with many deletions therefore loses precision before the others do. The record can thus
// report a deletion that did not happen, but never hides one.
//
// The record is replicated, so all of this is part of feature level 11, and [Record.AddWhole] and
// [Record.AddMany] of level 12. The package does no locking.
package deletions
