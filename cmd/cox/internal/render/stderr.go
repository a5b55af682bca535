package render

import (
	"fmt"
	"io"
	"strings"
)

// Failure is an error as it is printed.
type Failure struct {
	Code    int32  `json:"code,omitempty"` // the number of a server error, such as -101; absent for other errors
	Name    string `json:"name"`           // the error's name, such as `NoNode` or `Usage`
	Path    string `json:"path,omitempty"` // the node that the error concerns
	Message string `json:"message"`        // a description for people

	Hint string `json:"-"` // advice, printed on a second line in text mode
	Exit int    `json:"-"` // the exit status for this failure

	TimedOut bool `json:"-"` // a server did not respond within --timeout
}

// PrintFailure prints an error. line is the line of a script that failed, 0 if there is no script.
func (o *Output) PrintFailure(f Failure, line int) {
	if o.JSON {
		o.printJSONToStderr(struct {
			Error Failure `json:"error"`
			Line  int     `json:"line,omitempty"`
		}{f, line})
		return
	}
	where := ""
	if line > 0 {
		where = fmt.Sprintf("line %d: ", line)
	}
	o.printToStderr("cox: %s%s", where, f.Message)
	if f.Hint != "" {
		o.printToStderr("     %s", f.Hint)
	}
}

// Note prints an informational message or warning to stderr.
func (o *Output) Note(format string, args ...any) {
	if !o.JSON {
		o.printToStderr("cox: "+format, args...)
		return
	}
	o.printJSONToStderr(struct {
		Note string `json:"note"`
	}{fmt.Sprintf(format, args...)})
}

// ShowProgress overwrites the current line of stderr with text, in interactive mode only.
func (o *Output) ShowProgress(text string) {
	if o.Interactive {
		// There is nowhere to report a failure to write to stderr.
		_, _ = io.WriteString(o.Stderr, "\r"+text)
	}
}

// printToStderr prints a line. On a terminal it is word-wrapped, with continuation lines indented.
func (o *Output) printToStderr(format string, args ...any) {
	text := fmt.Sprintf(format, escaped(args)...)
	if width := terminalWidth(o.Stderr); width > 0 {
		text = Wrap(text, width, strings.Repeat(" ", len("cox: ")))
	}
	// There is nowhere to report a failure to write to stderr.
	_, _ = io.WriteString(o.Stderr, text+"\n")
}

func (o *Output) printJSONToStderr(v any) {
	if line, err := encodeJSON(v); err == nil {
		// There is nowhere to report a failure to write to stderr.
		_, _ = o.Stderr.Write(line)
	}
}
