package export

import (
	"fmt"
	"strings"
)

// Mistakes is an error that lists the problems in a file.
type Mistakes struct {
	List  []string // messages with their positions; at most mistakesMax
	Count int
}

func (m *Mistakes) Error() string {
	if m.Count == 1 {
		return m.List[0]
	}
	return fmt.Sprintf("%s; %d more lines or keys have mistakes", m.List[0], m.Count-1)
}

// add records a mistake at offset at in s.
func (m *Mistakes) add(s *source, at int64, err error) {
	m.Count++
	if m.Count <= mistakesMax {
		m.List = append(m.List, s.position(at)+": "+abbreviate(err.Error()))
	}
}

// err returns m, or nil if there are no mistakes.
func (m *Mistakes) err() error {
	if m.Count == 0 {
		return nil
	}
	return m
}

// abbreviate drops the middle of a message that quotes a very long path or field.
func abbreviate(message string) string {
	const keep = 200
	if len(message) <= 2*keep {
		return message
	}
	return strings.ToValidUTF8(message[:keep]+"…"+message[len(message)-keep:], "")
}
