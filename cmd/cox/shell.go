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

// shell is what the commands of one run share. One goroutine uses it at a time; see doc.go.
type shell struct {
	// How cox was started.
	mode         mode
	servers      []string        // connect may change them, and root
	namespace    namespace.Scope // from --namespace; it determines root
	scope        namespace.Scope // the namespace at root; valid once the command has a client
	root         string          // the path of the node below which commands see all others; "": they see all
	tls          *tls.Config     // nil: plaintext
	caFile       string
	tlsVariables []string // for programs that cox runs
	login        login    // login may change it
	timeout      time.Duration
	timeoutText  string          // timeout as the user wrote it; empty: the default
	patient      bool            // wait for a server as long as timeout allows
	stale        bool            // reads are at level stale unless the command says otherwise
	interrupt    context.Context // ended by signals; nil in the interactive shell
	verbs        []*verb
	in           io.Reader
	out          *render.Output

	// The session.
	client         *client.Client  // sees what is below root; nil until a command needs it, and after close
	cluster        *client.Client  // the same, but sees all: users, roles and quotas are nodes of the whole cluster
	closed         bool            // by close: only connect opens another session
	renew          bool            // it may be replaced when it has expired, because it holds nothing, or only what is registered again
	shared         *sharedSession  // nil: the session ends with the run
	sessionName    string          // of the next session; empty: the default
	sessionTimeout time.Duration   // of the next session; 0: the default of package client
	address        atomic.Value    // string: the server that was dialed last
	leases         []*recipes.Hold // what lock --lease has acquired, or a later command has resumed
	unanswered     bool            // the servers have just not answered, so closing the session does not wait long for them
	reported       client.State    // the state that the user at the prompt knows
	watches        watches

	// The input.
	lines   lineSource // nil for a single command
	history *history   // nil unless interactive
	quit    bool

	// The last command.
	commandOut  *render.Output // out, or out with --json
	bareTimeout string         // its timeout, if that was written without a unit
	hint        string         // see [call.namespaceHint]
	asks        bool           // its status 1 is an answer; see verb.asks
	status      int            // the exit status of a single command that has not failed
	programRan  bool           // status is that of its program

	namespaceWarning string // about ignored variables; printed at the first connection
}

// execute carries out one command: its name and what follows.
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
		if err := s.askPassword(); err != nil { // not within the time of the command
			return err
		}
	}
	return c.run(ctx)
}

// failed prints the error of the last command, after the events that came before, and returns the exit status. line is that of a script,
// or 0.
func (s *shell) failed(err error, line int) int {
	if errors.Is(err, syscall.EPIPE) {
		return exitFailed // the reader of the answer has gone, as in "cox ls / | head -1"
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
