package docs_test

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/base/metric"
)

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	code    = regexp.MustCompile("`[^`\n]+`")
	comment = regexp.MustCompile(`(?m)\s#.*$`)
	noSlug  = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// TestLinks: each link within the repository leads to a file, and its anchor to a heading.
func TestLinks(t *testing.T) {
	for _, p := range manual(t) {
		for _, m := range link.FindAllStringSubmatch(p.prose, -1) {
			target, anchor, _ := strings.Cut(m[1], "#")
			if strings.HasPrefix(target, "https://") {
				continue
			}
			file := p.name
			if target != "" {
				file = path.Join(path.Dir(p.name), target)
			}
			text, err := os.ReadFile(file)
			if info, _ := os.Stat(file); err != nil && (info == nil || !info.IsDir()) {
				t.Errorf("%s links to %s: %v", p.name, m[1], err)
			}
			if anchor != "" && !hasHeading(string(text), anchor) {
				t.Errorf("%s links to %s: there is no such heading", p.name, m[1])
			}
		}
	}
}

func hasHeading(text, anchor string) bool {
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		slug := strings.ReplaceAll(noSlug.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")
		if slug == anchor {
			return true
		}
	}
	return false
}

// With TestIndexLinksEveryPage, this makes every page reachable from the README.
func TestReadmeLinksIndex(t *testing.T) {
	if !strings.Contains(readFile(t, "README.md"), "](docs/README.md)") {
		t.Error("README.md has no link to docs/README.md")
	}
}

func TestIndexLinksEveryPage(t *testing.T) {
	pages := manual(t)
	index := readFile(t, "docs/README.md")
	for _, p := range pages {
		if name, ok := strings.CutPrefix(p.name, "docs/"); ok && name != "README.md" && !strings.Contains(index, "]("+name+")") {
			t.Errorf("docs/README.md has no link to %s", name)
		}
	}
}

// TestDependenciesAreExplained: each module that go.mod requires directly has a comment with its purpose.
func TestDependenciesAreExplained(t *testing.T) {
	if err := prepare(); err != nil {
		t.Fatal(err)
	}
	mod, err := os.ReadFile("go.mod")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(mod)) {
		module, _, required := strings.Cut(strings.TrimSpace(line), " v")
		if required && !strings.Contains(line, "// ") {
			t.Errorf("go.mod does not say what %s is for", module)
		}
	}
}

// TestInstalledConfigurationIsComplete: its second part is what coxswain config prints.
func TestInstalledConfigurationIsComplete(t *testing.T) {
	if err := prepare(); err != nil {
		t.Fatal(err)
	}
	sample, err := exec.Command(programs+"/coxswain", "config").Output()
	if err != nil {
		t.Fatal(err)
	}
	installed, err := os.ReadFile("deploy/coxswain.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasSuffix(string(installed), "\n\n"+string(sample)) {
		t.Error("a setting has changed: replace the end of deploy/coxswain.yaml, from \"# All settings\" on, by the output of coxswain config")
	}
}

// names are what the programs, make and the admin port understand, and where a page may name them.
var names = regexp.MustCompile(`--[a-z][a-z-]+|COXSWAIN_[A-Z_]+|\bcoxswain_[a-z_]+|\bmake [a-z-]+( NAME=[a-z-]+)?|\bcox [a-z][A-Za-z-]+|\bcoxswain [a-z]+`)

// TestNamesExist: flags, variables, metrics, commands and make targets that a page shows are in the help of the programs, in the
// Makefile or on the admin port.
func TestNamesExist(t *testing.T) {
	pages := manual(t) // also builds the programs
	known := helpTexts(t)
	for _, p := range pages {
		shown := strings.Join(code.FindAllString(p.prose, -1), "\n")
		for _, b := range p.blocks {
			if strings.HasPrefix(b.kind, "sh") || b.kind == "console" {
				shown += "\n" + comment.ReplaceAllString(b.text, "")
			}
		}
		for _, name := range names.FindAllString(shown, -1) {
			if !strings.Contains(known, name) {
				t.Errorf("%s names %q, which no program, Makefile or metric has", p.name, name)
			}
		}
	}
}

// In help, these match a list of subcommands, and a line of that or of the list of commands.
var (
	subcommandList = regexp.MustCompile(`\n(COMMANDS|Subcommands .*):\n(.+\n)+`)
	listed         = regexp.MustCompile(`(?m)^ {2,3}([a-z][A-Za-z-]+)  +[a-z]`)
)

func helpTexts(t *testing.T) string {
	t.Helper()
	var all strings.Builder
	all.WriteString("coxswain_export\n")                                                    // the first field in a file of cox export
	all.WriteString("--rm --detach --wait --from-file --server-side --retry --max-time\n")  // of docker, kubectl and curl
	all.WriteString("--for --now\n")                                                        // of kubectl wait and systemctl
	all.WriteString("--replicas --reuse-values --show-only --ignore-not-found --channel\n") // of kubectl, helm and micromamba
	all.WriteString("--unix-socket\n")                                                      // of curl
	all.WriteString("--global\n")                                                           // of git
	all.WriteString("--etcd-servers\n")                                                     // of kube-apiserver
	all.WriteString("--test --save-optional\n")                                             // of node and npm
	help := func(program string, args ...string) string {
		out, err := exec.Command(programs+"/"+program, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s %v: %v: %s", program, args, err, out)
		}
		fmt.Fprintf(&all, "%s %s\n%s", program, strings.Join(args, " "), out)
		return string(out)
	}
	help("coxswain", "help")
	for _, command := range []string{"serve", "health", "check", "completion", "config", "reload", "members", "backup", "restore", "import", "zookeeper", "tls", "version"} {
		help("coxswain", "help", command)
	}
	help("coxswain", "members", "recover", "--help")
	for _, command := range []string{"config", "follow", "retire", "hand-back"} {
		help("coxswain", "zookeeper", command, "--help")
	}
	help("bench", "--help")
	help("cox", "help")
	for line := range strings.Lines(help("cox", "help", "all")) {
		if verb, ok := strings.CutPrefix(line, "  "); ok && !strings.HasPrefix(verb, " ") {
			verb = strings.Fields(verb)[0]
			all.WriteString("cox " + verb + "\n")
			for _, m := range listed.FindAllStringSubmatch(subcommandList.FindString(help("cox", "help", verb)), -1) {
				help("cox", "help", verb, m[1])
			}
		}
	}
	settings := readFile(t, "client/typescript/src/settings.ts")
	for _, variable := range regexp.MustCompile(`(?:variable\("|env\.COXSWAIN_)([A-Z_]+)`).FindAllStringSubmatch(settings, -1) {
		all.WriteString("COXSWAIN_" + variable[1] + "\n")
	}
	all.WriteString(readFile(t, "client/python/coxswain/pytest_plugin.py")) // its fixtures and variable
	all.WriteString(readFile(t, "client/limits.go"))                        // the Go client's variables
	all.WriteString(readFile(t, "bench/peers/main.go"))                     // its flags; it is in another module
	for _, flag := range regexp.MustCompile(`Flag\{Name: "([a-z-]+)"`).FindAllStringSubmatch(readFile(t, "bench/peers/grid.go"), -1) {
		all.WriteString("--" + flag[1] + "\n")
	}
	for line := range strings.Lines(readFile(t, "Makefile") + readFile(t, "suites.mk")) {
		if target, _, ok := strings.Cut(line, ":"); ok {
			all.WriteString("make " + target + "\n")
		}
		if suite, ok := strings.CutPrefix(line, "suite."); ok {
			fmt.Fprintf(&all, "make %s\nmake suite NAME=%[1]s\n", strings.Fields(suite)[0])
		}
	}
	for _, m := range slices.Concat(metric.Descriptions(), metric.QueueDescriptions()) {
		all.WriteString(m.Name + "\n")
		if m.Type == "histogram" {
			all.WriteString(m.Name + "_bucket\n")
		}
	}
	return all.String()
}
