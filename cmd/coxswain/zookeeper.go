package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"

	"github.com/mattn/go-isatty"
	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/preflight"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/takeover"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
)

func zooKeeperCommand() *cli.Command {
	return &cli.Command{
		Name:  "zookeeper",
		Usage: "take over from a running ZooKeeper, or hand back",
		Description: `Replaces ZooKeeper on its own machines and ports. Clients keep their sessions,
locks and watches. With members a (the leader), b and c:

   all$ coxswain zookeeper config zoo.cfg --allow-anonymous > my.yaml
   all$ coxswain zookeeper check zoo.cfg --config my.yaml
   all$ coxswain serve --config my.yaml --zookeeper-config zoo.cfg --take-over
   a$   coxswain zookeeper follow zoo.cfg
   c$   coxswain zookeeper retire zoo.cfg && systemctl stop zookeeper
   a$   coxswain zookeeper retire zoo.cfg && systemctl stop zookeeper
   b$   coxswain zookeeper retire zoo.cfg && systemctl stop zookeeper

Stopping a is the switch. Every command prints the next step, refuses an unsafe
order and can be run again. cox status shows the phase and lag. Afterwards,
my.yaml alone configures the server. Omit --allow-anonymous if ZooKeeper
demands SASL or a certificate from every client.`,
		OnUsageError: wrongUsage,
		Action: func(c *cli.Context) error {
			if c.NArg() > 0 {
				return usageError{fmt.Errorf("unknown command %q: want config, check, try, follow, retire, abort or hand-back", c.Args().First())}
			}
			return cli.ShowSubcommandHelp(c)
		},
		Subcommands: []*cli.Command{
			{
				Name: "config", Usage: "print the equivalent coxswain configuration", ArgsUsage: "ZOO.CFG",
				Description: "Translates zoo.cfg and the options of the running JVM, and adds the given flags\nof coxswain serve. Once the member is retired, it asks the running server.",
				Flags: slices.Concat([]cli.Flag{
					&cli.StringFlag{Name: "copy-to", Usage: "copy key stores, the JAAS file and keytabs to `DIR`, and refer to the copies"},
				}, auditFlags(), serveFlags()),
				OnUsageError: wrongUsage, Action: printEquivalent,
			},
			{
				Name: "check", Usage: "report what would block a take-over, and estimate the pause", ArgsUsage: "ZOO.CFG",
				Description: "Changes nothing. Run it beside every member, with the flags for coxswain serve.\nExits with status 1 if it finds a problem.",
				Flags:       slices.Concat(auditFlags(), serveFlags(), []cli.Flag{jsonFlag()}), OnUsageError: wrongUsage, Action: checkZooKeeper,
			},
			{
				Name: "try", Usage: "serve a disposable copy, to test clients' logins", ArgsUsage: "ZOO.CFG",
				Description: "Takes the flags for coxswain serve, and serves a copy of this member's nodes on\nother ports until Ctrl-C. It logs each login and rejection. Connect only test\ninstances: locks in the copy exclude nobody in ZooKeeper.",
				Flags: append([]cli.Flag{
					&cli.StringFlag{Name: "port-offset", Value: "10000", DefaultText: "10000", Usage: "add this `NUMBER` to ZooKeeper's client ports"},
				}, serveFlags()...),
				OnUsageError: wrongUsage, Action: tryZooKeeper,
			},
			migrationCommand("follow", "copy this member until it stops, then switch",
				"Run it beside one voter, preferably the leader, and leave it running.\nIt exits with status 0 once coxswain serves.",
				func(c *cli.Context, o *takeover.Operator) error { return o.Follow(c.Context, c.Bool("ignore-digest")) },
				append(auditFlags(), &cli.BoolFlag{Name: "ignore-digest", Usage: "proceed even if the files do not match ZooKeeper's own digest"})...),
			migrationCommand("retire", "keep this member from restarting",
				"Rewrites myid. Stop the member if, and only if, this exits with status 0.", retireMember,
				append(auditFlags(), &cli.StringFlag{Name: "dead", Usage: "instead, promise that the lost member with this `ID` will not run again"})...),
			migrationCommand("abort", "give up a take-over or hand-back in progress",
				"Before the switch, run it beside every retired member and start ZooKeeper.\nDuring a hand-back, run it once to make coxswain serve again.",
				func(c *cli.Context, o *takeover.Operator) error { return o.Abort(c.Context) }),
			migrationCommand("hand-back", "return the data and sessions to ZooKeeper",
				"Run it beside every member. The commands wait for each other, freeze the\ncluster and install a snapshot. ZooKeeper's old files are renamed, not deleted.\n\n"+
					"   coxswain zookeeper hand-back zoo.cfg && systemctl start zookeeper",
				handBack,
				&cli.BoolFlag{Name: "yes", Usage: "do not ask, and proceed even if a lock could end up with two holders"},
				&cli.BoolFlag{Name: "dry-run", Usage: "only report what cannot go back, and estimate the pause"},
				&cli.BoolFlag{Name: "allow-unprotected", Usage: "confirm that nodes may lose the protection of logins and roles"}),
		},
	}
}

// localZooKeeper reads the zoo.cfg that is the command's argument.
func localZooKeeper(c *cli.Context) (*zoocfg.Server, error) {
	if c.NArg() != 1 {
		return nil, usageError{fmt.Errorf("usage: coxswain zookeeper %s ZOO.CFG", c.Command.Name)}
	}
	local, err := zoocfg.ReadServer(c.Args().First(), os.Getenv)
	if err != nil {
		return nil, usageError{err}
	}
	return local, nil
}

func auditFlags() []cli.Flag {
	return []cli.Flag{
		&cli.BoolFlag{Name: "trust-settings", Usage: "rely on zoo.cfg and SERVER_JVMFLAGS if the running JVM's options cannot be verified"},
		envFlag("ignore-settings", "", "proceed without these unknown or unsupported ZooKeeper `KEYS`, separated by commas"),
	}
}

func auditOf(c *cli.Context, local *zoocfg.Server) takeover.Audit {
	ignored, _ := words(c.String("ignore-settings")) // never fails
	return takeover.Audit{Trust: c.Bool("trust-settings"), Ignored: ignored, Observe: func(explicit map[string]string) (*zoocfg.Running, error) {
		given := map[string]string{"take-over": "true"}
		maps.Copy(given, explicit)
		return local.Observe(given, os.Getenv)
	}}
}

// serverBeside returns a client for the admin socket of the coxswain server that takes over from
// the ZooKeeper member local.
func serverBeside(c *cli.Context, local *zoocfg.Server) (*operator, error) {
	dir := zoocfg.DefaultDataDir(local.DataDir)
	if !exists(dir) && exists(packagedDataDir) {
		dir = packagedDataDir
	}
	return newOperator(c, dir)
}

func serverSettings(c *cli.Context, local *zoocfg.Server) (*zoocfg.Settings, error) {
	socket, err := serverBeside(c, local)
	if err != nil {
		return nil, err
	}
	return (&takeover.Operator{Local: local, Do: socket.do}).Settings(c.Context)
}

func migrationCommand(name, usage, description string, run func(*cli.Context, *takeover.Operator) error, flags ...cli.Flag) *cli.Command {
	action := func(c *cli.Context) error {
		local, err := localZooKeeper(c)
		if err != nil {
			return err
		}
		socket, err := serverBeside(c, local)
		if err != nil {
			return err
		}
		var stop context.CancelFunc
		c.Context, stop = signal.NotifyContext(c.Context, os.Interrupt, syscall.SIGTERM)
		defer stop()
		// Keep running if the terminal is lost, because clients may be paused until this command
		// finishes.
		signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE)
		progress := newProgress(os.Stderr)
		defer progress.end()
		err = run(c, &takeover.Operator{
			Local: local, Audit: auditOf(c, local), Do: socket.do, Reread: func() (*zoocfg.Server, error) { return localZooKeeper(c) },
			Progress: func(text string) { progress.print(func() string { return text }) },
			Print: func(line string) {
				progress.end()
				fmt.Fprintln(c.App.Writer, line)
			},
		})
		if err != nil && c.Context.Err() != nil {
			return errors.New("interrupted; run the command again to resume, or run coxswain zookeeper abort")
		}
		return err
	}
	return &cli.Command{
		Name: name, Usage: usage, Description: description, ArgsUsage: "ZOO.CFG", OnUsageError: wrongUsage, Action: action,
		Flags: append(flags, configFlag(), envFlag("data-dir", "", "the server's data `DIR`, if it is neither the default nor /var/lib/coxswain")),
	}
}

func retireMember(c *cli.Context, o *takeover.Operator) error {
	if !c.IsSet("dead") {
		return o.Retire(c.Context)
	}
	id, err := strconv.ParseUint(c.String("dead"), 10, 63)
	if err != nil {
		return usageError{fmt.Errorf("--dead: want the N of a server.N in zoo.cfg, not %q", c.String("dead"))}
	}
	return o.DeclareDead(c.Context, id)
}

func handBack(c *cli.Context, o *takeover.Operator) error {
	options := takeover.HandBackOptions{DryRun: c.Bool("dry-run"), AllowUnprotected: c.Bool("allow-unprotected"), Yes: c.Bool("yes")}
	// Prompt only in the foreground and on a terminal. Reading would suspend a background job, and
	// the user would not see a redirected prompt.
	foreground, err := unix.IoctlGetInt(int(os.Stdin.Fd()), unix.TIOCGPGRP)
	if err == nil && foreground == unix.Getpgrp() && isatty.IsTerminal(os.Stderr.Fd()) {
		options.Confirm = func(question string) bool {
			answer := make(chan bool, 1)
			go func() { answer <- confirmed(os.Stdin, os.Stderr, question) }() // the read cannot be canceled
			select {
			case yes := <-answer:
				return yes
			case <-c.Context.Done():
				return false
			}
		}
	}
	return o.HandBack(c.Context, options)
}

// takeOverOptions returns the settings of a server that takes over from the command's zoo.cfg.
func takeOverOptions(c *cli.Context) (*options, error) {
	given := givenSettings(c)
	given["zookeeper-config"], given["take-over"] = c.Args().First(), "true"
	return loadOptions(given)
}

func tryZooKeeper(c *cli.Context) error {
	local, err := localZooKeeper(c)
	if err != nil {
		return err
	}
	offset, err := strconv.Atoi(c.String("port-offset"))
	if err != nil || offset == 0 {
		return usageError{fmt.Errorf("--port-offset: want a number other than 0, not %q", c.String("port-offset"))}
	}
	o, err := takeOverOptions(c)
	if err != nil {
		return usageError{err}
	}
	ctx, stop := signal.NotifyContext(c.Context, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	defer stop()
	log := zerolog.New(zerolog.SyncWriter(o.logStyle.to(os.Stderr))).Level(zerolog.DebugLevel).With().Timestamp().Logger()
	return takeover.Try(ctx, local, &o.Config, offset, log)
}

func checkZooKeeper(c *cli.Context) error {
	local, err := localZooKeeper(c)
	if err != nil {
		return err
	}
	o, err := takeOverOptions(c)
	if err == nil {
		_, err = o.Config.Check()
	}
	var findings []preflight.Finding
	if err != nil {
		findings = append(takeover.Check(c.Context, local, nil, nil, auditOf(c, local)), preflight.New("settings", preflight.Problem, "%v", err))
	} else {
		findings = append(takeover.Check(c.Context, local, &o.Config, &o.sources, auditOf(c, local)), certificatesOf(o.Config)...)
		findings = append(findings, accessOf(o, o.Config, clusterMode{LoginRequired: new(false)}))
		findings = append(findings, portsOf(c.Context, o, o.Config)...)
	}
	switch err := reportFindings(c, o, findings); {
	case errors.Is(err, errProblems):
		return errors.New("the take-over would fail or lose sessions; fix the problems listed above")
	case err != nil || c.Bool("json"):
		return err
	}
	_, err = fmt.Fprintln(c.App.Writer, "Next: start coxswain serve --zookeeper-config ZOO.CFG --take-over beside every member")
	return err
}
