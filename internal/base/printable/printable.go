package printable

import (
	"slices"
	"strconv"
	"unicode/utf8"
)

// Rune is [strconv.IsPrint] for Unicode 15.0.
func Rune(r rune) bool {
	if r < utf8.RuneSelf {
		return ' ' <= r && r <= '~'
	}
	i, found := slices.BinarySearch(ranges[:], r)
	return found || i%2 == 1
}

// Quote is [strconv.Quote] for Unicode 15.0.
func Quote(s string) string {
	quoted := []byte{'"'}
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		if size > 1 && Rune(r) {
			quoted = append(quoted, s[:size]...)
		} else {
			ascii := strconv.QuoteToASCII(s[:size])
			quoted = append(quoted, ascii[1:len(ascii)-1]...)
		}
		s = s[size:]
	}
	return string(append(quoted, '"'))
}
