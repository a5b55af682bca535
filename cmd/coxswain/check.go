package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"slices"
	"text/tabwriter"

	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/preflight"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/base/wholefile"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
	"github.com/coxswain-io/coxswain/internal/ports/admin"
	"github.com/coxswain-io/coxswain/internal/service/backup/archive"
	"github.com/coxswain-io/coxswain/server"
)

// errProblems is returned by a check after it has printed its problems.
var errProblems = errors.New("this server would not start or would not work as configured; fix the problems listed above")

func checkCommand() *cli.Command {
	return &cli.Command{
		Name:  "check",
		Usage: "check settings, files, disk, addresses and clock",
		Description: `Accepts the same flags, variables and configuration file as coxswain serve,
and reports problems that would affect that server:

   coxswain check --config /etc/coxswain.yaml --data-dir /var/lib/coxswain

Run it as the server's user; the server may be running. If it is stopped, its
log and snapshot are verified too. Exits with status 1 if it finds a problem
and 2 if the settings are invalid.`,
		Flags: append(serveFlags(), jsonFlag()), CustomHelpTemplate: groupedHelp(),
		OnUsageError: wrongUsage,
		Action: func(c *cli.Context) error {
			if c.NArg() > 0 {
				return usageError{fmt.Errorf("check takes the flags of serve only, not %q", c.Args().First())}
			}
			o, err := localOptions(c)
			if err != nil {
				return err
			}
			return reportFindings(c, o, findingsOf(o, runningMode(c, o.DataDir)))
		},
	}
}

// reportFindings prints findings and the configuration warnings. Any problem yields errProblems.
func reportFindings(c *cli.Context, o *options, findings []preflight.Finding) error {
	for _, text := range o.overridden {
		findings = append(findings, preflight.New("config", preflight.Warning, "%s", text))
	}
	if err := printFindings(c.App.Writer, findings, c.Bool("json")); err != nil {
		return err
	}
	for _, f := range findings {
		if f.Result == preflight.Problem {
			return errProblems
		}
	}
	return nil
}

func printFindings(out io.Writer, findings []preflight.Finding, asJSON bool) error {
	if asJSON {
		return printJSON(out, findings)
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, f := range findings {
		fmt.Fprintf(table, "%s\t%s\t%s\n", f.Result, f.Subject, f.Text)
	}
	return table.Flush()
}

// findingsOf runs all checks for a server with the settings in o.
func findingsOf(o *options, mode clusterMode) []preflight.Finding {
	ctx, config := context.Background(), o.Config
	lowered, err := config.Check()
	if err != nil {
		return []preflight.Finding{preflight.New("settings", preflight.Problem, "%v", err)}
	}
	members := config.Members
	var findings []preflight.Finding
	if err := checkOwner(config.DataDir); err != nil {
		findings = append(findings, preflight.New("data directory", preflight.Problem, "%v", err))
	} else {
		known, err := config.CheckDataDir()
		findings = append(findings, membersOf(config, known, err))
		if known != nil && err == nil {
			members = known
			if err := consensus.CompareMembers(config.DataDir, config.ID, known, config.Members); err != nil && !config.Join {
				findings = append(findings, preflight.New("settings", preflight.Warning, "%v If it is, update or remove --members", err))
			}
		}
	}
	if lowered != "" {
		findings = append(findings, preflight.New("open files", preflight.Warning, "%s", lowered))
	} else {
		findings = append(findings, preflight.New("open files", preflight.OK, "enough for %d connections", config.ConnectionsMax))
	}
	findings = append(findings, preflight.Directory(config.DataDir)...)
	// If FreeDisk fails, the directory check has already reported a problem.
	if free, err := consensus.FreeDisk(preflight.Existing(config.DataDir)); err == nil {
		findings = append(findings, preflight.Space(free, config.DiskWatermark))
	}
	findings = append(findings, accessOf(o, config, mode))
	findings = append(findings, importOf(config, mode)...)
	findings = append(findings, filesOf(config)...)
	findings = append(findings, certificatesOf(config)...)
	findings = append(findings, preflight.Overlaps(o.listenAddrs())...)
	findings = append(findings, portsOf(ctx, o, config)...)
	findings = append(findings, preflight.Members(ctx, members, config.ID)...)
	return append(findings, preflight.Clock())
}

// membersOf returns a finding about the server's ID and cluster size. known lists the members
// recorded in the data directory, and is nil before the first start. err is the reason that the
// server would reject that directory, if any.
func membersOf(config server.Config, known map[uint64]string, err error) preflight.Finding {
	var refusal *consensus.Refusal
	switch n := len(config.Members); {
	case errors.As(err, &refusal) && refusal.Reason == consensus.ReasonRaftAddr && len(known) > 1:
		// A changed Raft address is only a warning, because the peers may already have been told
		// the new one.
		return preflight.New("settings", preflight.Warning, "%v", err)
	case err != nil:
		return preflight.New("settings", preflight.Problem, "%v", err)
	case known != nil:
		return preflight.New("settings", preflight.OK, "server %d of a cluster of %d", config.ID, len(known))
	case config.Join:
		return preflight.New("settings", preflight.OK, "server %d joins a cluster", config.ID)
	case n%2 == 0:
		return preflight.New("settings", preflight.Warning, "%s", evenMembers(n))
	default:
		return preflight.New("settings", preflight.OK, "server %d of a cluster of %d", config.ID, n)
	}
}

// importOf warns about ZooKeeper data that the cluster may still need. That is not a problem,
// because the server must start for the import to run.
func importOf(config server.Config, mode clusterMode) []preflight.Finding {
	pending := slices.ContainsFunc(mode.Problems, func(p health.Problem) bool { return p.Code == health.ImportPending })
	if config.ZooKeeper.ImportCommand == "" || mode.Ready && !pending {
		return nil
	}
	when := "if the cluster has never had nodes, "
	if pending {
		when = ""
	}
	return []preflight.Finding{preflight.New("ZooKeeper data", preflight.Warning,
		"%sZooKeeper clients are rejected until it is imported: %s", when, config.ZooKeeper.ImportAdvice())}
}

// filesOf checks the super user file, audit log and backup directory. A server starts even if they
// are unusable, but then lacks those features.
func filesOf(config server.Config) (findings []preflight.Finding) {
	superUser, auditLog, backups := config.CheckFiles()
	if free, err := consensus.FreeDisk(config.BackupDir); backups == nil && err == nil {
		backups = archive.CheckSpace(free, config.DiskWatermark)
	}
	for _, file := range []struct {
		setting, name string
		err           error
	}{{"super-user-file", config.SuperUserFile, superUser}, {"audit-log", config.AuditLog, auditLog}, {"backup-dir", config.BackupDir, backups}} {
		switch {
		case file.name == "":
		case file.err == nil && file.setting == "super-user-file":
			findings = append(findings, superUserFinding(file.name))
		case file.err == nil:
			findings = append(findings, preflight.New(file.setting, preflight.OK, "%s can be used", file.name))
		case file.setting == "super-user-file" && errors.Is(file.err, fs.ErrNotExist):
			// A missing file is only a warning, because it may be created later.
			findings = append(findings, preflight.New(file.setting, preflight.Warning, "%v: it cannot be used to log in", file.err))
		default:
			findings = append(findings, preflight.New(file.setting, preflight.Problem, "%v", file.err))
		}
	}
	return findings
}

// superUserFinding describes a super user file that the server accepts.
func superUserFinding(name string) preflight.Finding {
	const setting = "super-user-file"
	content, err := wholefile.Read(name)
	if err != nil {
		return preflight.New(setting, preflight.Problem, "%v", err)
	}
	if doubt := usertext.PasswordDoubt(content); doubt != "" {
		return preflight.New(setting, preflight.Warning, "%s can be used, but %s", name, doubt)
	}
	return preflight.New(setting, preflight.OK, "%s can be used", name)
}

// certificatesOf checks the certificates of all ports.
func certificatesOf(config server.Config) (findings []preflight.Finding) {
	check := func(name string, files tlsfiles.Files, credentials *tlsfiles.Credentials, err error) {
		findings = append(findings, preflight.Certificate(name, credentials, err))
		if tlsfiles.OpenToOthers(files.Key) {
			findings = append(findings, preflight.New(name, preflight.Warning, "%s is world-readable: chmod 600 it", files.Key))
		}
	}
	if files := config.ClientTLS; files.Cert != "" {
		credentials, err := tlsfiles.Load(files, "client port", zerolog.Nop())
		check("clients' certificate", files, credentials, err)
	}
	if files := config.ZooKeeper.TLS; files.Cert != "" {
		credentials, err := tlsfiles.LoadZooKeeper(files, zerolog.Nop())
		check("ZooKeeper certificate", files, credentials, err)
		if err == nil {
			for _, warning := range credentials.LegacyWarnings() {
				findings = append(findings, preflight.New("ZooKeeper certificate", preflight.Warning, "%s", warning))
			}
		}
	}
	if files := config.TLS; files.Cert != "" {
		credentials, err := tlsfiles.LoadRaft(files, config.AdvertiseRaftAddr, zerolog.Nop())
		check("raft certificate", files, credentials, err)
	}
	return findings
}

// portsOf checks that the listen addresses are available, unless the server is already running.
func portsOf(ctx context.Context, o *options, checked server.Config) (findings []preflight.Finding) {
	if name, err := admin.SocketPath(o.DataDir); err == nil {
		if socket, err := net.Dial("unix", name); err == nil {
			_ = socket.Close() // the connection was only a probe
			return []preflight.Finding{preflight.New("addresses", preflight.OK, "the server runs, and listens on them")}
		}
	}
	addrs := o.listenAddrs()
	addrs["client-addr"], addrs["raft-addr"] = checked.ClientAddr, checked.RaftAddr // with defaults applied
	if o.httpOptional {
		addrs["http-addr"] = "" // the server starts even if the port is taken
	}
	if o.ZooKeeper.TakeOver {
		// Skip these ports, because ZooKeeper holds them until the take-over.
		addrs["zookeeper-addr"], addrs["zookeeper-secure-addr"] = "", ""
	}
	for _, name := range listenSettings {
		if addrs[name] != "" {
			findings = append(findings, preflight.Port(ctx, name, addrs[name]))
		}
	}
	return findings
}
