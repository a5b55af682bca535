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

// In a node name, a key's byte that is <= low or >= high is written as low or high followed by two
// hex digits, and "/" is written as slash. No escape starts with "~", so slash sorts after "."
// followed by anything, and before "0", just as "/" does.
const (
	low, high = '!', '}'
	slash     = ".~"
	hexDigits = "0123456789abcdef"
)

// EtcdName returns the node name of an etcd key. It is valid unless the key is empty or too long.
func EtcdName(key string) string {
	if key == "." || key == ".." {
		return key + string(low)
	}
	var name strings.Builder
	name.Grow(len(key) + strings.Count(key, "/"))
	for _, c := range []byte(key) {
		switch {
		case c == '/':
			name.WriteString(slash)
		case c <= low || c >= high:
			name.Write([]byte{min(max(c, low), high), hexDigits[c>>4], hexDigits[c&15]})
		default:
			name.WriteByte(c)
		}
	}
	return name.String()
}

// AppendEtcdKey appends the key that a node name encodes. It returns false if name is not a
// possible result of [EtcdName].
func AppendEtcdKey(key []byte, name string) ([]byte, bool) {
	if name == "."+string(low) || name == ".."+string(low) {
		return append(key, name[:len(name)-1]...), true
	}
	for i := 0; i < len(name); i++ {
		switch c := name[i]; {
		case c > '/' && c < high: // first, because it includes all letters and digits
			key = append(key, c)
		case strings.HasPrefix(name[i:], slash):
			key, i = append(key, '/'), i+1
		case c > low && c < '/':
			key = append(key, c)
		case i+2 < len(name):
			upper, lower := strings.IndexByte(hexDigits, name[i+1]), strings.IndexByte(hexDigits, name[i+2])
			b := byte(upper<<4 | lower)
			if upper < 0 || lower < 0 || !(c == low && b <= low || c == high && b >= high) {
				return nil, false
			}
			key, i = append(key, b), i+2
		default:
			return nil, false
		}
	}
	return key, name != "" && name != "." && name != ".."
}
