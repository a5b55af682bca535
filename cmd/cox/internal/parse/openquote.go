package parse

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// OpenQuote returns the quote character that is still open at the end of line, given the one that
// was open at its start. Zero means none. Unlike [Split], it continues past syntax errors, so that
// an invalid multi-line value is rejected as a whole instead of its remaining lines running as
// commands.
func OpenQuote(open rune, line string) rune {
	continued := open != 0
	if !continued && strings.HasPrefix(strings.TrimSpace(line), "#") {
		return 0
	}
	escaped, inWord := false, false
	for i, r := range line {
		switch {
		case open == 0 && !inWord && (r == '"' || r == '\''):
			open = r
		case open == 0:
			inWord = !unicode.IsSpace(r)
		case escaped:
			escaped = false
		case r == '\\':
			escaped = true
		case r == open && (!continued || endsWord(line[i+1:])):
			open = 0
			inWord = true
		}
	}
	return open
}

// endsWord reports whether rest may follow a closing quote: it must be empty, or start with white
// space or the ";" that separates transaction operations.
func endsWord(rest string) bool {
	r, _ := utf8.DecodeRuneInString(rest)
	return rest == "" || r == ';' || unicode.IsSpace(r)
}
