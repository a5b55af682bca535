package parse

import (
	"strings"
	"testing"
)

func TestOpenQuote(t *testing.T) {
	for _, tt := range []struct {
		before rune
		line   string
		want   rune
	}{
		{0, `set /a it's`, 0},
		{0, ` # a 'comment`, 0},
		{0, `set /a "a"b`, 0},
		{0, `set /a "a\"`, '"'},
		{0, `set /a 'C:\dir`, '\''},
		{'\'', `it's`, '\''},
		{'\'', `# end' -v 1`, 0},
		{'\'', `'; set /b "`, '"'},
	} {
		if got := OpenQuote(tt.before, tt.line); got != tt.want {
			t.Errorf("OpenQuote(%q, %q) = %q, want %q", tt.before, tt.line, got, tt.want)
		}
	}
}

// OpenQuote must agree with Split.
func FuzzOpenQuote(f *testing.F) {
	f.Add(`'a\\' "b\"";'c`)
	f.Add(`a "b`)
	f.Fuzz(func(t *testing.T, args string) {
		line := "set " + args
		_, err := Split(line)
		open := OpenQuote(0, line) != 0
		if err == nil && open || err != nil && strings.HasPrefix(err.Error(), "the closing") && !open {
			t.Errorf("%q: open is %v, but Split returns %v", line, open, err)
		}
	})
}
