package layout

import (
	"encoding/json"
	"strings"
	"unicode"
)

const (
	// NoteBytesMax limits the health note of a service instance.
	NoteBytesMax = 1 << 10

	// InstanceBytesMax limits the size of an instance record without its note. It leaves 8 KiB of a
	// node's 1 MiB for the note, which JSON escaping can make six times as long. Otherwise, marking
	// a large instance as critical could fail.
	InstanceBytesMax = 1<<20 - 8<<10
)

// Instance is the record stored in the node of a service instance.
type Instance struct {
	Address  string            `json:"address"`
	Tags     []string          `json:"tags,omitempty"`
	Metadata map[string]string `json:"metadata,omitempty"`
	Health   string            `json:"health,omitempty"` // empty means passing
	Note     string            `json:"note,omitempty"`
	Check    json.RawMessage   `json:"check,omitempty"` // health check run by the HTTP gateway
}

// SingleLine reports whether text is free of line breaks and other control characters.
func SingleLine(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp) })
}
