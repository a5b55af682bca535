package nodepath

import (
	"cmp"
	"strings"
	"unicode"

	"github.com/coxswain-io/coxswain/internal/base/printable"
)

// Parent returns the path of the parent of path. The parent of the root is the root.
func Parent(path string) string {
	if i := strings.LastIndexByte(path, '/'); i > 0 {
		return path[:i]
	}
	return "/"
}

// Name returns the last component of path, "" for the root.
func Name(path string) string { return path[strings.LastIndexByte(path, '/')+1:] }

// Join returns the path of the named child of parent. A trailing "/" in parent is ignored.
func Join(parent, name string) string { return strings.TrimSuffix(parent, "/") + "/" + name }

// Within reports whether path is root or below it.
func Within(path, root string) bool {
	return root == "/" || strings.HasPrefix(path, root) && (len(path) == len(root) || path[len(root)] == '/')
}

// Overlap reports whether the subtrees at a and b have a node in common.
func Overlap(a, b string) bool { return Within(a, b) || Within(b, a) }

// Relative returns path relative to root, without a leading slash, or "" for root itself. path must
// be root or below it.
func Relative(path, root string) string {
	return strings.TrimPrefix(strings.TrimPrefix(path, strings.TrimSuffix(root, "/")), "/")
}

// Compare orders paths as a depth-first walk visits them: a node before its children, and siblings
// in byte order of their names. That is byte order with "/" as the smallest byte: "/a", "/a/b",
// "/a-b". The paths need not be valid; "" comes first.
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

// Printable returns path unchanged, or quoted if it contains unprintable characters, which could
// control a terminal or mislead a reader.
func Printable(path string) string {
	odd := func(r rune) bool { return r == unicode.ReplacementChar || !printable.Rune(r) }
	if strings.ContainsFunc(path, odd) {
		return printable.Quote(path)
	}
	return path
}

// Rebase replaces the root from in path with to. For example, Rebase("/a/x", "/a", "/b") is "/b/x".
func Rebase(path, from, to string) string {
	if rest := Relative(path, from); rest != "" {
		return Join(to, rest)
	}
	return to
}
