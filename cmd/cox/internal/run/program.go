package run

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"syscall"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

// Program is a program of the user.
type Program struct {
	Args    []string  // its name, then its arguments
	Stdin   io.Reader // nil: none
	Servers string    // COXSWAIN_SERVERS
	TLS     []string  // COX_CA=FILE, COX_USER=NAME and the like, if the servers need them
	Out     *render.Output

	path string // found by Find
}

// Find looks for the program, so that a missing one is reported before anything is held or watched. Its error is a [*StartError].
func (p *Program) Find() (err error) {
	if p.path, err = exec.LookPath(p.Args[0]); err != nil {
		return p.startError(err)
	}
	return nil
}

// environment is that of cox with variables added.
func (p *Program) environment(variables ...string) []string {
	return slices.Concat(os.Environ(), []string{"COXSWAIN_SERVERS=" + p.Servers}, p.TLS, variables)
}

// StartError is a program that cannot be run.
type StartError struct {
	name  string
	cause error
}

func (p *Program) startError(err error) error {
	if cause := errors.Unwrap(err); cause != nil {
		err = cause // without the name, which precedes it
	}
	return &StartError{p.Args[0], err}
}

func (e *StartError) Error() string { return e.name + " cannot be run: " + e.cause.Error() }

// Status is the exit status of a command that cannot run its program, as env has it.
func (e *StartError) Status() int {
	if errors.Is(e.cause, exec.ErrNotFound) || errors.Is(e.cause, fs.ErrNotExist) {
		return notFound
	}
	return notExecutable
}

// Exit is how a program has ended.
type Exit struct {
	Err error // nil: with status 0

	// Interrupted means that cox was asked to end meanwhile. Many programs then exit with status 0
	// without having finished.
	Interrupted bool
}

// Status returns the exit status. It is unknown if the program could not be waited for properly.
func (e Exit) Status() (status int, known bool) {
	exit, failed := errors.AsType[*exec.ExitError](e.Err)
	if !failed {
		return 0, e.Err == nil
	}
	if s, ok := exit.Sys().(syscall.WaitStatus); ok && s.Signaled() {
		return SignalStatus + int(s.Signal()), true
	}
	return exit.ExitCode(), true
}
