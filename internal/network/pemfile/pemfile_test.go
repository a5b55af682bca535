package pemfile

import (
	"strings"
	"testing"
)

const block = "-----BEGIN A-----\nYWJj\n-----END A-----\n"

func TestDecodeAcceptsSavedForms(t *testing.T) {
	const two = block + block
	for name, text := range map[string]string{
		"BOMs":             "\ufeff" + block + "\ufeff" + block,
		"CRLF":             strings.ReplaceAll(two, "\n", "\r\n"),
		"CR":               strings.ReplaceAll(two, "\n", "\r"),
		"UTF-16":           "\xff\xfe" + strings.Join(strings.Split(two, ""), "\x00") + "\x00",
		"indented":         strings.ReplaceAll("\n"+two, "\n", " \n\t "),
		"no final newline": strings.Repeat(strings.TrimSpace(block), 2),
		"Latin-1 comment":  "Autorit\xe9\n" + two,
		"commented out":    two + strings.ReplaceAll("\n"+block, "\n", "\n# "),
	} {
		if blocks, err := decode([]byte(text)); err != nil || len(blocks) != 2 || string(blocks[0].Bytes) != "abc" {
			t.Errorf("%s: got %v, %v", name, blocks, err)
		}
	}
}

func TestDecodeReportsDamage(t *testing.T) {
	for text, want := range map[string]string{
		block + block[:22]:                          "block 2 is damaged",
		strings.Replace(block, "Y", "!", 1) + block: "block 1 is damaged",
		block[1:] + block:                           "no BEGIN line",
		"\x30\x82\x01\x00":                          "DER",
		block + "\xff\xfe-\x00-\x00":                "UTF-8",
	} {
		if _, err := decode([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

// FuzzDecode checks that no suffix hides the block before it.
func FuzzDecode(f *testing.F) {
	f.Add(block)
	f.Add("\ufeff" + begin)
	f.Fuzz(func(t *testing.T, suffix string) {
		blocks, err := decode([]byte(block + suffix))
		if err == nil && (len(blocks) == 0 || string(blocks[0].Bytes) != "abc") {
			t.Errorf("got %v", blocks)
		}
	})
}
