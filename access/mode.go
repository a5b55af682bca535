package access

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/printable"
)

// Required and NotRequired are the first line of [Root]'s data.
const (
	Required    = "required"
	NotRequired = "open"
)

// ClosedMax limits [Mode].Closed, which every permission check in an open cluster searches. It is
// part of feature level 16.
const ClosedMax = 64

// Mode says where logins are required. It is stored in [Root].
type Mode struct {
	Required bool // everywhere

	// Closed lists the subtrees of an open cluster that are protected as if Required were set. A
	// mirror closes a standby whose source requires logins.
	Closed []string
}

// RequiredAt reports whether logins are required for the node at path.
func (m Mode) RequiredAt(path string) bool {
	return m.Required || slices.ContainsFunc(m.Closed, func(root string) bool { return nodepath.Within(path, root) })
}

// String returns the data of [Root].
func (m Mode) String() string {
	if m.Required {
		return Required
	}
	lines := []string{NotRequired}
	for _, root := range m.Closed {
		lines = append(lines, "closed "+printable.Quote(root))
	}
	return strings.Join(lines, "\n")
}

// ParseMode parses the data of [Root]: "required", or "open" followed by any closed subtrees.
//
//	open
//	closed "/app"
func ParseMode(data string) (m Mode, err error) {
	rest, ok := strings.CutPrefix(strings.TrimSpace(data), NotRequired+"\n")
	if !ok {
		m.Required, err = parseRequired(data)
		return m, err
	}
	for line := range strings.Lines(rest) {
		quoted, ok := strings.CutPrefix(strings.TrimSpace(line), "closed ")
		root, err := strconv.Unquote(quoted)
		if !ok || err != nil || !strings.HasPrefix(root, "/") || len(m.Closed) == ClosedMax {
			return Mode{}, fmt.Errorf(`"%s" may be followed only by up to %d lines of the form closed "/path"`, NotRequired, ClosedMax)
		}
		m.Closed = append(m.Closed, root)
	}
	return m, nil
}

// RequiresLogins reports whether data, as the data of [Root], requires logins everywhere.
//
// Unstable: not for applications; it may change in any release.
func RequiresLogins(data []byte) bool {
	required, _ := parseRequired(string(data))
	return required
}

// parseRequired parses the data of [Root] as feature levels below 16 do.
func parseRequired(data string) (bool, error) {
	switch strings.TrimSpace(data) {
	case Required:
		return true, nil
	case NotRequired, "":
		return false, nil
	}
	return false, fmt.Errorf(`it must be "%s" or "%s"`, Required, NotRequired)
}
