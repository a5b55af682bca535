package usertext

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Decode returns the text of a file, with line endings converted to \n. The file may be UTF-8
// or UTF-16, with or without a byte order mark, and may use LF, CRLF or CR. For other encodings
// Decode returns an error with the position of the first invalid byte, rather than guess which
// character it stands for.
func Decode(b []byte) (string, error) {
	if bytes.HasPrefix(b, []byte("\xff\xfe\x00\x00")) || bytes.HasPrefix(b, []byte("\x00\x00\xfe\xff")) {
		return "", errors.New("the text is UTF-32: save the file as UTF-8")
	}
	text, err := strings.TrimPrefix(string(b), "\ufeff"), error(nil)
	if order := utf16Order(b); order != nil {
		text, err = decodeUTF16(b, order)
	}
	if err != nil {
		return "", err
	}
	if at := firstInvalid(text); at >= 0 {
		line, column := position(text[:at])
		return "", fmt.Errorf("line %d, byte %d: 0x%02X is not UTF-8 text: save the file as UTF-8", line, column, text[at])
	}
	return strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n"), nil
}

// utf16Order returns the byte order if b is UTF-16, and otherwise nil. Without a byte order mark it
// relies on the first character, which is ASCII in configuration files, scripts and JSON.
func utf16Order(b []byte) binary.ByteOrder {
	switch {
	case len(b) < 2:
		return nil
	case b[0] == 0xff && b[1] == 0xfe, b[0] != 0 && b[0] < utf8.RuneSelf && b[1] == 0:
		return binary.LittleEndian
	case b[0] == 0xfe && b[1] == 0xff, b[0] == 0 && b[1] != 0 && b[1] < utf8.RuneSelf:
		return binary.BigEndian
	}
	return nil
}

func decodeUTF16(b []byte, order binary.ByteOrder) (string, error) {
	units := make([]uint16, len(b)/2)
	for i := range units {
		units[i] = order.Uint16(b[2*i:])
	}
	characters := utf16.Decode(units)
	// Detect unpaired surrogates by encoding the text again. utf16.Decode replaces them with
	// U+FFFD, so the result then differs from the input.
	if len(b)%2 != 0 || !slices.Equal(utf16.Encode(characters), units) {
		return "", errors.New("the text contains invalid UTF-16: save the file as UTF-8")
	}
	return strings.TrimPrefix(string(characters), "\ufeff"), nil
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
