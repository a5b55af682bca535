// Package sorted keeps B-trees out of the types that other packages import.
//
// If a struct has a field of type *btree.BTreeG[T], even an unexported one, every package that uses
// the struct compiles all the B-tree's methods again. A field of the interface type [Set] avoids that.
// The price is an indirect call. Package session keeps concrete fields, because that would slow its
// clock steps by 4%.
//
// [Ascend] and [Reverse] are functions because a callback that is passed to an interface method
// escapes to the heap, along with the variables that it captures.
package sorted
