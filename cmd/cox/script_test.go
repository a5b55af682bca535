package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// saved returns a text as different editors save it.
func saved(text string) map[string]string {
	wide := func(text string, little bool) string {
		var b strings.Builder
		for _, unit := range utf16.Encode([]rune(text)) {
			low, high := byte(unit), byte(unit>>8)
			if little {
				low, high = high, low
			}
			b.Write([]byte{high, low})
		}
		return b.String()
	}
	return map[string]string{
		"UTF-8":                              text,
		"with a byte order mark":             "\ufeff" + text,
		"with line ends of Windows":          strings.ReplaceAll(text, "\n", "\r\n"),
		"with line ends of the old Mac OS":   strings.ReplaceAll(text, "\n", "\r"),
		"without an end of the last line":    strings.TrimSuffix(text, "\n"),
		"UTF-16, little endian":              wide("\ufeff"+text, true),
		"UTF-16, big endian":                 wide("\ufeff"+text, false),
		"UTF-16 with line ends of Windows":   wide("\ufeff"+strings.ReplaceAll(text, "\n", "\r\n"), true),
		"with an empty line and with spaces": strings.ReplaceAll(text, "\n", " \t\n \n"),
	}
}

func TestUTF16WithoutMarkIsRejected(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	for _, args := range [][]string{nil, {"multi"}, {"import", "-"}} {
		if status, _, stderr := cox(cluster, "l\x00s\x00\n\x00", args...); status == command.ExitDone || !strings.Contains(stderr, "save the file as UTF-8") {
			t.Errorf("cox %v: exit status %d, %s", args, status, stderr)
		}
	}
}

// Scripts, operations and JSON values mean the same in every form in which editors save them. The data of a node are stored as they are.
func TestSavedByAnyEditor(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	for form, script := range saved("create /a \"Größe 1\"\nget /a\ndelete /a\n") {
		if status, stdout, stderr := cox(cluster, script); status != command.ExitDone || stdout != "Created /a\nGröße 1\n" {
			t.Errorf("a script, %s: exit status %d, %q, %s", form, status, stdout, stderr)
		}
	}
	for form, operations := range saved("create /a \"Größe 1\"\nget /a\ndelete /a\n") {
		if status, stdout, stderr := cox(cluster, operations, "multi"); status != command.ExitDone || !strings.HasSuffix(stdout, "= Größe 1\nDeleted /a\n") {
			t.Errorf("a multi, %s: exit status %d, %q, %s", form, status, stdout, stderr)
		}
	}
	file := filepath.Join(t.TempDir(), "value.json")
	for form, value := range saved("{\n\"size\": \"Größe\"}\n") {
		if err := os.WriteFile(file, []byte(value), 0o600); err != nil {
			t.Fatal(err)
		}
		if status, _, stderr := cox(cluster, "", "config", "set", "limits", "--data-file", file); status != command.ExitDone {
			t.Errorf("a value, %s: exit status %d, %s", form, status, stderr)
		}
		if _, stdout, stderr := cox(cluster, "", "config", "get", "limits"); strings.Join(strings.Fields(stdout), "") != `{"size":"Größe"}` {
			t.Errorf("a value, %s, is %q, %s", form, stdout, stderr)
		}
		if status, _, stderr := cox(cluster, "", "create", "--if-absent", "/raw", "--data-file", file); status != command.ExitDone {
			t.Fatal(stderr)
		}
		if status, _, stderr := cox(cluster, "", "set", "/raw", "--data-file", file); status != command.ExitDone {
			t.Fatal(stderr)
		}
		if _, stdout, _ := cox(cluster, "", "get", "/raw"); stdout != value {
			t.Errorf("the data of a node, %s, are %q, want %q", form, stdout, value)
		}
	}
}

// Text that cannot be read as it was meant is rejected with the cause and the position.
func TestSavedWrongly(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	for _, tt := range []struct {
		input string
		args  []string
		want  string
	}{
		{"create /a x\nset /a Gr\xf6\xdfe\n", nil, `cox: line 2: byte 10, 0xF6, is not valid UTF-8: save the file as UTF-8, or write the byte as "\xf6"`},
		{"create /b\nset /b Gr\xf6\xdfe\n", []string{"multi"}, "cox: multi, line 2: byte 10, 0xF6, is not valid UTF-8"},
		{"set /a “two words”\n", nil, "cox: line 1: “ is a typographic quote: type \" or '"},
		{"set /a \"two words”\n", nil, "cox: line 1: the closing \" is missing: ” is a typographic quote"},
		{"get –s /a\n", nil, `cox: line 1: "–s" begins with a typographic dash: write -s`},
		{"get —stat /a\n", nil, `cox: line 1: "—stat" begins with a typographic dash: write --stat`},
		{"get \u200b/a\n", nil, `cox: line 1: an invisible character U+200B is in \u200b/a: remove it`},
		{"create /a\u200b\n", nil, `cox: line 1: an invisible character U+200B is in /a\u200b: remove it`},
		{"{\n  \"rate\": 100,\n  \"burst\": 20,\n}\n", []string{"config", "set", "limits", "-"}, "line 4, column 1: trailing comma before }"},
		{"{“rate”: 1}", []string{"config", "set", "limits", "-"}, "line 1, column 2: “ is a typographic quote"},
		{"{\"ä\": 'x'}", []string{"config", "set", "limits", "-"}, "line 1, column 7: strings need double quotes"},
		{"{\"a\": [1\n\n", []string{"config", "set", "limits", "-"}, "line 1, column 9: unexpected end of input"},
		{"{\"a\": \"Gr\xf6\xdfe\"}", []string{"config", "set", "limits", "-"}, "line 1, byte 10: 0xF6 is not UTF-8"},
		{"", []string{"config", "set", "limits", "-"}, "the value is empty"},
	} {
		status, _, stderr := cox(cluster, tt.input, tt.args...)
		if want := command.ExitUsage; status != want && (tt.args != nil || status != command.ExitFailed) || !strings.Contains(stderr, tt.want) {
			t.Errorf("%q %q: exit status %d, %s; want %s", tt.args, tt.input, status, stderr, tt.want)
		}
	}
}
