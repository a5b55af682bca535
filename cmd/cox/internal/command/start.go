package command

import (
	"context"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/urfave/cli/v2"
)

func init() { cli.HelpFlag = nil } // cox defines its own --help, which also covers commands

// Main is the whole program. It returns the exit status. Canceling ctx interrupts it.
func Main(ctx context.Context, verbs []*Verb, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	s := &shell{in: stdin, verbs: verbs, out: render.New(stdout, stderr)}
	status := ExitDone
	app := &cli.App{
		Name: "cox", HideHelp: true, HideVersion: true, HideHelpCommand: true,
		Writer: stdout, ErrWriter: io.Discard,
		Flags: globalFlags(),
		OnUsageError: func(_ *cli.Context, err error, _ bool) error {
			// The flags could not be parsed, so look for --json in the raw arguments.
			s.out.JSON = slices.Contains(args, "--json")
			hint := "cox help lists the options"
			if strings.HasSuffix(err.Error(), ": -client-configuration") { // a zkCli option
				hint = "--ca, --cert and --key are for TLS, --user logs in"
			}
			return &parse.UsageError{Text: err.Error() + " (" + hint + ")"}
		},
		ExitErrHandler: func(*cli.Context, error) {}, // errors are printed below, once
		Action: func(c *cli.Context) error {
			var err error
			status, err = s.start(ctx, c, render.IsTerminal(stdin))
			return err
		},
	}
	if err := app.Run(args); err != nil {
		return s.failed(err, 0)
	}
	return status
}

// start runs a single command, a script or the interactive shell, as the command line selects.
func (s *shell) start(ctx context.Context, c *cli.Context, terminal bool) (int, error) {
	if err := s.configure(c); err != nil {
		return ExitUsage, err
	}
	words := parse.Bare(c.Args().Slice()...)
	switch {
	case c.Bool("help"):
		words = append(parse.Bare("help"), words...)
	case c.Bool("version"):
		words = parse.Bare("version")
	}
	if len(words) == 0 && terminal && s.out.Terminal {
		return s.runInteractive(ctx), nil
	}
	// Catch SIGPIPE, so that cox still closes its session if stdout is closed early.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	ctx, stop := run.WithSignals(ctx, run.TerminationSignals...)
	defer stop()
	s.interrupt = ctx
	if len(words) == 0 {
		s.mode = script
		return s.runScript(ctx, c.Bool("keep-going")), nil
	}
	return s.runOne(ctx, words), nil
}

// runOne runs a single command, waits for any watch that it has set, and closes the session.
func (s *shell) runOne(ctx context.Context, words []parse.Word) int {
	s.mode = oneShot
	err := s.execute(ctx, words)
	if err == nil {
		var pending string
		if pending, err = s.watches.Await(ctx); pending != "" {
			err = &run.WaitTimeoutError{Path: pending, Reason: "the watch has not fired", Exit: ExitFailed}
		}
	}
	if err == nil {
		return s.finish(s.status)
	}
	return s.finish(s.failed(err, 0))
}
