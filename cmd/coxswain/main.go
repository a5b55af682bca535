// Command coxswain is the server and its administration tool. "coxswain serve" starts a server,
// "members" shows and changes its cluster, "backup" saves its data, and "restore" creates a new
// cluster from a backup. "import" copies ZooKeeper's data, and "zookeeper" takes over from a
// running ZooKeeper.
//
// "coxswain help serve" lists the flags, each of which is also an environment variable and a
// configuration file key. The exit status is 0 on success or after an orderly stop, 1 on an error
// or if backups differ, and 2 on a usage error.
package main

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/base/buildinfo"
)

func main() {
	stderr := newLogQueue(os.Stderr)
	status := run(os.Args, stderr)
	stderr.close(exitFlushWait)
	os.Exit(status)
}

// usageError is a mistake in the command line, the environment or the configuration file.
type usageError struct{ error }

func newApp(stderr *logQueue) *cli.App {
	return &cli.App{
		DisableSliceFlagSeparator: true, // etcd keys and node names may contain commas

		Name:        "coxswain",
		Usage:       "a Raft-replicated coordination service: znodes, sessions, watches and locks",
		Description: "Start a server with defaults, keeping its data in ./coxswain-data:\n\n   coxswain serve\n\nand connect with the shell:\n\n   cox",
		Version:     buildinfo.Read().String(),
		Commands:    commands(stderr),
		// Errors are printed here, once, and not by the library.
		ExitErrHandler: func(*cli.Context, error) {},
		OnUsageError:   wrongUsage,
		Action: func(c *cli.Context) error {
			if c.NArg() > 0 {
				return usageError{fmt.Errorf("unknown command %q: want serve, members, health, check, config, reload, backup, restore, import, zookeeper, tls, rollout or version (see coxswain help)", c.Args().First())}
			}
			return cli.ShowAppHelp(c)
		},
	}
}

// run executes a command line and returns the exit status. It prints errors to stderr.
func run(args []string, stderr *logQueue) int {
	unsetEmptyVariables()
	app := newApp(stderr)
	err := app.Run(flagsFirst(helpLast(args, app.Commands), app.Commands))
	if err == nil {
		return 0
	}
	if errors.Is(err, errDifferent) {
		return 1
	}
	fmt.Fprintln(stderr, "coxswain:", strings.ReplaceAll(err.Error(), "\n", "\n          "))
	var failed serveError
	if errors.As(err, &failed) && failed.style == styleJSON {
		zerolog.SetGlobalLevel(zerolog.ErrorLevel) // override --log-level
		log := newLogger(zerolog.ErrorLevel, failed.style, stderr)
		log.Error().Err(err).Msg("the server has failed")
	}
	var usage usageError
	if errors.As(err, &usage) {
		return 2
	}
	return 1
}

func commands(stderr *logQueue) []*cli.Command {
	return []*cli.Command{
		serveCommand(stderr), membersCommand(stderr), healthCommand(), checkCommand(), configCommand(), reloadCommand(), backupCommand(),
		restoreCommand(stderr), importCommand(), zooKeeperCommand(), tlsCommand(), rolloutCommand(stderr), versionCommand(),
		completionCommand(),
	}
}

func versionCommand() *cli.Command {
	return &cli.Command{Name: "version", Usage: "print the version", Action: func(c *cli.Context) error {
		cli.ShowVersion(c)
		return nil
	}}
}
