package gateway

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestManualListsEveryRoute(t *testing.T) {
	page, err := os.ReadFile("../../../docs/http.md")
	if err != nil {
		t.Fatal(err)
	}
	// The manual writes the wildcard {path...} as PATH.
	wildcards := regexp.MustCompile(`\{.*?\}`)
	for _, r := range routes() {
		path := wildcards.ReplaceAllStringFunc(r.path, func(w string) string {
			return strings.ToUpper(strings.Trim(w, "{.$}"))
		})
		if entry := "`" + r.method + " " + path + "`"; !strings.Contains(string(page), entry) {
			t.Errorf("docs/http.md does not list %s", entry)
		}
	}
}
