//go:build site

package browser

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/test/support/promise"
)

// nameKind is a set of names that the site must define.
type nameKind struct {
	title   string
	pages   string // a pattern for the start of the pages that may define them
	example string // one of them, to notice if reading the source goes wrong
	names   []string
}

// definedNames reads the names from the programs' help and from the source, never from the manual.
func definedNames(t *testing.T) []nameKind {
	serverFlags, serverVariables := serverHelp(t)
	flags := slices.Concat(serverFlags, coxFlags(t))
	var bareFlags, settings, metrics []string
	for _, flag := range flags {
		bareFlags = append(bareFlags, lastWord.FindString(flag))
		if setting, ok := strings.CutPrefix(flag, "coxswain serve "); ok {
			settings = append(settings, setting)
		}
	}
	for _, m := range slices.Concat(metric.Descriptions(), metric.QueueDescriptions()) {
		metrics = append(metrics, m.Name)
	}
	variables := slices.Concat(serverVariables,
		inSource(t, `["'.](COX(?:SWAIN)?_[A-Z_]*[A-Z])\b`, "cmd/cox", "cmd/coxswain", "client", "internal/clientside"),
		inSource(t, `os\.(?:Getenv|LookupEnv)\("(\w+)"`, "cmd/cox", "cmd/coxswain", "client"),
		prefixed("COXSWAIN_", inSource(t, `variable\("([A-Z_]+)"`, "client/typescript/src/settings.ts")))
	methods := inSource(t, `(?m)^    (?:async )?def ([a-z]\w*)`, "client/python/coxswain/aio.py")
	blocking := slices.DeleteFunc(slices.Clone(methods), func(name string) bool { return name == "own_partitions" }) // asyncio only
	python := slices.Concat(prefixed("coxswain.Client.", blocking), prefixed("coxswain.aio.Client.", methods),
		prefixed("coxswain.", inSource(t, `(?m)^    "([A-Z]\w+)",`, "client/python/coxswain/__init__.py")),
		prefixed("coxswain.op.", inSource(t, `(?m)^def ([a-z]\w*)`, "client/python/coxswain/op.py")))
	typescript := slices.Concat(inSource(t, `(?m)^export class (\w+)`, "client/typescript/src/errors.ts"),
		inSource(t, `[{,] ([A-Z]\w+)`, "client/typescript/src/index.ts"),
		prefixed("Client.", inSource(t, `(?m)^  (?:async |get )?([a-z]\w*)[(<].*\): .* \{$`, "client/typescript/src/client.ts")),
		prefixed("op.", inSource(t, `(?m)^export function (\w+)`, "client/typescript/src/op.ts")))
	return []nameKind{
		{"flags with their commands", "reference/cox", "cox queue move --to", flags},
		{"flags", "settings|reference/cox", "--keep-going", bareFlags},
		{"settings", "settings", "--history-age", settings},
		{"variables", "settings|connecting|reference/(variables|coxswain)", "COXSWAIN_FENCE", variables},
		{"metrics", "metrics", "coxswain_build_info", metrics},
		{"error codes", "reference/errors", "NoLease", inSource(t, `\{Code\w\w\w+, \w+, "(\w+)"`, "wire/code.go")},
		{"HTTP error codes", "http", "HoldLost", inSource(t, `Code: +"(\w+)"`, "internal/ports/gateway")},
		{"error names of cox", "shell-json", "Unreachable", inSource(t, `(?:Failure\{Name:|f\.Name[\w., ]* =|heldName =) "(\w+)"`, "cmd/cox")},
		{"problem codes", "monitoring", "no-quorum", inSource(t, `Code = "([a-z-]+)"`, "health")},
		{"Go names", "reference/go", "client.Config.Servers", goNames(t)},
		{"Python names", "reference/python", "coxswain.Client.consume", python},
		{"TypeScript names", "reference/typescript", "Client.consume", typescript},
	}
}

// submatches returns the first group of each match.
func submatches(pattern, text string) (all []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	return all
}

func prefixed(prefix string, names []string) (all []string) {
	for _, name := range names {
		all = append(all, prefix+name)
	}
	return all
}

var shippedSource = regexp.MustCompile(`\.(go|py|ts)$`)

// sourceFiles returns the source files at and below paths, without the tests.
func sourceFiles(t *testing.T, paths ...string) []string {
	out, err := exec.Command("git", append([]string{"-C", checkout, "ls-files", "--", ":!*_test.go", ":!*/test/*", ":!*/tests/*"}, paths...)...).Output()
	if err != nil {
		t.Fatal("git ls-files:", err)
	}
	return slices.DeleteFunc(strings.Fields(string(out)), func(file string) bool { return !shippedSource.MatchString(file) })
}

// inSource returns the submatches in the sourceFiles.
func inSource(t *testing.T, pattern string, paths ...string) (all []string) {
	for _, file := range sourceFiles(t, paths...) {
		all = append(all, submatches(pattern, readSource(t, file))...)
	}
	if len(all) == 0 {
		t.Errorf("nothing in %v matches %s", paths, pattern)
	}
	return all
}

// serverHelp returns the flags, with their commands, and the variables in the help of a coxswain
// command and its subcommands.
func serverHelp(t *testing.T, command ...string) (flags, variables []string) {
	out, err := exec.Command(binary, append(slices.Clone(command), "--help")...).Output()
	if err != nil {
		t.Fatal(command, err)
	}
	help := string(out)
	own := slices.DeleteFunc(submatches(`(?m)^   (--[a-z-]+)(?: [^ ]+)?(?:, -.*)?$`, help), func(flag string) bool { return flag == "--help" })
	flags = prefixed(strings.Join(append([]string{"coxswain"}, command...), " ")+" ", own)
	variables = submatches(`\[\$(\w+)\]`, help)
	for _, section := range submatches(`(?s)COMMANDS:\n(.*?)(?:\n\n|$)`, help) {
		for _, name := range submatches(`(?m)^   ([a-z-]+)\b`, section) {
			if name != "help" {
				moreFlags, moreVariables := serverHelp(t, append(slices.Clone(command), name)...)
				flags, variables = append(flags, moreFlags...), append(variables, moreVariables...)
			}
		}
	}
	return flags, variables
}

// coxFlags returns the flags of cox, with their commands. TestHelp in cmd/cox keeps the file that
// it reads equal to the help.
func coxFlags(t *testing.T) (flags []string) {
	for i, help := range strings.Split(readSource(t, "cmd/cox/testdata/help.txt"), "\n== cox help ") {
		command := "cox "
		if i > 0 {
			name, _, _ := strings.Cut(help, "\n")
			command += name + " "
		}
		flags = append(flags, prefixed(command, submatches(`(?m)^  (?:-\w,|   ) (--[\w-]+)`, help))...)
	}
	return flags
}

// goNames returns the promised names, methods and fields of the packages for applications.
func goNames(t *testing.T) (names []string) {
	api, err := promise.Load(checkout)
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range promise.Packages {
		add := func(parts ...string) {
			if api.Promised[dir+"."+strings.Join(parts, ".")] != nil {
				names = append(names, path.Base(dir)+"."+strings.Join(parts, "."))
			}
		}
		for _, name := range sourceFiles(t, ":(glob)"+dir+"/*.go") {
			file, err := parser.ParseFile(token.NewFileSet(), name, readSource(t, name), 0)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(file, func(n ast.Node) bool { return addGoNames(n, add) })
		}
	}
	return names
}

// addGoNames calls add for each name that n declares. It reports whether n may contain further
// top-level declarations.
func addGoNames(n ast.Node, add func(parts ...string)) bool {
	switch n := n.(type) {
	case *ast.File, *ast.GenDecl:
		return true
	case *ast.ValueSpec:
		for _, name := range n.Names {
			add(name.Name)
		}
	case *ast.TypeSpec:
		add(n.Name.Name)
		if s, ok := n.Type.(*ast.StructType); ok {
			for _, field := range s.Fields.List {
				for _, name := range field.Names {
					add(n.Name.Name, name.Name)
				}
			}
		}
	case *ast.FuncDecl:
		if n.Recv == nil {
			add(n.Name.Name)
			break
		}
		for part := range ast.Preorder(n.Recv.List[0].Type) {
			if receiver, ok := part.(*ast.Ident); ok {
				add(receiver.Name, n.Name.Name)
				break
			}
		}
	}
	return false
}
