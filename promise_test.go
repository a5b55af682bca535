package coxswain_test

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/promise"
)

var loadOnce = sync.OnceValues(func() (*promise.API, error) { return promise.Load(".") })

func loadPromise(t *testing.T) *promise.API {
	t.Helper()
	api, err := loadOnce()
	if err != nil {
		t.Fatal(err)
	}
	return api
}

// An application can spell every promised signature without importing wire, because each wire type
// that it can reach has an alias. No promised signature contains an unstable type.
func TestPromisedSignaturesNeedOnlyPromisedNames(t *testing.T) {
	api := loadPromise(t)
	unstable, aliased := api.Unstable(), map[string]bool{}
	for name, d := range api.Promised {
		if dir, _, _ := strings.Cut(name, "."); d.Alias && slices.Contains(promise.Packages, dir) {
			for _, target := range d.Uses {
				aliased[target] = true
			}
		}
	}
	for name, d := range api.Promised {
		for _, used := range d.Uses {
			switch {
			case slices.Contains(unstable, used):
				t.Errorf("%s is promised, but uses the unstable %s", name, used)
			case !strings.HasPrefix(used, "wire."):
			case !aliased[used]:
				t.Errorf("%s exposes %s; move it to internal/clientside/plumbing, or mark it as unstable", name, used)
			case !d.Alias && !strings.HasPrefix(name, "wire."):
				t.Errorf("%s exposes %s; use that type's alias", name, used)
			}
		}
	}
}

func TestManualShowsOnlyPromisedNames(t *testing.T) {
	var unstable []string
	for _, name := range loadPromise(t).Unstable() {
		unstable = append(unstable, regexp.QuoteMeta(path.Base(name)))
	}
	shown := regexp.MustCompile(`\b(` + strings.Join(unstable, "|") + `)\b`)
	for _, pattern := range []string{"README.md", "docs/*.md", "examples/*/main.go", "*/example*_test.go", "*/*/example*_test.go"} {
		files, _ := filepath.Glob(pattern) // the patterns are valid
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if name := shown.Find(text); name != nil {
				t.Errorf("%s shows %s, which is marked as unstable", file, name)
			}
		}
	}
}

func TestArchitectureListsThePromisedPackages(t *testing.T) {
	page, err := os.ReadFile("docs/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	var listed []string
	_, table, _ := strings.Cut(string(page), "## Packages for applications")
	table, _, _ = strings.Cut(table, "\n## ")
	for _, row := range regexp.MustCompile("(?m)^\\| (`.*?`) \\|").FindAllStringSubmatch(table, -1) {
		listed = append(listed, strings.Split(strings.ReplaceAll(row[1], "`", ""), ", ")...)
	}
	slices.Sort(listed)
	if want := slices.Sorted(slices.Values(promise.Packages)); !slices.Equal(listed, want) {
		t.Errorf("the page lists %v, want %v", listed, want)
	}
}
