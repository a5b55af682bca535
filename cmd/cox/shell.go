package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/internal/namespace"
	"github.com/coxswain-io/coxswain/recipes"
)

// mode is how cox was started.
type mode uint8

const (
	oneShot     mode = iota // cox COMMAND
	script                  // commands from standard input
	interactive             // a terminal
)

// shell is the state that the commands of one run share. One goroutine uses it at a time; see
// doc.go.
type shell struct {
	// How cox was started.
	mode         mode
	servers      []string        // the connect command may change servers and root
	namespace    namespace.Scope // from --namespace; it determines root
	scope        namespace.Scope // the namespace at root; valid once the command has a client
	root         string          // chroot that all paths are relative to; empty if none
	tls          *tls.Config     // nil for plaintext
	caFile       string
	tlsVariables []string // environment variables for programs that cox runs
	login        login    // the login command may change it
	timeout      time.Duration
	timeoutText  string          // the timeout as the user wrote it; empty for the default
	patient      bool            // --waitforconnection: wait up to timeout for a server
	stale        bool            // reads are at level stale unless the command says otherwise
	interrupt    context.Context // canceled by signals; nil in the interactive shell
	verbs        []*verb
	in           io.Reader
	out          *render.Output

	// The session.
	client         *client.Client  // chrooted; nil before first use and after close
	cluster        *client.Client  // without the chroot, for users, roles and quotas
	closed         bool            // the close command ran, so only connect opens another session
	renew          bool            // replace the session if it expires; see [call.renewingClient]
	shared         *sharedSession  // nil if the session ends with the run
	sessionName    string          // name for the next session; empty for the default
	sessionTimeout time.Duration   // timeout for the next session; 0 for the client's default
	address        atomic.Value    // string: the server that was dialed last
	leases         []*recipes.Hold // holds acquired with --lease or resumed by a later command
	unanswered     bool            // the servers just failed to respond, so closing uses closeSoon
	reported       client.State    // the session state last shown at the prompt
	watches        watches

	// The input.
	lines   lineSource // nil for a single command
	history *history   // nil unless interactive
	quit    bool

	// The last command.
	commandOut  *render.Output // out, or out with --json
	bareTimeout string         // its timeout, if that was written without a unit
	hint        string         // see [call.namespaceHint]
	asks        bool           // its exit status 1 means a negative result; see verb.asks
	status      int            // the exit status of a single command that has not failed
	programRan  bool           // status is the exit status of the command's program

	namespaceWarning string // about ignored variables; printed at the first connection
}

// execute runs one command. words contains its name and arguments.
func (s *shell) execute(ctx context.Context, words []parse.Word) error {
	s.commandOut, s.hint = s.out, ""
	v, err := s.find(words[0].Text)
	if err != nil {
		return err
	}
	c, err := s.newCall(v, words[1:])
	if _, ok := errors.AsType[*parse.HelpRequest](err); ok {
		return s.out.Print(&helpRecord{v.explain(helpWidth(s.out))})
	}
	if err != nil {
		return err
	}
	s.commandOut, s.asks = c.out, v.asks
	if s.client == nil && v.group != helpGroup {
		if err := s.askPassword(); err != nil { // prompt before the command's timeout starts
			return err
		}
	}
	return c.run(ctx)
}

// failed prints pending events and then the last command's error, and returns the exit status. line
// is the line number in a script, or 0.
func (s *shell) failed(err error, line int) int {
	if errors.Is(err, syscall.EPIPE) {
		return exitFailed // stdout was closed, as in "cox ls / | head -1"
	}
	s.printEvents()
	f := s.describe(err)
	if s.bareTimeout != "" && f.TimedOut {
		f.Hint = "--timeout " + s.bareTimeout + " is in milliseconds: " + s.bareTimeout + "s is in seconds"
	}
	if s.hint != "" {
		f.Hint = strings.TrimPrefix(f.Hint+"; "+s.hint, "; ")
	}
	cmp.Or(s.commandOut, s.out).PrintFailure(f, line)
	if f.Exit == exitFailed && f.Name != heldName {
		return s.errorStatus()
	}
	return f.Exit
}

// errorStatus returns the exit status of an error of the last command.
func (s *shell) errorStatus() int {
	if s.asks && s.mode == oneShot {
		return exitNoAnswer
	}
	return exitFailed
}

// finish closes the session at the end of a run and returns the exit status.
func (s *shell) finish(status int) int {
	s.printEvents()
	if err := s.leaveSession(); err != nil {
		s.out.Note("%v", err)
		if !s.programRan && !errors.Is(err, client.ErrAuthFailed) { // the command may have revoked its own login
			return max(status, s.errorStatus())
		}
	}
	return status
}

// interruptedStatus returns the exit status of a command that was interrupted.
func (s *shell) interruptedStatus() int {
	if s.interrupt == nil {
		return exitFailed
	}
	return run.InterruptedStatus(s.interrupt, exitFailed)
}
