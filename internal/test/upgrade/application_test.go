//go:build linux

package upgrade_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/miekg/dns"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

const (
	superUser, superPassword = "root", "test-password"
	// pauseLasts is as long as a bad garbage collection or a migration of a virtual machine.
	pauseLasts = 2 * time.Second
	// publishedWithin allows for one retry by the name server's client, which backs off for up to 1 s.
	publishedWithin = 2 * time.Second
)

// An application runs the processes of a program. Package app describes their steps.
type application struct {
	program
	site    *site
	root    string
	command []string
	err     error // the first failure

	process *exec.Cmd
	input   io.Writer
	output  *json.Decoder
	stderr  bytes.Buffer
}

func (s *site) newApplication(p program, root string) *application {
	protocol := p.Library
	switch p.Library {
	case "go":
		protocol = "native"
	case "python", "asyncio", "node":
		protocol = "http"
	}
	servers, wrapper := s.build(p.route, protocol)
	config := map[string]any{
		"Library": p.Library, "Servers": servers, "CA": s.files.CA, "User": "", "Password": "", "Root": root,
		"TimeoutMS": p.Timeout.Milliseconds(), "Clients": p.Clients, "Watches": p.Watches, "Burst": p.Burst, "Deletions": p.Nodes,
		"SessionMS": cmp.Or(p.Session, 40*time.Second).Milliseconds(),
	}
	if p.Steady {
		config["Steady"] = true
	}
	if p.BurstKiB > 0 {
		config["BurstKiB"] = p.BurstKiB
	}
	if p.logsIn() {
		config["User"], config["Password"] = superUser, superPassword
	}
	argument, err := json.Marshal(config)
	check(s.t, err)
	a := &application{program: p, site: s, root: root, command: slices.Concat(wrapper, s.command(p.Library), []string{string(argument)})}
	s.t.Cleanup(a.kill)
	return a
}

// prepare runs the program up to the moment at which its last process has started.
func (a *application) prepare() error {
	if err := a.createTree(); err != nil {
		return fmt.Errorf("creating the tree: %w", err)
	}
	for i := 1; i <= a.Processes; i++ {
		err := errors.Join(a.exit(), a.start())
		if err == nil {
			err = a.steps(step{"open", true}, step{"abandon", a.Abandons}, step{"watch", true}, step{"lock", a.Locks})
		}
		if err != nil {
			return fmt.Errorf("process %d: %w", i, err)
		}
	}
	return nil
}

// disturb deletes the tree that the last process watches.
func (a *application) disturb() error {
	if a.Pauses {
		process := a.process.Process
		if err := process.Signal(syscall.SIGSTOP); err != nil {
			return err
		}
		time.AfterFunc(pauseLasts, func() { _ = process.Signal(syscall.SIGCONT) }) // it may have been killed
	}
	if err := a.deleteTree(); err != nil {
		return fmt.Errorf("deleting the tree: %w", err)
	}
	return nil
}

// finish runs the last process to its end.
func (a *application) finish() error {
	if err := a.steps(step{"await", true}); err != nil {
		return err
	}
	burstErr := a.steps(step{"burst", true})
	checkErr := a.steps(step{"check", a.Locks && a.process != nil})
	if err := errors.Join(burstErr, checkErr); err != nil {
		return err
	}
	return a.exit()
}

func (a *application) createTree() error {
	s, tree := a.site, a.root+"/tree"
	paths := []string{tree + "/"}
	for i := 1; i < a.Nodes; i++ {
		paths = append(paths, fmt.Sprintf("%s/%0*d", tree, a.NameBytes, i))
	}
	switch a.Library {
	case "etcd":
		return s.createKeys(paths)
	case "dns":
		return a.publishService()
	}
	return createAll(s.ctx, s.writer, paths[1:], nil) // their parent is a node too
}

// publishService registers the service that a DNS application resolves, and waits until it is
// visible. In every version, DNS trails both a server's readiness and its writes.
func (a *application) publishService() error {
	s := a.site
	if err := createAll(s.ctx, s.writer, []string{"/services" + a.root + "/one"}, []byte(`{"address":"127.0.0.7:80"}`)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(s.ctx, publishedWithin)
	defer cancel()
	query := new(dns.Msg).SetQuestion(a.root[1:]+".service.coxswain.", dns.TypeSRV)
	began := time.Now()
	for _, addr := range s.addrs["dns"] {
		err := testkit.Wait(ctx, func() bool {
			response, err := dns.ExchangeContext(ctx, query, addr)
			return err == nil && len(response.Answer) > 0
		})
		if err != nil {
			return fmt.Errorf("waiting for the service in DNS at %s: %w", addr, err)
		}
	}
	s.t.Logf("DNS published the service after %v", time.Since(began).Round(time.Millisecond))
	return nil
}

func (a *application) deleteTree() error {
	s, tree, end := a.site, a.root+"/tree", []string{a.root + "/end"}
	switch a.Library {
	case "etcd":
		_, err := s.etcd.Delete(s.ctx, tree, clientv3.WithPrefix())
		return errors.Join(err, s.createKeys(end))
	case "dns":
		return nil
	}
	_, err := s.writer.DeleteTree(s.ctx, tree)
	return errors.Join(err, createAll(s.ctx, s.writer, end, nil))
}

func (a *application) start() error {
	process := exec.CommandContext(a.site.ctx, a.command[0], a.command[1:]...)
	a.stderr.Reset()
	process.Stderr = &a.stderr
	process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	input, inputErr := process.StdinPipe()
	output, outputErr := process.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, process.Start()); err != nil {
		return err
	}
	a.process, a.input, a.output = process, input, json.NewDecoder(output)
	return nil
}

// exit ends the current process, if there is one.
func (a *application) exit() error {
	defer a.kill()
	return a.steps(step{"close", a.process != nil && !a.Killed})
}

func (a *application) kill() {
	if a.process != nil {
		_ = a.process.Process.Kill() // it may have crashed
		_ = a.process.Wait()
		a.process = nil
	}
}

type step struct {
	name  string
	taken bool
}

// excusableSteps may miss a deadline. A failure of any other step may be a lost event or lock.
var excusableSteps = []string{"open", "abandon", "watch", "lock", "burst"}

// steps stops at the first step with errors, and counts them.
func (a *application) steps(steps ...step) error {
	for _, step := range steps {
		if !step.taken {
			continue
		}
		var failures []string
		began := time.Now()
		_, err := fmt.Fprintln(a.input, step.name)
		if err := errors.Join(err, a.output.Decode(&failures)); err != nil {
			a.kill()
			return fmt.Errorf("%s: %w\n%s", step.name, errors.Join(err, a.site.ctx.Err()), strings.TrimSpace(a.stderr.String()))
		}
		if len(failures) == 0 {
			continue
		}
		err = fmt.Errorf("%s: %d errors, such as %.300s", step.name, len(failures), failures[0])
		if time.Since(began) >= a.Timeout && slices.Contains(excusableSteps, step.name) {
			return missedDeadline{err}
		}
		return err
	}
	return nil
}
