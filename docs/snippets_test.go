package docs_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var exampleFunction = regexp.MustCompile(`(?m)^func ([a-z]\w*)\(`)

// TestGoExamples calls the functions of each page in order, on a new server, and runs its tests. A
// whole program must equal one of the examples, which have their own tests. Any other block is
// compiled as the body of a function; TestInteropREADME runs it.
func TestGoExamples(t *testing.T) {
	pages := manual(t)
	source := readFile(t, "docs/testdata/snippets.go")
	stated := map[int]string{} // by page
	for i, p := range pages {
		var functions []string
		var called string
		for _, b := range p.blocks {
			switch {
			case b.kind != "go":
			case strings.HasPrefix(b.text, "// Command "):
				if file := "examples/" + strings.Fields(b.text)[2] + "/main.go"; readFile(t, file) != b.text {
					t.Errorf("%s: the program differs from %s", p.name, file)
				}
			case strings.HasPrefix(b.text, "func ") || strings.HasPrefix(b.text, "type "):
				source += b.text
				called += b.text
				for _, m := range exampleFunction.FindAllStringSubmatch(b.text, -1) {
					functions = append(functions, m[1])
				}
			default:
				source += "func _(ctx context.Context) error {\n" + b.text + "}\n"
			}
		}
		if functions != nil {
			source += fmt.Sprintf("func TestPage%d(t *testing.T) { callAll(t, %s) }\n", i, strings.Join(functions, ", "))
			stated[i] = statedOutput(called)
		}
	}
	file := filepath.Join(t.TempDir(), "snippets_test.go")
	if err := os.WriteFile(file, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("go", "test", "-vet=off", "-v", file).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for i, want := range stated {
		_, printed, _ := strings.Cut(string(out), fmt.Sprintf("=== RUN   TestPage%d\n", i))
		printed, _, _ = strings.Cut(printed, "--- PASS")
		if !matches(want, printed) {
			t.Errorf("%s: the Go examples state:\n%s\nthey print:\n%s", pages[i].name, want, printed)
		}
	}
}
