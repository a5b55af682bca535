package generated

import (
	"os"
	"regexp"
	"testing"
)

// File checks that the named file contains want. If update is set, it writes the file instead.
func File(t *testing.T, name, want string, update bool) {
	t.Helper()
	if update {
		if err := os.WriteFile(name, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(name); err != nil || string(got) != want {
		t.Errorf("%s is out of date (%v); run this package's tests with -run %s -update", name, err, t.Name())
	}
}

var region = regexp.MustCompile(`(?s)<!-- generated: ([^\n]+) -->\n.*?<!-- end -->`)

// Regions is like [File] for a Markdown page of which only parts are generated. The page must have
// exactly one region for each key of want:
//
//	<!-- generated: KEY -->
//	<!-- end -->
func Regions(t *testing.T, name string, want map[string]string, update bool) {
	t.Helper()
	page, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	filled := map[string]bool{}
	text := region.ReplaceAllStringFunc(string(page), func(old string) string {
		key := region.FindStringSubmatch(old)[1]
		if want[key] == "" || filled[key] {
			t.Errorf("%s has an unknown or repeated region %q", name, key)
		}
		filled[key] = true
		return "<!-- generated: " + key + " -->\n\n" + want[key] + "\n<!-- end -->"
	})
	for key := range want {
		if !filled[key] {
			t.Errorf("%s lacks the region %q", name, key)
		}
	}
	File(t, name, text, update)
}
