package main

import "github.com/coxswain-io/coxswain/cmd/cox/internal/parse"

func loginVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "login", Args: "USER", ArgsMin: 1, ArgsMax: 2,
			Options: []parse.Option{
				parse.Setting("", "password-file", "FILE", "read the password from the file's first line instead of prompting"),
				parse.Setting("", "token-file", "FILE", "read a token from the file's first line"),
			},
		},
		aliases: []string{"addauth"}, timeoutPerRequest: true, inSession: true, group: "Access",
		summary: "log in with a new session",
		details: `Closes the current session, removing its ephemeral nodes and watches. Use --user to log in for a
single command or when starting the shell.

  login alice`,
		run: runLogin,
	}
}

func runLogin(c *call) error {
	if c.Args[0] == "digest" { // zkCli's syntax: addauth digest bob:PASSWORD
		return c.Misuse("login USER asks for the password of a cluster user; nodes with digest ACLs require an administrator")
	}
	if len(c.Args) > 1 {
		return c.Misuse("login USER asks for the password: a command line would expose it to other users")
	}
	l, err := newLogin("--", c.Args[0], c.Values["password-file"], c.Values["token-file"])
	if err != nil {
		return err
	}
	l.insecure = c.shell.login.insecure
	before := c.shell.login
	c.shell.login = l
	if err := c.shell.askPassword(c.askSecret); err != nil {
		c.shell.login = before
		return err
	}
	return c.reconnect(c.shell.servers, c.shell.root)
}
