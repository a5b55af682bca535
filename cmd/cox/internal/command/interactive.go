package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
)

// runInteractive runs the shell on a terminal and returns the exit status.
func (s *shell) runInteractive(ctx context.Context) int {
	s.mode = interactive
	ctx, stop := run.WithSignals(ctx, syscall.SIGHUP, syscall.SIGTERM, syscall.SIGQUIT)
	defer stop()
	// Catch SIGINT, so that a Ctrl-C that arrives just after a command ends does not kill the
	// shell.
	run.Notify(make(chan os.Signal, 1), os.Interrupt)
	s.history = openHistory(historyPath(os.Getenv))
	editor := newLineEditor(s)
	s.lines = editor
	if err := s.AskPassword(s.askSecret); err != nil {
		s.failed(err, 0)
	} else {
		s.greet(ctx)
	}
	for !s.quit && ctx.Err() == nil {
		line, err := s.nextLine(ctx, s.prompt())
		if errors.Is(err, io.EOF) || ctx.Err() != nil {
			fmt.Fprintln(os.Stdout)
			break
		}
		if err != nil || strings.TrimSpace(line) == "" {
			continue
		}
		// Keep passwords out of the history: zkCli's addauth takes one as an argument.
		if !strings.HasPrefix(line, " ") && !strings.HasPrefix(line, "addauth ") {
			s.history.add(line)
			editor.state.AppendHistory(line)
		}
		if err := s.runInterruptible(ctx, line); err != nil {
			s.failed(err, 0)
		}
	}
	if err := s.history.save(); err != nil {
		s.out.Note("the history is not saved: %v", err)
	}
	status := s.finish(run.InterruptedStatus(ctx, ExitDone))
	// Close the editor last, because a read that is still pending would change the terminal mode
	// again when a line arrives.
	if err := editor.state.Close(); err != nil {
		s.out.Note("restoring the terminal: %v", err)
	}
	return status
}

// runInterruptible executes a line. Ctrl-C cancels the command but does not exit the shell.
func (s *shell) runInterruptible(ctx context.Context, line string) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	return s.runLine(ctx, line)
}

// greet opens the session and prints a welcome line. If opening fails, the next command tries
// again. With --stale it opens no session, because stale reads need none and opening one requires a
// quorum.
func (s *shell) greet(ctx context.Context) {
	// Ignore a flush error. If the terminal is gone, reading the next line reports it.
	defer func() { _ = s.out.Flush() }()
	if s.stale {
		s.out.PrintSentence("reads do not need a quorum and may be stale; help lists the commands, Ctrl-D exits")
		return
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	if _, err := s.connect(ctx); err != nil {
		s.failed(err, 0)
		return
	}
	s.out.PrintSentence("connected to %s, session %s; help lists the commands, Tab completes, Ctrl-D exits",
		s.Server(), s.client.Session().ID.String())
}

// prompt returns the shell's prompt, which shows the connected server or the lack of a session.
func (s *shell) prompt() string {
	if s.client == nil && !s.stale {
		return "cox (not connected)> "
	}
	if s.client != nil {
		if state, _ := s.client.State(); state.Final() {
			return "cox (" + state.String() + ")> "
		}
	}
	return "cox " + parse.Escape(cmp.Or(s.Server(), s.Servers[0])+s.Root) + "> "
}
