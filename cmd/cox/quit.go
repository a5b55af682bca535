package main

import "github.com/coxswain-io/coxswain/cmd/cox/internal/parse"

func quitVerb() *verb {
	return &verb{
		Syntax:  parse.Syntax{Name: "quit"},
		aliases: []string{"exit"}, inSession: true, group: "Session",
		offline: true,
		summary: "close the session and exit (Ctrl-D)",
		details: `  quit`,
		run: func(c *call) error {
			c.shell.quit = true
			return nil
		},
	}
}
