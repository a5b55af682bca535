package contract

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/clients"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/child"
)

// A language is one of the clients in the contract, as the manual's table names it.
type language string

const (
	goClient   language = "Go"
	blocking   language = "Python"
	asyncio    language = "asyncio"
	typeScript language = "TypeScript"
	cox        language = "`cox`"
)

var languages = []language{goClient, blocking, asyncio, typeScript, cox}

// buildPrograms returns the command line of each language's program.
func buildPrograms(t *testing.T) map[language][]string {
	dir, bin, python := clients.NodeProject(t), t.TempDir(), clients.Python(t)
	err := errors.Join(os.CopyFS(dir, os.DirFS("programs")), binaries.Build(bin, "internal/test/contract/programs/golang"))
	if err != nil {
		t.Fatal(err)
	}
	return map[language][]string{
		goClient:   {filepath.Join(bin, "golang")},
		blocking:   {python, filepath.Join(dir, "with_threads.py")},
		asyncio:    {python, filepath.Join(dir, "with_asyncio.py")},
		typeScript: {"node", filepath.Join(dir, "typescript.mjs")},
		cox:        {"bash", filepath.Join(dir, "cox.sh")},
	}
}

// A program is a process with one client, which it configures from the environment. TTL is its
// session timeout in seconds, and NAMESPACE, if set, is its namespace option.
//
// It reads one command per line, as VERB NAME [ARGUMENT], and runs it as the manual recommends. It
// prints "started", anything that the command reports, and then "returned ok" or "returned error:
// TEXT". SIGINT cancels the command, and SIGTERM also closes the client and exits. A command with
// the prefix "& " runs in the background, and prints "ended" instead of "returned".
type program struct {
	*trial
	cmd    *exec.Cmd
	input  *os.File
	exited chan struct{}

	mu     sync.Mutex
	lines  []string // standard output and error
	closed bool     // lines is complete
	read   int      // the number of lines that next has consumed
}

// start runs the trial's program through the command wrapper, if any.
func (t *trial) start(wrapper ...string) *program {
	t.Helper()
	args := slices.Concat(wrapper, t.command)
	p := &program{trial: t, cmd: exec.Command(args[0], args[1:]...), exited: make(chan struct{})}
	stdin, input, inErr := os.Pipe()
	output, stdout, outErr := os.Pipe()
	t.ok("pipe", errors.Join(inErr, outErr))
	defer stdin.Close()
	defer stdout.Close()
	for name, value := range t.env {
		p.cmd.Env = append(p.cmd.Env, name+"="+value)
	}
	p.input, p.cmd.Stdin, p.cmd.Stdout, p.cmd.Stderr = input, stdin, stdout, stdout
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	t.ok("start", child.Start(p.cmd, p.exited))
	go p.collect(output)
	t.Cleanup(func() {
		input.Close()
		_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL) // fails if all have exited
		<-p.exited
		if t.Failed() {
			t.Logf("the program printed:\n%s", p.output())
		}
	})
	return p
}

func (p *program) collect(output *os.File) {
	defer output.Close()
	for lines := bufio.NewScanner(output); lines.Scan(); {
		p.mu.Lock()
		p.lines = append(p.lines, lines.Text())
		p.mu.Unlock()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
}

func (p *program) output() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.lines, "\n")
}

// next consumes lines until one matches pattern, and returns the match. It returns "ended" if a
// background command ends first, and "exited" if the program does.
func (p *program) next(pattern string) (match string) {
	p.Helper()
	wanted := regexp.MustCompile(pattern + "|^ended")
	p.eventually("a line that matches "+pattern, func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		for match == "" && p.read < len(p.lines) {
			match = wanted.FindString(p.lines[p.read])
			p.read++
		}
		if match == "" && p.closed {
			match = "exited"
		}
		return match != ""
	})
	return match
}

// await is like next, but fails the test unless a line matches.
func (p *program) await(pattern string) {
	p.Helper()
	if got := p.next(pattern); !regexp.MustCompile(pattern).MatchString(got) {
		p.Fatalf("waiting for %q: %s", pattern, got)
	}
}

// send writes a command, in which $N stands for the trial's name.
func (p *program) send(command string) {
	_, _ = fmt.Fprintln(p.input, p.expand(command)) // next reports a program that has exited
}

// result waits for the current command, and returns "ok", "error" or "exited".
func (p *program) result() string {
	p.Helper()
	for {
		if got := p.next("^returned (ok|error)"); got != "ended" {
			return strings.TrimPrefix(got, "returned ")
		}
	}
}

// try runs a command and returns its result.
func (p *program) try(command string) string {
	p.Helper()
	p.send(command)
	return p.result()
}

// do runs a command that must succeed.
func (p *program) do(command string) {
	p.Helper()
	if got := p.try(command); got != "ok" {
		p.Fatalf("%s: %s", command, got)
	}
}

// interrupt cancels the current command, and waits for it to return.
func (p *program) interrupt() {
	p.Helper()
	p.ok("interrupt", p.cmd.Process.Signal(os.Interrupt))
	p.result()
}

// terminate sends SIGTERM, and waits for the program to exit.
func (p *program) terminate() {
	p.Helper()
	p.ok("terminate", p.cmd.Process.Signal(syscall.SIGTERM))
	select {
	case <-p.exited:
	case <-p.ctx.Done():
		p.Fatal("the program has not exited")
	}
}
