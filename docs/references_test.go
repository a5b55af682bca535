package docs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	testDeclaration = regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	citedTest       = regexp.MustCompile("`(Test\\w+)[`/]")
	citedFile       = regexp.MustCompile("`(\\w+/[\\w/]+\\.go)`")
	testName        = regexp.MustCompile(`\bTest[A-Z]\w+`)
	fileName        = regexp.MustCompile(`[\w/]+\.go\b`)
	goComment       = regexp.MustCompile(`// .*`)
	ruleNumber      = regexp.MustCompile(`\b[CMPRSTWZ]-\d{1,2}\b`)
)

// readFile returns the contents of a file, named relative to the module root.
func readFile(t *testing.T, name string) string {
	t.Helper()
	if err := prepare(); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// goSources returns the contents of the repository's Go files by path.
func goSources(t *testing.T) map[string]string {
	t.Helper()
	if err := prepare(); err != nil {
		t.Fatal(err)
	}
	sources := map[string]string{}
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != "." && strings.HasPrefix(d.Name(), "."):
			return filepath.SkipDir
		case !d.IsDir() && strings.HasSuffix(path, ".go"):
			sources[filepath.ToSlash(path)] = readFile(t, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return sources
}

func TestCitedTestsAndFilesExist(t *testing.T) {
	exists := map[string]bool{}
	for path, source := range goSources(t) {
		exists[path] = true
		for _, m := range testDeclaration.FindAllStringSubmatch(source, -1) {
			exists[m[1]] = true
		}
	}
	for _, p := range manual(t) {
		for _, cited := range []*regexp.Regexp{citedTest, citedFile} {
			for _, m := range cited.FindAllStringSubmatch(p.prose, -1) {
				if !exists[m[1]] {
					t.Errorf("%s cites %s, which does not exist", p.name, m[1])
				}
			}
		}
	}
}

// These package comments map guarantees, assumptions and runbooks to the tests that check them.
func TestTestsCitedByPackagesExist(t *testing.T) {
	exists := map[string]bool{}
	for _, source := range goSources(t) {
		for _, m := range testDeclaration.FindAllStringSubmatch(source, -1) {
			exists[m[1]] = true
		}
	}
	for _, dir := range []string{"server/consensus", "internal/test/contract", "internal/test/engines", "internal/test/simulation"} {
		comment := readFile(t, dir+"/doc.go")
		for _, name := range testName.FindAllString(comment, -1) {
			if !exists[name] {
				t.Errorf("%s/doc.go cites %s, which does not exist", dir, name)
			}
		}
		for _, name := range fileName.FindAllString(comment, -1) {
			if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
				t.Errorf("%s/doc.go cites %s: %v", dir, name, err)
			}
		}
	}
}

func TestCitedRulesAreDefined(t *testing.T) {
	defined := map[string]bool{}
	for _, rule := range ruleNumber.FindAllString(readFile(t, "docs/semantics.md"), -1) {
		defined[rule] = true
	}
	for path, source := range goSources(t) {
		comments := strings.Join(goComment.FindAllString(source, -1), "\n")
		for _, rule := range ruleNumber.FindAllString(comments, -1) {
			if !defined[rule] {
				t.Errorf("%s cites rule %s, which docs/semantics.md does not define", path, rule)
			}
		}
	}
}
