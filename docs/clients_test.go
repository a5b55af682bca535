//go:build interop && unix

package docs_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/clients"
)

const serveHTTP = `coxswain serve --http-addr 127.0.0.1:7184 --zookeeper-addr 127.0.0.1:2181 &
sleep 0
export COXSWAIN_HTTP_SERVERS=127.0.0.1:7184
`

// interpreters defines the shell functions python and js, which run their standard input with the
// client packages.
func interpreters(t *testing.T) string {
	return fmt.Sprintf("python() { %q -; }\njs() { (cd %q && node --input-type=module); }\n", clients.Python(t), clients.NodeProject(t))
}

var exampleName = regexp.MustCompile(`(?m)^(?:#|//) (examples/\S+):`)

// TestInteropPrograms runs the Python and JavaScript blocks of the manual and the packages' READMEs.
// Each must print what its comments state. One that commits to /report must leave "done" there, and
// its lock free. A block that names an example must equal it, and is run by TestInteropExamples.
func TestInteropPrograms(t *testing.T) {
	pages := manual(t)
	for _, name := range []string{"client/python/README.md", "client/typescript/README.md"} {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, parse(t, name, string(text)))
	}
	ran := map[string]bool{}
	for _, p := range pages {
		for _, b := range p.blocks {
			if b.kind != "python" && b.kind != "js" || ran[b.text] {
				continue
			}
			if name := exampleName.FindStringSubmatch(b.text); name != nil {
				if program, err := os.ReadFile(name[1]); err != nil || string(program) != b.text || strings.Count(b.text, "\n") > 15 {
					t.Errorf("%s: the program differs from %s, or has more than 15 lines: %v", p.name, name[1], err)
				}
				continue
			}
			ran[b.text] = true
			t.Run(p.name, func(t *testing.T) {
				t.Parallel()
				interpreter := b.kind
				if strings.Contains(b.text, "kazoo") {
					interpreter = "/usr/bin/python3 -"
				}
				steps := []step{{command: interpreters(t) + serveHTTP}, {command: interpreter + " >printed <<'END'\n" + b.text + "END\n"}}
				steps = append(steps, step{command: "cat printed\n", shown: statedOutput(b.text), console: true})
				if strings.Contains(b.text, `"/report"`) {
					steps = append(steps, step{command: "cox get /report; cox lock --try report -- true\n", shown: "done", console: true})
				}
				runSteps(t, steps)
			})
		}
	}
	if len(ran) == 0 {
		t.Error("the manual contains no programs")
	}
}

// TestInteropExamples runs the examples of both clients as a member of a namespace.
func TestInteropExamples(t *testing.T) {
	manual(t)
	root, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	// The first port is reserved for this test but closed.
	setup := teamSetup + "export COXSWAIN_HTTP_SERVERS=127.0.0.1:7284,127.0.0.1:7184 COX_NAMESPACE=pay COX_TOKEN_FILE=$PWD/token\n"
	for file, start := range map[string]string{
		"python/%s.py": fmt.Sprintf("%q", clients.Python(t)),
		"node/%s.mjs":  fmt.Sprintf("env -C %q node --input-type=module", clients.NodeProject(t)),
	} {
		example := fmt.Sprintf("example() { exec %s < %q; }\n", start, root+"/examples/"+fmt.Sprintf(file, "NAME"))
		t.Run(strings.Split(file, "/")[0], func(t *testing.T) {
			t.Parallel()
			steps := []step{
				{command: setup + strings.Replace(example, "NAME", `"$1"`, 1) + `example leader > terms &
await 1 get /ticks
cox -n pay deleteall /elections/scheduler
until test $(wc -l < terms) = 2; do command sleep 0.1; done
example worker &
cox -n pay queue put jobs a
await A get /results/a
cox -n pay queue put jobs a
await 2 get /finished
`},
			}
			if strings.HasPrefix(file, "python") {
				steps = append(steps, step{command: `example saga > /dev/null &
for card in valid stolen; do cox -n pay queue put orders '{"order":"'$card'","card":"'$card'","step":"reserve"}'; done
await shipped get /orders/valid
await cancelled get /orders/stolen
test $(cox -n pay get /reserved) = 1
`})
			}
			runSteps(t, steps)
		})
	}
}

func TestInteropPythonInstallsFromGit(t *testing.T) {
	manual(t)
	root, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	// A repository of the working tree's files also works in an export without history.
	runSteps(t, []step{{command: serveHTTP + fmt.Sprintf(`git init -q repository && mkdir repository/client && cp -R %q repository/client
git -C repository add . && git -C repository -c user.name=test -c user.email=test@localhost commit -qm test
export HOME=%q
%q -m pip install --quiet --no-deps --target packages "git+file://$PWD/repository#subdirectory=client/python"
PYTHONPATH=packages %[3]q -c 'import coxswain; assert "/packages/coxswain/" in coxswain.__file__; assert coxswain.Client().incr("/a") == 1'
`, root+"/client/python", os.Getenv("HOME"), clients.Python(t))}})
}
