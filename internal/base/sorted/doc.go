// Package sorted keeps B-trees out of the types that other packages import.
//
// If a struct has a field of type *btree.BTreeG[T], even an unexported one, every package that uses
// the struct compiles all the B-tree's methods again. A field of the interface type [Set] avoids
// that, at the price of an indirect call. Package session does not use Set, because the indirect
// calls would make advancing its clock 4% slower.
//
// [Ascend] and [Reverse] are functions because a callback that is passed to an interface method
// escapes to the heap, along with the variables that it captures.
package sorted
