package command

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

func redoVerb() *Verb {
	return &Verb{
		Name: "redo", Args: "NUMBER", ArgsMin: 1, ArgsMax: 1,
		atPrompt: true, TimeoutPerRequest: true, Group: "Session",
		Summary: "rerun a command from the history",
		Details: `  redo 3`,
		Run:     runRedo,
	}
}

func runRedo(c *Call) error {
	commands := c.shell.history.commands
	n, err := usertext.Uint(c.Args[0])
	if err != nil || n < 1 || n > uint64(len(commands)) {
		return c.Misuse("redo takes the number of a command in the history, not %q", c.Args[0])
	}
	line := commands[n-1]
	words, err := parse.CommandLine(line)
	if err != nil {
		return err
	}
	if words[0].Text == c.verb.Name {
		return c.Misuse("command %d is itself a redo", n)
	}
	if c.Out.JSON {
		c.Out.Note("%s", line)
	} else {
		c.Out.Printf("%s\n", line)
	}
	return c.shell.execute(c.Ctx, words)
}
