package sorted

import "github.com/tidwall/btree"

// Set is the part of [btree.BTreeG] that takes no callbacks. Only [New] may create one.
type Set[T any] interface {
	Len() int
	GetAt(index int) (T, bool)
	Min() (T, bool)
	Items() []T

	Set(item T) (old T, replaced bool)
	Load(item T) (old T, replaced bool)
	Delete(key T) (old T, deleted bool)
	DeleteHint(key T, hint *btree.PathHint) (old T, deleted bool)
	Clear()
}

// New returns an empty set ordered by less. It does no locking.
func New[T any](less func(a, b T) bool) Set[T] {
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}

// Ascend visits the items that are not less than from, in order, until visit returns false.
func Ascend[T any](s Set[T], from T, visit func(T) bool) { s.(*btree.BTreeG[T]).Ascend(from, visit) }

// Reverse visits all items in descending order until visit returns false.
func Reverse[T any](s Set[T], visit func(T) bool) { s.(*btree.BTreeG[T]).Reverse(visit) }
