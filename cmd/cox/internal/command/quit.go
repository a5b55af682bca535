package command

func quitVerb() *Verb {
	return &Verb{
		Name:    "quit",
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
