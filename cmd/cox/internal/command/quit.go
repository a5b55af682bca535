package command

import "github.com/coxswain-io/coxswain/cmd/cox/internal/parse"

func quitVerb() *Verb {
	return &Verb{
		Syntax:  parse.Syntax{Name: "quit"},
		Aliases: []string{"exit"}, InSession: true, Group: "Session",
		offline: true,
		Summary: "close the session and exit (Ctrl-D)",
		Details: `  quit`,
		Run: func(c *Call) error {
			c.shell.quit = true
			return nil
		},
	}
}
