package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/paste"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/peterh/liner"
)

// errAborted reports that the user abandoned a line with Ctrl-C.
var errAborted = errors.New("interrupted")

// lineEditor reads lines from a terminal, with editing, history and completion.
type lineEditor struct {
	state *terminal
	quote rune           // quote left open by the command's earlier lines; 0 if none
	lines chan typedLine // receives the result of the active prompt; nil if there is none
}

// typedLine is the result of a prompt.
type typedLine struct {
	text string
	err  error
}

func newLineEditor(s *shell) *lineEditor {
	e := &lineEditor{state: newTerminal()}
	e.state.SetTabCompletionStyle(liner.TabPrints)
	e.state.SetWordCompleter(func(line string, pos int) (string, []string, string) {
		runes := []rune(line)
		left, right := string(runes[:pos]), string(runes[pos:])
		// Inside quotes, Tab inserts a tab instead of completing. It may be part of pasted text,
		// which not every terminal marks as such.
		if parse.OpenQuote(e.quote, paste.Decode(left)) != 0 {
			return left, []string{paste.Encode("\t")}, right
		}
		return s.complete(line, pos)
	})
	for _, line := range s.history.earlier {
		e.state.AppendHistory(line)
	}
	return e
}

// next shows the prompt and waits for a line or for ctx to be done. It returns io.EOF on Ctrl-D or
// if the terminal is gone. A read cannot be interrupted, so it continues after ctx is done, and the
// next call receives its result.
func (e *lineEditor) next(ctx context.Context, prompt string) (string, error) {
	if e.lines == nil {
		e.lines = make(chan typedLine, 1)
		go func(lines chan<- typedLine) {
			text, err := e.readCommand(prompt)
			lines <- typedLine{text, err}
		}(e.lines)
	} else {
		fmt.Fprint(os.Stdout, prompt)
	}
	interrupts := make(chan os.Signal, 1)
	run.Notify(interrupts, os.Interrupt)
	defer signal.Stop(interrupts)
	for {
		select {
		case line := <-e.lines:
			e.lines = nil
			return line.result()
		case <-ctx.Done():
			return "", ctx.Err()
		case <-interrupts:
			// Ctrl-C made the terminal discard the typed line, so print a fresh prompt.
			if !liner.TerminalSupported() {
				fmt.Fprint(os.Stdout, "\n"+prompt)
			}
		}
	}
}

// readCommand reads a line, and further lines while a quote is open.
func (e *lineEditor) readCommand(prompt string) (string, error) {
	var lines []string
	e.quote = 0
	for {
		line, err := e.state.Prompt(prompt)
		if errors.Is(err, io.EOF) && e.quote != 0 {
			fmt.Fprintln(os.Stdout)
			break // return the incomplete command; the parser reports the missing quote
		}
		if err != nil {
			return "", err
		}
		lines = append(lines, line)
		e.quote = parse.OpenQuote(e.quote, line)
		if e.quote == 0 {
			break
		}
		prompt = "quote> "
	}
	return strings.Join(lines, "\n"), nil
}

func (l typedLine) result() (string, error) {
	switch {
	case errors.Is(l.err, liner.ErrPromptAborted):
		return "", errAborted
	case l.err != nil && !errors.Is(l.err, io.EOF):
		return "", fmt.Errorf("%w: the terminal cannot be read: %w", io.EOF, l.err)
	}
	return l.text, l.err
}

// printAbove calls print while the user is typing. It clears the input line first, and the editor
// redraws it below the output.
func (e *lineEditor) printAbove(print func()) {
	clear := "\r\x1b[J"
	if !liner.TerminalSupported() {
		clear = "\n"
	}
	// Ignore a write error. If the terminal is gone, reading the next line reports it.
	_, _ = os.Stdout.WriteString(clear)
	print()
	redraw()
}
