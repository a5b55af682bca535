package docs_test

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"strings"
	"testing"
)

// packagedManual returns the files that the packages ship as documentation, by path.
func packagedManual(t *testing.T) map[string]string {
	t.Helper()
	if err := prepare(); err != nil {
		t.Fatal(err)
	}
	dir, files := t.TempDir(), map[string]string{}
	if out, err := exec.Command("deploy/manual", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if files[name] = ""; err == nil && !d.IsDir() {
			files[name] = readFile(t, path.Join(dir, name))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestPackagedManualHasNoDeadLink(t *testing.T) {
	files := packagedManual(t)
	for _, p := range manual(t) {
		if files[p.name] == "" {
			t.Errorf("packages lack %s", p.name)
		}
	}
	for name, text := range files {
		if path.Ext(name) != ".md" {
			continue
		}
		for _, m := range link.FindAllStringSubmatch(parse(t, name, text).prose, -1) {
			target, _, _ := strings.Cut(m[1], "#")
			if _, ok := files[path.Join(path.Dir(name), target)]; !ok && !strings.HasPrefix(target, "https://") {
				t.Errorf("%s links to %s, which packages lack", name, target)
			}
		}
	}
}

func TestPackagedManualHasNoSourceOrWorkflow(t *testing.T) {
	source := regexp.MustCompile(`\.(go|mod|py|m?js|ts|java|sh|mk)$|Makefile|/workflows/`)
	files := packagedManual(t)
	for name, text := range files {
		if source.MatchString(name) || strings.HasPrefix(text, "#!") {
			t.Errorf("packages ship %s as documentation", name)
		}
	}
	if want := "(`docs/manual_test.go` in the source)"; !strings.Contains(files["docs/contributing.md"], want) {
		t.Errorf("the packaged docs/contributing.md does not replace its link with %s", want)
	}
}

// TestManPagesMatchHelp checks that each command has a section with all the flags in its help.
func TestManPagesMatchHelp(t *testing.T) {
	if err := prepare(); err != nil {
		t.Fatal(err)
	}
	output := func(program string, args ...string) string {
		out, err := exec.Command(program, args...).Output()
		if err != nil {
			t.Fatalf("%s %v: %v", program, args, err)
		}
		return string(out)
	}
	// In help, this matches a flag at the start of its description.
	flag := regexp.MustCompile(`(?m)^ {2,6}(?:-\w+, )?(--[a-z-]+)`)
	for program, commands := range map[string]string{
		"cox":      output(programs+"/cox", "help", "all"),
		"coxswain": output(programs+"/coxswain", "help"),
	} {
		page := strings.ReplaceAll(output("go", "run", "-tags", "reference", "./cmd/"+program, "man", "2027-01-01"), `\-`, "-")
		var pending []string
		for _, m := range listed.FindAllStringSubmatch(commands, -1) {
			pending = append(pending, m[1])
		}
		if len(pending) < 10 {
			t.Fatalf("%s lists only these commands: %q", program, pending)
		}
		for i := 0; i < len(pending); i++ {
			name := pending[i]
			_, section, found := strings.Cut(page, "\n.SS "+program+" "+name+"\n")
			if !found {
				t.Errorf("%s.1 has no section for %s", program, name)
			}
			section, _, _ = strings.Cut(section, "\n.SS ")
			help := output(programs+"/"+program, append([]string{"help"}, strings.Fields(name)...)...)
			for _, m := range flag.FindAllStringSubmatch(help, -1) {
				if m[1] != "--help" && !strings.Contains(section, m[1]) {
					t.Errorf("%s.1 lacks %s of %s", program, m[1], name)
				}
			}
			subcommands := subcommandList.FindString(help)
			for _, m := range listed.FindAllStringSubmatch(subcommands, -1) {
				pending = append(pending, name+" "+m[1])
			}
		}
	}
}
