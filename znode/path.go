package znode

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// reserved lists the subtrees reserved for the service (rules ). They contain only the
// nodes of [access.Root] and [access.QuotaRoot], which administrators may write.
var reserved = [...]string{"/zookeeper", "/coxswain"}

// ValidatePath checks path against rules P-1 to P-12 and the length and depth limits. It applies to
// reads and is the first step of every write. It returns CodeBadArguments for an invalid path and
// CodeTooLarge for one that exceeds a limit.
func ValidatePath(path string) *Error {
	return validate(path, false, MaxLongPathBytes)
}

// ValidateCreatePath is like [ValidatePath] for a create in mode m, and also rejects reserved
// paths. A sequential path is a prefix to which digits are appended, so it may end in "/", "." or
// ".." (rule P-13).
func ValidateCreatePath(path string, m Mode) *Error {
	return validateWritePath(path, m.Sequential(), false, MaxLongPathBytes)
}

// validateWritePath checks the path of a write. If open is set, path is a prefix to which a
// sequential suffix will be appended. An administrator may write some reserved paths.
func validateWritePath(path string, open, admin bool, room int) *Error {
	if err := validate(path, open, room); err != nil {
		return err
	}
	return notReserved(path, open, admin)
}

// validateLoadedPath checks the path of a node in a snapshot.
func validateLoadedPath(path string) *Error {
	if path == nodepath.Parent(access.Root) {
		return nil
	}
	return validateWritePath(path, false, true, MaxLongPathBytes)
}

// notReserved rejects paths in the reserved subtrees. If open is set, a sequential suffix will be
// appended to path, so "/zookeeper" itself is allowed.
func notReserved(path string, open, admin bool) *Error {
	if admin && !open && access.Concerns(path) {
		return nil
	}
	for _, root := range reserved {
		rest, ok := strings.CutPrefix(path, root)
		if ok && (rest == "" && !open || rest != "" && rest[0] == '/') {
			return &Error{Code: CodeBadArguments, Path: path, Detail: root + " is reserved for the service; use another path"}
		}
	}
	return nil
}

// validate checks that path is valid and at most room bytes long. If open is set, it allows for a
// sequential suffix.
func validate(path string, open bool, room int) *Error {
	// Check the length first, because the other checks take time proportional to it.
	if open {
		room -= maxSuffixDigits
	}
	if err := tooLong(path, room); err != nil {
		return err
	}
	if broken := fault(path, open); broken != "" {
		return &Error{Code: CodeBadArguments, Path: clip(path), Detail: broken}
	}
	return tooDeep(path)
}

// tooLong returns an error if len(path) exceeds room.
func tooLong(path string, room int) *Error {
	if len(path) > room {
		return &Error{Code: CodeTooLarge, Path: clip(path), Detail: "the path has " + strconv.Itoa(len(path)) +
			" bytes, the limit is " + strconv.Itoa(room) + "; shorten its names"}
	}
	return nil
}

// tooDeep returns an error if path has more than MaxDepth components.
func tooDeep(path string) *Error {
	if depth := strings.Count(path, "/"); depth > MaxDepth {
		return &Error{Code: CodeTooLarge, Path: clip(path), Detail: "the path has " + strconv.Itoa(depth) +
			" components, the limit is " + strconv.Itoa(MaxDepth) + "; make the tree flatter"}
	}
	return nil
}

// fault describes the first rule that path violates, or returns "" if path is valid. ZooKeeper
// defines the rules for UTF-16 and forbids surrogates and U+FFFD. A code point above U+FFFF is
// therefore invalid, because UTF-16 encodes it as a surrogate pair. So is malformed UTF-8, because
// it decodes as U+FFFD.
func fault(path string, open bool) string {
	if path == "" {
		return "the path is empty; the root is \"/\""
	}
	if path[0] != '/' {
		return "a path starts with \"/\""
	}
	if path == "/" {
		return ""
	}
	name := 1 // where the current component starts
	for i := 1; i < len(path); {
		c := path[i]
		switch {
		case c > '/' && c < 0x7f: // first, because it includes all letters and digits
			i++
		case c == '/':
			if f := nameFault(path[name:i]); f != "" {
				return f
			}
			name = i + 1
			i++
		case c < 0x20 || c == 0x7f:
			return "control characters are not allowed in a path"
		case c < utf8.RuneSelf:
			i++
		default:
			r, width := utf8.DecodeRuneInString(path[i:])
			if f := runeFault(r, width); f != "" {
				return f
			}
			i += width
		}
	}
	switch {
	case open:
		return ""
	case name == len(path):
		return "a path does not end with \"/\"; remove it"
	}
	return nameFault(path[name:])
}

// nameFault checks one whole component (rules P-5, P-6, P-7).
func nameFault(name string) string {
	switch name {
	case "":
		return "a component is empty; write one \"/\" between names"
	case ".", "..":
		return "relative components are not resolved; write the full path"
	}
	return ""
}

// runeFault checks one code point beyond ASCII (rules P-9, P-10, P-11).
func runeFault(r rune, width int) string {
	switch {
	case r == utf8.RuneError && width == 1:
		return "the path is not valid UTF-8"
	case r <= 0x9f:
		return "control characters are not allowed in a path"
	case r >= 0xd800 && r <= 0xf8ff, r >= 0xfff0 && r <= 0xffff:
		return "private-use and special code points are not allowed in a path"
	case r > 0xffff:
		return "code points above U+FFFF, such as emoji, are not allowed in a path"
	}
	return ""
}

// clip truncates path to maxErrorPathBytes, plus an ellipsis, for use in an error.
func clip(path string) string {
	if len(path) <= maxErrorPathBytes {
		return path
	}
	end := maxErrorPathBytes
	for end > 0 && !utf8.RuneStart(path[end]) {
		end--
	}
	return path[:end] + "…"
}

// withSuffix returns prefix with n appended in at least ten digits (rules M-1, M-4).
func withSuffix(prefix string, n int64) string {
	digits := strconv.AppendInt(make([]byte, 0, maxSuffixDigits), n, 10)
	b := make([]byte, 0, len(prefix)+max(layout.SequenceDigits, len(digits)))
	b = append(b, prefix...)
	for range layout.SequenceDigits - len(digits) {
		b = append(b, '0')
	}
	return string(append(b, digits...))
}
