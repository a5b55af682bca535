package usertext

import (
	"strings"
	"testing"
)

func TestPasswordDoubt(t *testing.T) {
	for content, want := range map[string]string{
		"root:two words\r\n":        "",
		"\ufeffroot:caf\u00e9\n \n": "",
		"\xff\xfea\x00\r\x00\n\x00": "",
		"root:secret \r\n":          "a space",
		"\nroot:secret\t":           "a space",
		"root:caf\xe9\n":            "not UTF-8",
	} {
		if got := PasswordDoubt([]byte(content)); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", content, got, want)
		}
	}
}
