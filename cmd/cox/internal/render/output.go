package render

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/mattn/go-isatty"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
)

// Answer is the result of a command. It is encoded as JSON, or prints itself as text.
type Answer interface{ PrintText(*Output) }

// Output prints to stdout and stderr.
type Output struct {
	// Stdout and Stderr are the unbuffered streams, which the user's programs also write to.
	Stdout, Stderr io.Writer

	JSON        bool
	Terminal    bool // stdout is a terminal
	Interactive bool // stderr is a terminal and JSON is off, so progress is shown
	EtcdNames   bool // show etcd keys even if stdout is not a terminal

	buffer *bufio.Writer // buffers Stdout
}

// New returns an Output that prints text rather than JSON.
func New(stdout, stderr io.Writer) *Output {
	return &Output{
		Stdout: stdout, Stderr: stderr, Terminal: IsTerminal(stdout), Interactive: IsTerminal(stderr), buffer: bufio.NewWriter(stdout),
	}
}

// IsTerminal reports whether a reader or writer is a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && isatty.IsTerminal(f.Fd())
}

// WithJSON returns a copy of o that prints JSON to the same streams.
func (o *Output) WithJSON() *Output {
	other := *o
	other.JSON, other.Interactive = true, false
	return &other
}

// Width returns the width of stdout in characters, or 0 if it is not a terminal.
func (o *Output) Width() int { return terminalWidth(o.Stdout) }

// Print prints an answer and flushes it.
func (o *Output) Print(a Answer) error {
	if !o.JSON {
		a.PrintText(o)
		return o.Flush()
	}
	if err := o.PrintJSON(a); err != nil {
		return err
	}
	return o.Flush()
}

// Printf formats text for people. It escapes every argument that is a string, an error or a Stringer, because it may come from the
// servers.
func (o *Output) Printf(format string, args ...any) {
	// Flush reports any write error.
	_, _ = fmt.Fprintf(o.buffer, format, escaped(args)...)
}

// PrintSentence prints a line, word-wrapped if stdout is a terminal.
func (o *Output) PrintSentence(format string, args ...any) {
	text := fmt.Sprintf(format, escaped(args)...)
	if width := o.Width(); width > 0 {
		text = Wrap(text, width, "")
	}
	o.PrintBytes([]byte(text + "\n"))
}

// PrintNames prints names in zkCli's bracketed form on a terminal, and one per line otherwise.
func (o *Output) PrintNames(names []string) {
	if o.Terminal {
		o.PrintSentence("[%s]", strings.Join(names, ", "))
		return
	}
	for _, n := range names {
		o.Printf("%s\n", n)
	}
}

// PrintBytes prints b without escaping. It is for raw data and for cox's own text.
func (o *Output) PrintBytes(b []byte) { _, _ = o.buffer.Write(b) } // Flush reports errors

// Flush writes the buffered output and returns the first write error.
func (o *Output) Flush() error { return o.buffer.Flush() }

// BreakLine terminates the partial line of a failed command.
func (o *Output) BreakLine() {
	_ = o.buffer.WriteByte('\n')
	_ = o.buffer.Flush() // ignored: the command is already failing
}

func escaped(args []any) []any {
	for i, a := range args {
		switch a := a.(type) {
		case string:
			args[i] = parse.Escape(a)
		case error:
			args[i] = parse.Escape(a.Error())
		case fmt.Stringer:
			args[i] = parse.Escape(a.String())
		}
	}
	return args
}

// Count formats n followed by the singular or plural of noun, as in "1 node" or "2 nodes".
func Count(n int64, noun string) string {
	switch {
	case n == 1:
		return "1 " + noun
	case noun == "child":
		return fmt.Sprintf("%d children", n)
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
