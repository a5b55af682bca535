package nodepath

import "strings"

// EtcdValueBytesMax is the data limit of an etcd key's node since feature level 11. It is etcd's
// default limit for a request.
const EtcdValueBytesMax = 3 << 19

// IsEtcdKey reports whether path is among the keys of an etcd keyspace. The keyspace may be anywhere,
// so that the result is the same inside and outside a namespace.
func IsEtcdKey(path string) bool {
	return strings.HasSuffix(path[:strings.LastIndexByte(path, '/')+1], "/etcd/keys/")
}
