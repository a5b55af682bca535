package nodepath

import (
	"cmp"
	"strconv"
	"strings"
	"unicode"
)

// Parent returns the path of the parent of path; the root is its own.
func Parent(path string) string {
	if i := strings.LastIndexByte(path, '/'); i > 0 {
		return path[:i]
	}
	return "/"
}

// Name returns the last component of path, "" for the root.
func Name(path string) string { return path[strings.LastIndexByte(path, '/')+1:] }

// Join returns the path of the child of parent with that name; a "/" at the end of parent makes no difference.
func Join(parent, name string) string { return strings.TrimSuffix(parent, "/") + "/" + name }

// Within reports whether path is root or below it.
func Within(path, root string) bool {
	return root == "/" || strings.HasPrefix(path, root) && (len(path) == len(root) || path[len(root)] == '/')
}

// Overlap reports whether the subtrees at a and b have a node in common.
func Overlap(a, b string) bool { return Within(a, b) || Within(b, a) }

// Relative returns the part of path that comes after root, without a slash at its ends; "" for root itself. path is root or below it.
func Relative(path, root string) string {
	return strings.TrimPrefix(strings.TrimPrefix(path, strings.TrimSuffix(root, "/")), "/")
}

// Compare orders paths as a walk of the tree visits them: a node before its children, siblings by the bytes of their names. That is
// bytewise order with "/" as the smallest byte: "/a", "/a/b", "/a-b". The paths need not be legal; "" comes first.
func Compare(a, b string) int {
	for i := range min(len(a), len(b)) {
		switch {
		case a[i] == b[i]:
		case a[i] == '/':
			return -1
		case b[i] == '/':
			return 1
		default:
			return cmp.Compare(a[i], b[i])
		}
	}
	return cmp.Compare(len(a), len(b))
}

// Printable returns path as it is, or quoted if its characters could control or deceive a terminal.
func Printable(path string) string {
	odd := func(r rune) bool { return r == unicode.ReplacementChar || !unicode.IsPrint(r) }
	if strings.ContainsFunc(path, odd) {
		return strconv.Quote(path)
	}
	return path
}

// Rebase returns the path that is to the root to what path is to the root from.
func Rebase(path, from, to string) string {
	if rest := Relative(path, from); rest != "" {
		return Join(to, rest)
	}
	return to
}
