package znode

import "unsafe"

// value is a node's data. Unlike a slice it has no capacity, which keeps [Node] in a smaller
// allocator size class. The zero value is empty.
type value struct {
	first *byte
	size  int32
	null  bool // see [Node.Null]
}

// valueOf returns a value that shares data's memory.
func valueOf(data []byte, null bool) value {
	if null || len(data) == 0 {
		return value{null: null}
	}
	return value{first: &data[0], size: int32(len(data))}
}

// bytes returns the data, or nil if there is none. Appending to the result copies it.
func (v value) bytes() []byte { return unsafe.Slice(v.first, v.size) }

func (v value) len() int64 { return int64(v.size) }
