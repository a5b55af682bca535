package parse

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// OpenQuote returns the quote that is open at the end of line, given the one that was open at its
// start. Zero means none. Unlike [Split], it continues past mistakes, so that an invalid value is
// rejected as a whole and its remaining lines do not run as commands.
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

// endsWord reports whether rest may follow a closing quote. The ";" that ends an operation of a
// multi needs no space before it.
func endsWord(rest string) bool {
	r, _ := utf8.DecodeRuneInString(rest)
	return rest == "" || r == ';' || unicode.IsSpace(r)
}
