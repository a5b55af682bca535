//go:build engines

package engines

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// documented returns the first code block of a manual page that contains text.
func documented(t *testing.T, page, text string) string {
	t.Helper()
	source, err := os.ReadFile(filepath.Join(checkout(t), "docs", page))
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range regexp.MustCompile("(?s)```[^\n]*\n(.*?)```").FindAllStringSubmatch(string(source), -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	t.Fatalf("docs/%s has no code block with %q", page, text)
	return ""
}
