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

// A Program is a user-supplied command to run.
type Program struct {
	Args    []string  // its name, then its arguments
	Stdin   io.Reader // nil for no input
	Stdout  io.Writer // nil for that of Out
	Servers string    // value of COXSWAIN_SERVERS for the program
	// TLS holds environment entries for TLS and login, such as COX_CA=FILE and COX_USER=NAME.
	TLS []string
	Out *render.Output

	path string // path of the executable; set by Find
}

// Find looks up the program's executable, so that a missing one is reported before cox acquires or
// watches anything. The error is a [*StartError].
func (p *Program) Find() (err error) {
	if p.path, err = exec.LookPath(p.Args[0]); err != nil {
		return p.startError(err)
	}
	return nil
}

// environment returns cox's environment plus the connection settings and variables.
func (p *Program) environment(variables ...string) []string {
	return slices.Concat(os.Environ(), []string{"COXSWAIN_SERVERS=" + p.Servers}, p.TLS, variables)
}

// A StartError reports that a program could not be started.
type StartError struct {
	name  string
	cause error
}

func (p *Program) startError(err error) error {
	if cause := errors.Unwrap(err); cause != nil {
		err = cause // drop the program name, which StartError adds
	}
	return &StartError{p.Args[0], err}
}

func (e *StartError) Error() string { return e.name + " cannot be run: " + e.cause.Error() }

// Status returns the exit status for e, following env(1): 127 if not found, and 126 otherwise.
func (e *StartError) Status() int {
	if errors.Is(e.cause, exec.ErrNotFound) || errors.Is(e.cause, fs.ErrNotExist) {
		return notFound
	}
	return notExecutable
}

// Exit describes how a program exited.
type Exit struct {
	Err error // nil for exit status 0

	// Interrupted means that cox received a termination signal while the program ran. Many programs
	// then exit with status 0 without having finished their work.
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
