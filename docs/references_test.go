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
	testOrFile      = regexp.MustCompile(`\bTest[A-Z]\w+|[\w/]+\.go\b`)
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

// testsAndFiles returns the names of all tests and the paths of all Go files.
func testsAndFiles(t *testing.T) map[string]bool {
	t.Helper()
	exists := map[string]bool{}
	for path, source := range goSources(t) {
		exists[path] = true
		for _, m := range testDeclaration.FindAllStringSubmatch(source, -1) {
			exists[m[1]] = true
		}
	}
	return exists
}

func TestCitedTestsAndFilesExist(t *testing.T) {
	exists := testsAndFiles(t)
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

// The manual refers to these package comments. They name files relative to the package or the module.
func TestPackageCommentsCiteWhatExists(t *testing.T) {
	exists := testsAndFiles(t)
	for _, dir := range []string{
		"internal/consensus", "internal/ports/native", "internal/base/metric",
		"internal/test/contract", "internal/test/engines", "internal/test/simulation",
	} {
		comment := readFile(t, dir+"/doc.go")
		for _, name := range testOrFile.FindAllString(comment, -1) {
			if !exists[name] && !exists[dir+"/"+name] {
				t.Errorf("%s/doc.go cites %s, which does not exist", dir, name)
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
