package command

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/endpoint"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
)

func loginVerb() *Verb {
	return &Verb{
		Name: "login", Args: "USER", ArgsMin: 1, ArgsMax: 2,
		Options: []parse.Option{
			parse.Setting("", "password-file", "FILE", "read the password from the file's first line instead of prompting"),
			parse.Setting("", "token-file", "FILE", "read a token from the file's first line"),
		},
		Aliases: []string{"addauth"}, TimeoutPerRequest: true, InSession: true, Group: "Access",
		Summary: "log in with a new session",
		Details: `Closes the current session, removing its ephemeral nodes and watches. Use --user to log in for a
single command or when starting the shell.

  login alice`,
		Run: runLogin,
	}
}

func runLogin(c *Call) error {
	if c.Args[0] == "digest" { // zkCli's syntax: addauth digest bob:PASSWORD
		return c.Misuse("login USER asks for the password of a cluster user; nodes with digest ACLs require an administrator")
	}
	if len(c.Args) > 1 {
		return c.Misuse("login USER asks for the password: a command line would expose it to other users")
	}
	l, err := endpoint.NewLogin("--", c.Args[0], c.Values["password-file"], c.Values["token-file"])
	if err != nil {
		return err
	}
	l.Insecure = c.shell.Login.Insecure
	before := c.shell.Login
	c.shell.Login = l
	if err := c.shell.AskPassword(c.AskSecret); err != nil {
		c.shell.Login = before
		return err
	}
	return c.reconnect(c.shell.Servers, c.shell.Root)
}
