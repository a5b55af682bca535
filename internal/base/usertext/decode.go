package usertext

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns the text of a file, with line endings converted to \n. The file may be UTF-8, with
// or without a byte order mark, or UTF-16 with one, and may use LF, CRLF or CR. For other encodings
// Decode returns an error, rather than guess which characters they stand for.
func Decode(b []byte) (string, error) {
	if bytes.HasPrefix(b, []byte("\xff\xfe\x00\x00")) || bytes.HasPrefix(b, []byte("\x00\x00\xfe\xff")) {
		return "", errors.New("the text is UTF-32: save the file as UTF-8")
	}
	text, _, err := transform.String(unicode.BOMOverride(transform.Nop), string(b))
	if err != nil || hasUTF16Mark(b) && !encodesTo(text, b) {
		return "", errors.New("the text contains invalid UTF-16: save the file as UTF-8")
	}
	if at := firstInvalid(text); at >= 0 {
		line, column := position(text[:at])
		return "", fmt.Errorf("line %d, byte %d: 0x%02X is not UTF-8 text: save the file as UTF-8", line, column, text[at])
	}
	return strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n"), nil
}

// IsWide reports whether a file that begins with start cannot be read as UTF-8, because it has a
// UTF-16 byte order mark or begins with zeros. [Decode] converts such a file or explains its fault.
func IsWide(start []byte) bool {
	return hasUTF16Mark(start) || len(start) >= 2 && (start[0] == 0 || start[1] == 0)
}

func hasUTF16Mark(b []byte) bool {
	return bytes.HasPrefix(b, []byte("\xff\xfe")) || bytes.HasPrefix(b, []byte("\xfe\xff"))
}

// encodesTo reports whether file is text in UTF-16. The decoder replaces invalid input with U+FFFD,
// and only encoding the text again distinguishes that from a literal U+FFFD.
func encodesTo(text string, file []byte) bool {
	order := unicode.BigEndian
	if file[0] == 0xff {
		order = unicode.LittleEndian
	}
	encoded, err := unicode.UTF16(order, unicode.IgnoreBOM).NewEncoder().String(text)
	return err == nil && encoded == string(file[2:])
}

// firstInvalid returns the index of the first byte that is invalid UTF-8 or is NUL, or -1 if there
// is none. NUL counts as invalid because no editor writes it.
func firstInvalid(text string) int {
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRuneInString(text[i:])
		if r == 0 || r == utf8.RuneError && size == 1 {
			return i
		}
		i += size
	}
	return -1
}

// position returns the line and byte column at which the text before ends. Both count from 1.
func position(before string) (line, column int) {
	before = strings.ReplaceAll(strings.ReplaceAll(before, "\r\n", "\n"), "\r", "\n")
	return strings.Count(before, "\n") + 1, len(before) - strings.LastIndexByte(before, '\n')
}
