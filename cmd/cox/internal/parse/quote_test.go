package parse

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

func TestEscape(t *testing.T) {
	tests := []struct{ in, want string }{
		{"plain, é, 日本, 😀", "plain, é, 日本, 😀"},
		{"\x1b[31mred\x1b[0m", `\x1b[31mred\x1b[0m`},
		{"a\nb\tc\rd\x00", `a\nb\tc\rd\x00`},
		{"\x7f", `\x7f`},
		{"\u0085\u009b", `\u0085\u009b`},               // C1: some terminals take them for escape sequences
		{"\u202egpj.exe\u202c", `\u202egpj.exe\u202c`}, // reads backwards
		{"\u2066\u2069\u200f\u061c", `\u2066\u2069\u200f\u061c`},
		{"a\u200bb\ufeff\u2028", `a\u200bb\ufeff\u2028`}, // invisible, and line separators
		{"\xff\xc3", `\xff\xc3`},
		{"\ufffd", `\ufffd`},
		{"\U000e0041", `\U000e0041`}, // a tag: an invisible letter
		{`C:\new`, `C:\new`},
	}
	for _, tt := range tests {
		if got := Escape(tt.in); got != tt.want {
			t.Errorf("Escape(%q) = %s, want %s", tt.in, got, tt.want)
		}
	}
}

func FuzzEscape(f *testing.F) {
	for _, s := range []string{"a", "\x1b]0;title\x07", "\u009b31m", "\u202e", "\xff", "\n", "\U000e0041"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		got := Escape(s)
		if !utf8.ValidString(got) || strings.ContainsFunc(got, testkit.HarmfulRune) {
			t.Errorf("Escape(%q) = %q", s, got)
		}
		if got != s && !strings.Contains(got, `\`) {
			t.Errorf("Escape(%q) = %q without an escape", s, got)
		}
	})
}

// TestWordsRoundTrip: every list of arguments, written as words with any white space between, is read as those arguments, and
// as no option, comment or end of an operation that they are not.
func TestWordsRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		args := rapid.SliceOfN(rapid.OneOf(rapid.String(), rapid.StringMatching(`[-#;'"\\a ]{0,6}`),
			rapid.Map(rapid.SliceOfN(rapid.Byte(), 0, 5), func(b []byte) string { return string(b) })), 0, 6).Draw(t, "args")
		space := rapid.StringMatching(`[ \t]{1,3}`)
		var line strings.Builder
		for _, a := range args {
			line.WriteString(space.Draw(t, "space") + Quote(a))
		}
		words, err := Split(line.String())
		if err != nil || !slices.Equal(Texts(words), slices.Concat([]string{}, args)) {
			t.Errorf("%q is written as %s, which reads as %q, %v", args, line.String(), Texts(words), err)
		}
	})
}
