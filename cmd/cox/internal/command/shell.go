package command

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/endpoint"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/watchset"
	"github.com/coxswain-io/coxswain/recipes"
)

// mode is how cox was started.
type mode uint8

const (
	oneShot     mode = iota // a single command given as arguments
	script                  // commands from standard input
	interactive             // the interactive shell on a terminal
)

// shell holds the state that all commands in one cox process share. One goroutine uses it at a
// time; see the documentation of cox.
type shell struct {
	endpoint.Endpoint // the connect and login commands change it

	// How cox was started.
	mode         mode
	tlsVariables []string // environment variables for programs that cox runs
	timeout      time.Duration
	timeoutText  string          // the timeout as the user wrote it; empty for the default
	stale        bool            // reads are at level stale unless the command says otherwise
	interrupt    context.Context // canceled by signals; nil in the interactive shell
	verbs        []*Verb
	in           io.Reader
	out          *render.Output

	// The session.
	client         *client.Client // chrooted; nil before first use and after close
	cluster        *client.Client // without the chroot, for users, roles and quotas
	closed         bool           // the close command ran, so only connect opens another session
	renew          bool           // replace the session if it expires; see [Call.RenewSession]
	shared         *sharedSession // from --session-file; nil if the session ends when cox exits
	sessionTimeout time.Duration  // timeout for the next session; 0 for the client's default
	// leases are the locks and similar holds that were acquired with --lease or resumed later.
	leases []*recipes.Hold
	// unanswered is set if the servers just failed to respond. It shortens the close timeout.
	unanswered bool
	reported   client.State // the session state last shown at the prompt
	watches    watchset.Set

	// The input.
	lines   lineSource // nil for a single command
	history *history   // nil unless interactive
	quit    bool

	// The last command.
	commandOut  *render.Output // the command's output: out, or its JSON copy
	bareTimeout string         // the command's timeout, if written without a unit
	hint        string         // extra advice to print if the command fails
	// asks is set if the command's exit status 1 means a negative result; see Verb.Asks.
	asks       bool
	status     int  // the exit status of a single command that has not failed
	programRan bool // status is the exit status of the command's program

	// namespaceWarning reports ignored namespace variables. It is printed on first connecting.
	namespaceWarning string
	// namespaceAlias is COXSWAIN_NAMESPACE, unless the command line overrides it.
	namespaceAlias string
}

// execute runs one command. words contains its name and arguments.
func (s *shell) execute(ctx context.Context, words []parse.Word) error {
	s.commandOut, s.hint = s.out, ""
	v, err := s.find(words[0].Text)
	if err != nil {
		return err
	}
	v, words, err = v.resolve(words[1:])
	if err != nil {
		return err
	}
	c, err := s.newCall(v, words)
	if _, ok := errors.AsType[*parse.HelpRequest](err); ok {
		return s.out.Print(&helpRecord{v.explain(helpWidth(s.out))})
	}
	if err != nil {
		return err
	}
	s.commandOut, s.asks = c.Out, v.Asks
	if s.client == nil && v.Group != helpGroup {
		if err := s.AskPassword(s.askSecret); err != nil { // prompt before the command's timeout starts
			return err
		}
	}
	return c.run(ctx)
}

// failed prints pending events and then the last command's error, and returns the exit status. line
// is the line number in a script, or 0.
func (s *shell) failed(err error, line int) int {
	if errors.Is(err, syscall.EPIPE) {
		return ExitFailed // stdout was closed, as in "cox ls / | head -1"
	}
	s.watches.Flush()
	f := s.describe(err)
	if s.bareTimeout != "" && f.TimedOut {
		f.Hint = "--timeout " + s.bareTimeout + " is in milliseconds: " + s.bareTimeout + "s is in seconds"
	}
	if s.hint != "" {
		f.Hint = strings.TrimPrefix(f.Hint+"; "+s.hint, "; ")
	}
	cmp.Or(s.commandOut, s.out).PrintFailure(f, line)
	if f.Exit == ExitFailed && f.Name != heldName {
		return s.errorStatus()
	}
	return f.Exit
}

// errorStatus returns the exit status to use when the last command failed with an error.
func (s *shell) errorStatus() int {
	if s.asks && s.mode == oneShot {
		return exitNoAnswer
	}
	return ExitFailed
}

// finish closes the session at the end of a run and returns the exit status.
func (s *shell) finish(status int) int {
	s.watches.Flush()
	if err := s.leaveSession(); err != nil {
		s.out.Note("%v", err)
		// A failure to close the session makes cox exit with an error, with two exceptions. The
		// exit status of the user's program is kept, and an authentication failure is ignored
		// because the command may have just revoked its own login.
		if !s.programRan && !errors.Is(err, client.ErrAuthFailed) {
			return max(status, s.errorStatus())
		}
	}
	return status
}

// interruptedStatus returns the exit status of a command that was interrupted.
func (s *shell) interruptedStatus() int {
	if s.interrupt == nil {
		return ExitFailed
	}
	return run.InterruptedStatus(s.interrupt, ExitFailed)
}
