package command

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

// runScript runs the commands on standard input in one session and returns the exit status. Unless
// keepGoing is set, it stops at the first failure.
func (s *shell) runScript(ctx context.Context, keepGoing bool) int {
	lines := newScriptLines(s.in)
	s.lines = lines
	status := ExitDone
	for !s.quit {
		line, err := s.nextLine(ctx, "")
		if errors.Is(err, io.EOF) {
			break
		}
		number := lines.count
		if err == nil {
			err = s.runLine(ctx, line)
		}
		if err == nil {
			continue
		}
		s.failed(err, number)
		status = s.interruptedStatus()
		if !keepGoing || ctx.Err() != nil || lines.ended != nil && !errors.Is(lines.ended, io.EOF) {
			break
		}
	}
	return s.finish(status)
}

// runLine executes one line. It ignores comments and blank lines.
func (s *shell) runLine(ctx context.Context, line string) error {
	line = strings.TrimSpace(line)
	if line == "" || line[0] == '#' {
		return nil
	}
	words, err := parse.CommandLine(line)
	if err != nil {
		return err
	}
	WarnOfChangedJSON(s.out, line)
	return s.execute(ctx, words)
}

// WarnOfChangedJSON warns if the shell's escapes change a JSON value in one of lines. It does not
// print the value, which may be a secret.
func WarnOfChangedJSON(out *render.Output, lines ...string) {
	if slices.ContainsFunc(lines, parse.ChangesJSON) {
		out.Note(`warning: backslash escapes, which also apply in '…', changed a JSON value; ` +
			`to store it as typed, enclose it in "…" with a backslash before each " and backslash`)
	}
}

// scriptLines is the lineSource for a script. A goroutine does the reading, because a read from a
// pipe cannot be interrupted. If no input arrives, the goroutine lives until the process exits.
type scriptLines struct {
	lines chan string
	err   error // written before lines is closed
	count int   // number of lines that next has returned
	ended error // set to err once next has returned it
}

func newScriptLines(r io.Reader) *scriptLines {
	s := &scriptLines{lines: make(chan string)}
	go func() {
		defer close(s.lines)
		input := parse.NewLines(r)
		for {
			line, err := input.Next()
			if err != nil {
				s.err = err
				return
			}
			s.lines <- line
		}
	}()
	return s
}

func (s *scriptLines) next(ctx context.Context, _ string) (string, error) {
	select {
	case line, ok := <-s.lines:
		if !ok {
			s.ended = s.err
			return "", s.err
		}
		s.count++
		return line, nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}
