package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

// Data returns a command's data, from the argument at index or, for a single command, from a file
// or standard input. ok is false if no data was given.
func (c *Call) Data(index int) (data []byte, ok bool, err error) {
	name := c.Values[parse.DataFile.Long]
	switch {
	case c.Has(parse.DataFile.Long) && c.shell.mode != oneShot:
		return nil, false, c.Misuse("--data-file is not available in the shell or in scripts")
	case c.Has(parse.DataFile.Long) && len(c.Args) > index:
		return nil, false, c.Misuse("the data is given twice: as an argument and as --data-file")
	case c.Has(parse.DataFile.Long):
		f, err := os.Open(name)
		if err != nil {
			return nil, false, err
		}
		defer f.Close()
		data, err := parse.ReadData(f, name)
		return data, true, err
	case len(c.Args) <= index:
		return nil, false, nil
	case c.Args[index] == "-" && c.shell.mode == oneShot:
		data, err := parse.ReadData(c.shell.in, "standard input")
		return data, true, err
	default:
		return []byte(c.Args[index]), true, nil
	}
}

// Stdin returns standard input. Only a single command may read it.
func (c *Call) Stdin() io.Reader { return c.shell.in }

// LinesToEnd reads a transaction's operations from the following lines, up to the line "end",
// skipping comments and blank lines. In the shell or a script, a missing "end" is an error; a
// single command also accepts the end of input. All lines are read before any is parsed, so that
// after a mistake the remaining lines do not run as commands.
func (c *Call) LinesToEnd() (lines []string, err error) {
	next := c.shell.nextLine
	if c.shell.mode == oneShot {
		input := parse.NewLines(c.shell.in)
		next = func(context.Context, string) (string, error) { return input.Next() }
		if render.IsTerminal(c.shell.in) {
			c.Out.Note("enter one operation per line, then \"end\" to run them")
		}
	}
	for number := 1; ; number++ {
		line, err := next(c.Ctx, c.verb.Name+"> ")
		line = strings.TrimSpace(line)
		switch {
		case errors.Is(err, io.EOF) && c.shell.mode != oneShot:
			return nil, &parse.UsageError{Text: c.verb.Name + ": the line \"end\" is missing: nothing was done"}
		case errors.Is(err, io.EOF), err == nil && line == "end":
			return lines, nil
		case err != nil:
			return nil, err
		case line != "" && line[0] != '#':
			if err := parse.CheckUTF8(line); err != nil {
				return nil, &parse.UsageError{Text: fmt.Sprintf("%s, line %d: %v", c.verb.Name, number, err)}
			}
			lines = append(lines, line)
		}
	}
}
