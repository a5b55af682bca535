package nodepath

import "strings"

// ValueBytesMax is the data limit of a node that is not an etcd key.
const ValueBytesMax = 1 << 20

// EtcdValueBytesMax is the data limit of an etcd key's node since feature level 11. It is etcd's
// default limit for a request.
const EtcdValueBytesMax = 3 << 19

// DataLimit returns the maximum size of the data at path, in bytes.
func DataLimit(path string) int {
	if IsEtcdKey(path) {
		return EtcdValueBytesMax
	}
	return ValueBytesMax
}

// IsEtcdKey reports whether path is a child of a node whose path ends in /etcd/keys. Any prefix is
// accepted, so that the result is the same whether or not path is relative to a namespace.
func IsEtcdKey(path string) bool {
	return strings.HasSuffix(path[:strings.LastIndexByte(path, '/')+1], "/etcd/keys/")
}
