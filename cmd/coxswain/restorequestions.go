package main

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// A question is a decision that a restore leaves to the operator.
type question struct {
	text  string
	flags map[string]string // the suggested answer, by flag name
}

func (q *question) Error() string { return q.text }

// askOnce returns the first of errs that is not a [question]. Otherwise it combines all questions into
// one error, because each attempt loads the data twice. That error ends with a command that answers
// them.
func askOnce(c *cli.Context, errs ...error) error {
	var text string
	flags := map[string]string{}
	for _, f := range c.Command.Flags {
		if name := f.Names()[0]; c.IsSet(name) && name != "help" {
			flags[name] = c.String(name)
		}
	}
	for _, err := range errs {
		if q, ok := errors.AsType[*question](err); ok {
			text += "\n- " + q.text
			maps.Copy(flags, q.flags)
		} else if err != nil {
			return err
		}
	}
	if text == "" {
		return nil
	}
	command := "coxswain restore " + shellWord(c.Args().First())
	for _, f := range c.Command.Flags {
		name := f.Names()[0]
		_, isBool := f.(*cli.BoolFlag)
		switch value := flags[name]; {
		case isBool && c.Bool(name):
			command += " --" + name
		case !isBool && value != "":
			command += " --" + name + " " + shellWord(value)
		}
	}
	return errors.New("nothing was changed. Decide the following, in the same way for every server:" + text +
		"\nTo accept the suggestions, run:\n  " + command)
}

// shellWord quotes s for a POSIX shell, if necessary.
func shellWord(s string) string {
	special := func(r byte) bool {
		return !strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:,=", rune(r))
	}
	if s != "" && !slices.ContainsFunc([]byte(s), special) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
