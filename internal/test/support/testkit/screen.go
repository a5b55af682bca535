package testkit

import "unicode"

// HarmfulRune reports whether r could drive a terminal or deceive who reads it. It lists the characters by their numbers, and so does not
// repeat the code that it tests, which asks whether a character is printable.
func HarmfulRune(r rune) bool {
	switch {
	case r < 0x20, r >= 0x7f && r < 0xa0: // C0, DEL, C1
		return true
	case r >= 0x202a && r <= 0x202e, r >= 0x2066 && r <= 0x2069, r == 0x200e, r == 0x200f, r == 0x61c: // bidirectional
		return true
	case r == 0x2028, r == 0x2029, r == 0xfeff: // line separators, byte order mark
		return true
	}
	return unicode.Is(unicode.C, r)
}
