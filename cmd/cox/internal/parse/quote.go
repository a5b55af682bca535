package parse

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Escape makes any text safe to show on a terminal. It replaces unprintable characters with the
// escapes that [Split] accepts inside quotes. These are control characters, which could command the
// terminal; bidirectional overrides and invisible characters, which could mislead a reader; and
// invalid UTF-8. Backslashes are not escaped.
func Escape(s string) string {
	if !strings.ContainsFunc(s, unprintable) {
		return s
	}
	var b strings.Builder
	for i := 0; i < len(s); {
		r, width := utf8.DecodeRuneInString(s[i:])
		switch {
		case r == utf8.RuneError && width == 1:
			fmt.Fprintf(&b, `\x%02x`, s[i])
		case !unprintable(r):
			b.WriteRune(r)
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\t':
			b.WriteString(`\t`)
		case r == '\r':
			b.WriteString(`\r`)
		case r < utf8.RuneSelf:
			fmt.Fprintf(&b, `\x%02x`, r)
		case r <= 0xffff:
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			fmt.Fprintf(&b, `\U%08x`, r)
		}
		i += width
	}
	return b.String()
}

// Printable reports whether [Escape] returns s unchanged.
func Printable(s string) bool { return !strings.ContainsFunc(s, unprintable) }

// unprintable reports whether r must be escaped. That includes U+FFFD, because invalid bytes decode
// to it.
func unprintable(r rune) bool { return r == utf8.RuneError || !unicode.IsPrint(r) }

// Quote writes s so that [Split] reads it back as one word. It adds quotes only where they are needed.
func Quote(s string) string {
	first, _ := utf8.DecodeRuneInString(s)
	plain := s != "" && !strings.ContainsRune(`"'-#`+typographicQuotes, first) && !strings.HasSuffix(s, ";") && utf8.ValidString(s) &&
		!strings.ContainsFunc(s, func(r rune) bool { return unprintable(r) || unicode.IsSpace(r) })
	if plain {
		return s
	}
	s = strings.ReplaceAll(s, `\`, `\\`)
	s = strings.ReplaceAll(s, `"`, `\"`)
	return `"` + Escape(s) + `"`
}

// clip truncates s, so that an error message that quotes it fits on a line.
func clip(s string) string {
	if runes := []rune(s); len(runes) > repeatedMax {
		return string(runes[:repeatedMax]) + "…"
	}
	return s
}
