//go:build unix

package docs_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/ports"
)

// bareServe matches a server that is started without flags.
var bareServe = regexp.MustCompile(`coxswain serve (2>|&)`)

// pageTimeout is far more than any page takes, also on a busy machine.
const pageTimeout = 3 * time.Minute

// TestCommands runs the sh and console blocks of each page, from top to bottom in one shell and an empty directory. Every command
// of an sh block must succeed; those of a console block must print what the page shows. A page that starts no server has one.
func TestCommands(t *testing.T) {
	for _, p := range manual(t) {
		steps := stepsOf(p)
		if len(steps) == 0 {
			continue
		}
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			runSteps(t, steps)
		})
	}
}

// TestInteractiveSessions types the commands of each cox block into one shell, on a new server.
func TestInteractiveSessions(t *testing.T) {
	for _, p := range manual(t) {
		for _, b := range p.blocks {
			if b.kind != "cox" {
				continue
			}
			var typed, shown string
			for line := range strings.Lines(b.text) {
				if command, ok := strings.CutPrefix(line, "cox> "); ok {
					typed += command
				} else {
					shown += line
				}
			}
			t.Run(p.name, func(t *testing.T) {
				runSteps(t, []step{{command: "cox <<'END'\n" + typed + "END\n", shown: shown, console: true}})
			})
		}
	}
}

// step is one console command with the output that the page shows, or a whole sh block.
type step struct {
	command string
	shown   string
	console bool
}

func stepsOf(p page) []step {
	var steps []step
	for _, b := range p.blocks {
		switch b.kind {
		case "sh":
			steps = append(steps, step{command: b.text})
		case "go main.go", "go main_test.go":
			steps = append(steps, step{command: fmt.Sprintf("cat >%s <<'END'\n%sEND\n", strings.TrimPrefix(b.kind, "go "), b.text)})
		case "console":
			for line := range strings.Lines(b.text) {
				if command, ok := strings.CutPrefix(line, "$ "); ok {
					steps = append(steps, step{command: command, console: true})
				} else if more, ok := strings.CutPrefix(line, "> "); ok {
					steps[len(steps)-1].command += more
				} else {
					steps[len(steps)-1].shown += line
				}
			}
		}
	}
	return steps
}

// scriptHead ends what runs in the background with the shell. A page sleeps until a server is ready; on a busy machine that takes
// longer than it says.
const scriptHead = `trap 'set +e; kill $(jobs -p) 2>/dev/null; wait' EXIT
sleep() {
	command sleep $1
	until reply=$(cox exists / 2>&1) || [[ $reply = *"requires a login"* || $reply = *"has moved to"* ]]; do command sleep 0.1; done
}
`

// implicitServer starts a server for a page that assumes one. Its control socket opens last.
const implicitServer = `coxswain serve &
sleep 0
until coxswain members list >/dev/null 2>&1; do command sleep 0.1; done
`

// zooKeeperPrograms is where Debian's package has zkCli.sh.
const zooKeeperPrograms = "/usr/share/zookeeper/bin"

const marker = "\n@@ next step\n"

func runSteps(t *testing.T, steps []step) {
	if _, err := exec.LookPath(filepath.Join(zooKeeperPrograms, "zkCli.sh")); err != nil {
		t.Log("the commands with zkCli.sh are left out:", err)
		steps = slices.DeleteFunc(steps, func(s step) bool { return strings.Contains(s.command, "zkCli.sh") })
	}
	for _, tool := range []string{"bash", "curl", "openssl", "dig"} {
		if _, err := exec.LookPath(tool); err != nil && (tool == "bash" || strings.Contains(fmt.Sprint(steps), tool+" ")) {
			t.Skip(err)
		}
	}
	addresses := newAddresses(t)
	script := scriptHead + goEnvironment(t)
	checkout, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(fmt.Sprint(steps), "coxswain serve") {
		script += implicitServer
	}
	for _, s := range steps {
		// runScript gives a server addresses of its own, which turns off the default HTTP port.
		command := bareServe.ReplaceAllString(s.command, "coxswain serve --http-addr 127.0.0.1:7184 $1")
		command = strings.ReplaceAll(addresses.own(command), "/path/to/coxswain", fmt.Sprintf("%q", checkout))
		if s.console { // may fail: what it prints is judged
			command = "set +e\n" + command
		} else {
			command = "set -e\n" + command
		}
		script += fmt.Sprintf("printf %%s '%s'\n%s", marker, command)
	}
	printed := runScript(t, script+"printf %s '"+marker+"'\n", addresses)
	outputs := strings.Split(addresses.shown(printed), marker)[1:]
	for i, output := range outputs[:min(len(outputs), len(steps))] {
		if s := steps[i]; s.console && !matches(s.shown, output) {
			t.Errorf("$ %s\nthe page shows:\n%s\nit prints:\n%s", s.command, s.shown, output)
		}
	}
	if len(outputs) != len(steps)+1 {
		t.Errorf("the shell ended at:\n%s\nit printed:\n%s", steps[max(0, len(outputs)-1)].command, outputs[len(outputs)-1])
	}
}

// goEnvironment lets the go command find its settings and caches, although a page has its own HOME.
func goEnvironment(t *testing.T) (exports string) {
	for _, name := range []string{"GOENV", "GOCACHE", "GOPATH"} {
		value, err := exec.Command("go", "env", name).Output()
		if err != nil {
			t.Fatal(err)
		}
		exports += fmt.Sprintf("export %s=%q\n", name, bytes.TrimSpace(value))
	}
	return exports
}

// runScript returns what the script prints. It ends all that the script has started.
func runScript(t *testing.T, script string, addresses *addresses) string {
	t.Helper()
	dir := t.TempDir()
	output, err := os.Create(filepath.Join(t.TempDir(), "output")) // a file: jobs in the background may keep it open
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	ctx, cancel := context.WithTimeout(t.Context(), pageTimeout)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "-c", script)
	shell.Dir, shell.Stdout, shell.Stderr = dir, output, output
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	endGroup := func() error { return syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) }
	shell.Cancel = endGroup
	shell.Env = append(os.Environ(),
		"PATH="+programs+":"+os.Getenv("PATH")+":"+zooKeeperPrograms, "HOME="+dir,
		"COXSWAIN_CLIENT_ADDR="+addresses.own("127.0.0.1:7181"), "COXSWAIN_RAFT_ADDR="+addresses.own("127.0.0.1:7182"),
		"COXSWAIN_ADMIN_ADDR="+addresses.own("127.0.0.1:7183"), "COXSWAIN_SERVERS="+addresses.own("127.0.0.1:7181"))
	failure := shell.Run()
	_ = endGroup() // an error if nothing is left of it, as it should be
	printed, err := os.ReadFile(output.Name())
	if err != nil {
		t.Fatal(err)
	}
	if failure != nil {
		t.Errorf("%v", failure)
	}
	return logLine.ReplaceAllString(string(printed), "")
}

// logLine is what servers in the background write between the output of commands.
var logLine = regexp.MustCompile(`\{"level":.*\n`)

// addresses replaces those that a page shows by free ones, so that pages run side by side.
type addresses struct {
	t     *testing.T
	owned map[string]string // free address by shown address
}

// loopback is an address, also as dig takes it.
var loopback = regexp.MustCompile(`127\.0\.0\.1(:| -p )\d+`)

func newAddresses(t *testing.T) *addresses { return &addresses{t: t, owned: map[string]string{}} }

func (a *addresses) own(text string) string {
	return loopback.ReplaceAllStringFunc(text, func(found string) string {
		shown := strings.Replace(found, " -p ", ":", 1)
		if a.owned[shown] == "" {
			free, err := ports.Free(1)
			if err != nil {
				a.t.Fatal(err)
			}
			a.owned[shown] = free[0]
		}
		if shown != found {
			return strings.Replace(a.owned[shown], ":", " -p ", 1)
		}
		return a.owned[shown]
	})
}

func (a *addresses) shown(text string) string {
	for shown, own := range a.owned {
		text = strings.ReplaceAll(text, own, shown)
	}
	return text
}
