package docs_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
)

const snippetHead = `package page

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/otelcoxswain"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

var _, _, _, _, _ = errors.Is, fmt.Println, strconv.Itoa, time.Second, recipes.ErrHeld
var _, _, _, _, _ = client.Dial, servertest.Start, access.Creator, os.Getenv, otelcoxswain.Observe
var _, _ = testing.Short, synctest.Test
`

// importConfig locates the compiled imports of snippetHead, which go build would do for every page.
var importConfig = sync.OnceValues(func() ([]byte, error) {
	args := []string{"list", "-export", "-f", "packagefile {{.ImportPath}}={{.Export}}"}
	for _, path := range regexp.MustCompile(`"(.+)"`).FindAllStringSubmatch(snippetHead, -1) {
		args = append(args, path[1])
	}
	return exec.Command("go", args...).Output()
})

// TestGoCompiles: the Go code of each page is code of this version. Blocks that begin with func or type stand as they are, others are
// the body of a function with a ctx. A whole program is one of the examples, which have tests of their own.
func TestGoCompiles(t *testing.T) {
	for _, p := range manual(t) {
		source := ""
		for i, b := range p.blocks {
			switch {
			case b.kind != "go":
			case strings.HasPrefix(b.text, "// Command "):
				name := strings.Fields(b.text)[2]
				if program, err := os.ReadFile("examples/" + name + "/main.go"); err != nil || string(program) != b.text {
					t.Errorf("%s: the program is not examples/%s/main.go: %v", p.name, name, err)
				}
			case strings.HasPrefix(b.text, "func ") || strings.HasPrefix(b.text, "type "):
				source += b.text
			default:
				source += fmt.Sprintf("func block%d(ctx context.Context) error {\n%s\nreturn nil\n}\n", i, b.text)
			}
		}
		if source == "" {
			continue
		}
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			compile(t, snippetHead+source)
		})
	}
}

func compile(t *testing.T, source string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "page.go")
	if err := os.WriteFile(file, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	config, err := importConfig()
	if err != nil {
		t.Fatal(err)
	}
	compiler := exec.Command("go", "tool", "compile", "-e", "-p", "page", "-importcfg", "/dev/stdin", "-o", file+".a", file)
	compiler.Stdin = bytes.NewReader(config)
	out, err := compiler.CombinedOutput()
	for line := range strings.Lines(string(out)) {
		// A snippet need not use all that it shows.
		if err != nil && !strings.Contains(line, "declared and not used") {
			t.Error(strings.TrimSpace(line))
		}
	}
}
