package paste

import (
	"strings"
	"testing"
)

func TestFilter(t *testing.T) {
	for input, want := range map[string]string{
		"a\t\x1b[A\x1b":                       "a\t\x1b[A\x1b",
		beginMarker + "\t" + endMarker + "\t": Encode("\t") + "\t",
		beginMarker + "a\r\nb\n\r":            "a\rb\n\r",
		beginMarker + "\x03\t":                "\x03\t",
	} {
		if got := new(filter).append(nil, []byte(input)); string(got) != want {
			t.Errorf("%q: got %q, want %q", input, got, want)
		}
	}
}

// A pasted line contains no keys and decodes to itself, however reads split it.
func FuzzFilter(f *testing.F) {
	f.Add("a\tb␉\x1b[20\x7f\x00ü\x1b")
	f.Fuzz(func(t *testing.T, text string) {
		if strings.ContainsAny(text, "\r\n\x03\ufe00") || strings.Contains(text, endMarker) {
			return
		}
		input := []byte(beginMarker + text + endMarker)
		for split := 2; split < len(input); split++ {
			var f filter
			line := string(f.append(f.append(nil, input[:split]), input[split:]))
			if Decode(line) != text || Encode(line) != line || f.pasting {
				t.Fatalf("split at %d: %q became %q", split, text, line)
			}
		}
	})
}
