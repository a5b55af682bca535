//go:build interop && unix

package docs_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/clients"
)

func pageNamed(t *testing.T, name string) page {
	pages := manual(t)
	return pages[slices.IndexFunc(pages, func(p page) bool { return p.name == name })]
}

// TestInteropREADME runs the README's blocks in order, against the one server that it starts.
func TestInteropREADME(t *testing.T) {
	readme := pageNamed(t, "README.md")
	// The variable only redirects the clients' default address to this test's port.
	steps := []step{{command: interpreters(t) + "export COXSWAIN_HTTP_SERVERS=127.0.0.1:7184\n"}}
	for _, b := range readme.blocks {
		switch b.kind {
		case "go":
			steps = append(steps, step{command: fmt.Sprintf("%q\ncox ls / | grep report-\n", buildSnippet(t, b.text))})
		case "python", "js":
			steps = append(steps,
				step{command: "cox set /report stale\n" + b.kind + " <<'END'\n" + b.text + "END\n"},
				step{command: "cox get /report\n", shown: "done", console: true})
		default:
			steps = append(steps, stepsOf(page{blocks: []block{b}})...)
		}
	}
	runSteps(t, append(steps, step{command: "curl -fsS http://127.0.0.1:7183/console/\nkill %1\n"}))
}

const snippetProgram = `package main

import (
	"context"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

func main() {
	if err := run(context.Background()); err != nil {
		panic(err)
	}
}

func run(ctx context.Context) error {
%s}
`

func buildSnippet(t *testing.T, body string) string {
	program := filepath.Join(t.TempDir(), "snippet")
	if err := os.WriteFile(program+".go", fmt.Appendf(nil, snippetProgram, body), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("go", "build", "-o", program, program+".go").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program
}

// TestInteropServerPackages installs the server packages offline, and runs the manual's tests with
// nothing on PATH.
func TestInteropServerPackages(t *testing.T) {
	example := func(name, marker string) string {
		blocks := pageNamed(t, name).blocks
		return blocks[slices.IndexFunc(blocks, func(b block) bool { return strings.Contains(b.text, marker) })].text
	}
	python, js := example("docs/python.md", "testing.server"), example("docs/typescript.md", "startServer")
	root, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	script := exec.Command("bash", "-exc", `unset COXSWAIN_BINARY
cp "$programs"/{coxswain,cox} "$root/LICENSE" .
touch THIRD_PARTY_LICENSES
mkdir project
"$root/deploy/servers.py" $system . project
cd project

client=$("$python" -c 'import site; print(site.getsitepackages()[0])')
"$python" -m venv --without-pip venv
"$python" -m pip --python venv/bin/python install --no-index ./*.whl
PATH=/nonexistent PYTHONPATH=$client venv/bin/python -c "$1"
venv/bin/cox version
"$python" -m pip install --no-index --target target ./*.whl
PATH=/nonexistent PYTHONPATH=target "$python" -c "$1"

npm install --offline --no-audit --prefix . ./*.tgz "$root"/bin/_clients/*.tgz
node=$(node -p process.execPath)
PATH=/nonexistent "$node" --input-type=module -e "$2"
node_modules/.bin/cox version
`, "bash", python, js)
	script.Dir = t.TempDir()
	script.Env = append(os.Environ(), "root="+root, "programs="+programs, "python="+clients.Python(t), "system="+runtime.GOOS+"-"+runtime.GOARCH)
	if out, err := script.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
