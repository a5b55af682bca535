package replay

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestConstants reads the source, because most of these constants are unexported.
func TestConstants(t *testing.T) {
	list, err := os.ReadFile("testdata/constants.txt")
	if err != nil {
		t.Fatal(err)
	}
	packages := map[string]map[string]string{}
	for line := range strings.Lines(string(list)) {
		qualified, want, _ := strings.Cut(strings.TrimSpace(line), " = ")
		dir, name, _ := strings.Cut(qualified, ".")
		if packages[dir] == nil {
			packages[dir] = constantsIn(t, filepath.Join("../../../../..", dir))
		}
		switch got, found := packages[dir][name]; {
		case !found:
			t.Errorf("%s is gone; if you have renamed it, update testdata/constants.txt", qualified)
		case got != want:
			t.Errorf("%s is %s, and was released as %s: %s", qualified, got, want, advice)
		}
	}
}

// constantsIn returns the expression of each constant in a package.
func constantsIn(t *testing.T, dir string) map[string]string {
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	constants := map[string]string{}
	for _, path := range files {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.ValueSpec); ok {
				for i, value := range spec.Values {
					constants[spec.Names[i].Name] = types.ExprString(value)
				}
			}
		}
	}
	return constants
}
