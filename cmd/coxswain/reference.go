//go:build reference

package main

import (
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/frontend/reference"
)

func init() {
	app := newApp(nil)
	reference.PrintAndExit(reference.Command{
		Name: app.Name, Summary: app.Usage, Usage: "coxswain COMMAND [OPTIONS]",
		Text:    app.Description + "\n\nExit status: 0 on success or after an orderly stop, 1 on failure or if backups differ, and 2 on a usage error.",
		Options: describeFlags([]cli.Flag{cli.VersionFlag}),
	}, describeCommands(app.Name, app.Commands))
}

func describeCommands(parent string, commands []*cli.Command) (all []reference.Command) {
	for _, c := range commands {
		name := parent + " " + c.Name
		described := reference.Command{Name: name, Summary: c.Usage, Usage: name, Text: c.Description}
		if len(c.Subcommands) > 0 && c.ArgsUsage == "" {
			described.Usage += " COMMAND"
		}
		if len(c.VisibleFlags()) > 0 {
			described.Usage += " [OPTIONS]"
		}
		described.Usage = strings.TrimSpace(described.Usage + " " + c.ArgsUsage)
		described.Options = describeFlags(c.VisibleFlags())
		all = append(all, described)
		all = append(all, describeCommands(name, c.Subcommands)...)
	}
	return all
}

func describeFlags(flags []cli.Flag) (all []reference.Option) {
	for _, f := range flags {
		syntax, help, _ := strings.Cut(f.String(), "\n") // see help.go
		all = append(all, reference.Option{Syntax: syntax, Help: help})
	}
	return all
}
