package usertext_test

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

func asUTF16(s string, order binary.AppendByteOrder) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(s)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

func TestDecode(t *testing.T) {
	const text = "id: 2\n# ä 碍 👨 \ufffd\ndata-dir: /d\n"
	for name, file := range map[string]string{
		"UTF-8":                        text,
		"UTF-8 with a mark":            "\ufeff" + text,
		"UTF-16, little-endian":        asUTF16("\ufeff"+text, binary.LittleEndian),
		"UTF-16, big-endian":           asUTF16("\ufeff"+text, binary.BigEndian),
		"line ends of Windows":         strings.ReplaceAll(text, "\n", "\r\n"),
		"line ends of an old Mac":      strings.ReplaceAll(text, "\n", "\r"),
		"line ends of two systems":     strings.Replace(text, "\n", "\r\n", 1),
		"PowerShell's redirected text": asUTF16("\ufeff"+strings.ReplaceAll(text, "\n", "\r\n"), binary.LittleEndian),
	} {
		if got, err := usertext.Decode([]byte(file)); got != text || err != nil {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	for _, empty := range []string{"", "\ufeff", "\xff\xfe"} {
		if got, err := usertext.Decode([]byte(empty)); got != "" || err != nil {
			t.Errorf("%q: %q, %v", empty, got, err)
		}
	}
}

func TestDecodeRefuses(t *testing.T) {
	for _, c := range []struct{ name, file, want string }{
		{"Windows-1252", "id: 1\r\ndata-dir: /\xfcber\r\n", "line 2, byte 12: 0xFC is not UTF-8 text"},
		{"GBK", "# \xb0\xad\n", "line 1, byte 3: 0xB0"},
		{"zeros after a loss of power", "a\nb\x00\x00\x00", "line 2, byte 2: 0x00"},
		{"zeros only", "\x00\x00\x00\x00", "line 1, byte 1: 0x00"},
		{"half a pair in UTF-16", "\xff\xfe\x3d\xd8a\x00", "UTF-16"},
		{"UTF-16 with an odd byte", "\xff\xfea\x00\n", "UTF-16"},
		{"UTF-16 without a mark", asUTF16("id: 1", binary.LittleEndian), "line 1, byte 2: 0x00"},
		{"big-endian without a mark", asUTF16("id: 1", binary.BigEndian), "line 1, byte 1: 0x00"},
		{"Windows-1252 after a mark", "\ufeff\xfcber", "line 1, byte 1: 0xFC"},
		{"UTF-32", "\xff\xfe\x00\x00a\x00\x00\x00", "UTF-32"},
	} {
		if got, err := usertext.Decode([]byte(c.file)); err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "save the file as UTF-8") {
			t.Errorf("%s: %q, %v; want %q", c.name, got, err, c.want)
		}
	}
}

// What is decoded is text with one sort of line end, and is decoded to itself.
func FuzzDecode(f *testing.F) {
	for _, s := range []string{"", "a: b\r\n", "\ufeffa", "\xff\xfea\x00", "\x00a", "\xfcber", "a\x00b", "\r\n\r", "\xff\xfe\x00\xd8", "\ufeff\ufeff"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		text, err := usertext.Decode(file)
		if err != nil {
			return
		}
		if !utf8.ValidString(text) || strings.ContainsAny(text, "\r\x00") {
			t.Errorf("%q is decoded as %q", file, text)
		}
		if again, err := usertext.Decode([]byte(text)); !strings.HasPrefix(text, "\ufeff") && (again != text || err != nil) {
			t.Errorf("%q is %q, which is %q, %v", file, text, again, err)
		}
	})
}
