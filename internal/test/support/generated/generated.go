package generated

import (
	"flag"
	"os"
	"path/filepath"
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
	text := fill(t, name, region, want, func(key string) string {
		return "<!-- generated: " + key + " -->\n\n" + want[key] + "\n<!-- end -->"
	})
	File(t, name, text, update)
}

// fill returns a page with each match of region replaced. The matches must have the keys of want.
func fill(t *testing.T, name string, region *regexp.Regexp, want map[string]string, replacement func(key string) string) string {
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
		return replacement(key)
	})
	for key := range want {
		if !filled[key] {
			t.Errorf("%s lacks the region %q", name, key)
		}
	}
	return text
}

var (
	siteDir     = flag.String("site", "", "write the pages that only the site has in full to `directory`")
	placeholder = regexp.MustCompile(`<!-- site: (.+) -->`)
)

// SitePage checks that a page has one comment "<!-- site: KEY -->" for each of the parts. With the
// flag -site, it writes a copy of the page with the parts in place of those comments.
func SitePage(t *testing.T, name string, parts map[string]string) {
	t.Helper()
	text := fill(t, name, placeholder, parts, func(key string) string { return parts[key] })
	if *siteDir != "" {
		File(t, filepath.Join(*siteDir, filepath.Base(name)), text, true)
	}
}
