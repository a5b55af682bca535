package drills

import (
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/child"
)

const password = "drill password"

// A process is a program that runs until the end of the drill at most.
type process struct {
	cmd    *exec.Cmd
	exited chan struct{}

	mu      sync.Mutex
	printed strings.Builder
	fatal   string // it is killed when it prints this
}

type result struct {
	ok     bool
	output string
}

func (d *drill) launch(program string, args ...string) *process {
	p := &process{cmd: exec.Command(binaries.Path(d.t, program), args...), exited: make(chan struct{})}
	p.cmd.Dir, p.cmd.Stdout, p.cmd.Stderr = d.dir, p, p
	p.cmd.Env = []string{"GOMAXPROCS=1", "GOGC=400", "GODEBUG=tlsmlkem=0"} // these save CPU time
	d.must(child.Start(p.cmd, p.exited))
	d.t.Cleanup(p.kill)
	return p
}

func (p *process) running() bool {
	if p == nil {
		return false
	}
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

func (p *process) kill() {
	if p.running() {
		_ = p.cmd.Process.Kill() // it may have just exited
		<-p.exited
	}
}

// Write receives the program's output.
func (p *process) Write(text []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.fatal != "" && strings.Contains(string(text), p.fatal) {
		_ = p.cmd.Process.Kill() // it may have just exited
	}
	return p.printed.Write(text)
}

func (p *process) killAt(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fatal = text
}

func (p *process) output() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.TrimSpace(p.printed.String())
}

func (p *process) ready() bool { return strings.Contains(p.output(), `"message":"ready"`) }

// report logs what p has printed so far. It counts as successful while it runs.
func (d *drill) report(p *process) result {
	r := result{p.running() || p.cmd.ProcessState.Success(), p.output()}
	for line := range strings.Lines(r.output) {
		d.log("    %s", strings.TrimSpace(line))
	}
	return r
}

func (d *drill) finish(p *process) result {
	select {
	case <-p.exited:
	case <-time.After(2 * patience):
		d.fail("D3: the command hangs: %s", p.output())
	}
	return d.report(p)
}

func (d *drill) coxswain(args ...string) result {
	d.log("$ coxswain %s", strings.Join(args, " "))
	return d.finish(d.launch("coxswain", args...))
}

func (s *site) cox(args ...string) result { return s.finish(s.launchCox(args...)) }

// launchCox starts cox at s. A bare --from stands for the other site and its credentials.
func (s *site) launchCox(args ...string) *process {
	s.log("%s$ cox %s", s.name, strings.Join(args, " "))
	timeout := patience
	if i := slices.Index(args, "--from"); i >= 0 {
		source := []string{s.other.addrs, "--from-ca", "ca.pem", "--from-user", "root", "--from-password-file", "password"}
		args = slices.Concat(args[:i+1], source, args[i+1:])
		if !s.other.up() {
			timeout = time.Second
		}
	} else if !s.writable() && s.seen != nil { // a write may wait for a switch-over
		timeout = 2 * time.Second
	}
	connection := []string{"-s", s.addrs, "--ca", "ca.pem", "--user", "root", "--password-file", "password", "--timeout", timeout.String()}
	return s.launch("cox", append(connection, args...)...)
}
