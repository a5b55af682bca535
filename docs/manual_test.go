// Package docs_test tests the manual: README.md and the pages in this directory.
//
// It runs each page's sh and console blocks in one shell, and its go blocks on a new server. In expected
// output, "…" matches any text. A Go, Python or JavaScript block states its output in comments that
// start with "prints:". Mark a block "sh not-run" to exclude it. Other packages run the runbooks'
// blocks, so search the repository for a page's name before changing them.
//
// The tests also check links, flags, metrics, HTTP routes, and the files and tests that pages cite.
package docs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
)

// page is one file of the manual.
type page struct {
	name   string // its path from the module's root, where the tests run
	text   string
	prose  string // the text without its blocks
	blocks []block
}

// block is what stands between two lines of ```.
type block struct {
	kind string // what follows the first ```, such as "sh" or "go"; "sh not-run" is shown and not tried
	text string
}

// programs is the directory of the binaries of this version.
var programs string

func TestMain(m *testing.M) {
	os.Exit(func() int {
		dir, err := os.MkdirTemp("", "coxswain-manual")
		if err != nil {
			panic(err)
		}
		defer os.RemoveAll(dir)
		programs = dir
		return m.Run()
	}())
}

// prepare makes the module's root the working directory and builds the programs. Each test calls it first. TestMain must not do it: the
// cache of go test counts only what is done while tests run, and would keep a result after the pages have changed.
var prepare = sync.OnceValue(func() error {
	if err := os.Chdir(".."); err != nil {
		return err
	}
	if err := lookAtSources(); err != nil {
		return err
	}
	return binaries.Build(programs, "cmd/coxswain", "cmd/cox", "bench")
})

// lookAtSources lists all directories, so that the cache of go test counts the files that a go build in a test reads, too.
func lookAtSources() error {
	return filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && (path == "bin" || d.Name() == "node_modules" || path != "." && strings.HasPrefix(d.Name(), ".")) {
			return filepath.SkipDir
		}
		return err
	})
}

func manual(t *testing.T) []page {
	t.Helper()
	if err := prepare(); err != nil {
		t.Fatal(err)
	}
	names, err := filepath.Glob("docs/*.md")
	if err != nil || len(names) == 0 {
		t.Fatal("there are no pages in docs", err)
	}
	references, _ := filepath.Glob("docs/reference/*.md") // the pattern is valid
	names = append(names, references...)
	var pages []page
	for _, name := range append(names, "README.md", "CHANGELOG.md", "bench/README.md", "examples/README.md") {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, parse(t, name, string(text)))
	}
	return pages
}

func parse(t *testing.T, name, text string) page {
	t.Helper()
	p := page{name: name, text: text}
	inBlock := false
	for line := range strings.Lines(text) {
		fence, isFence := strings.CutPrefix(line, "```")
		switch {
		case isFence && !inBlock:
			inBlock = true
			p.blocks = append(p.blocks, block{kind: strings.TrimSpace(fence)})
		case isFence:
			inBlock = false
		case inBlock:
			p.blocks[len(p.blocks)-1].text += line
		default:
			p.prose += line
		}
	}
	if inBlock {
		t.Fatalf("%s: the last block has no end", name)
	}
	return p
}
