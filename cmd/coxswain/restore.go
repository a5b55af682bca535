package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/base/buildinfo"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/znode"
)

const skippedIDsNote = "New jobs do not get the IDs of lost ones.\n"

func restoreCommand(stderr *logQueue) *cli.Command {
	return &cli.Command{
		Name:      "restore",
		Usage:     "restore a backup into a new cluster's data directory",
		ArgsUsage: "FILE",
		Description: `Restore the same backup on every server before starting any of them:

   coxswain restore app.backup --data-dir d --id 1 \
       --members 1=a:7182,2=b:7182,3=c:7182

Then start each server with the same --id, --members and Raft address, or
pass the server's --config to both commands. The data directory of the Debian
package implies its configuration file. The new cluster can differ from the
old one in size and hosts. If FILE is a --backup-dir, its newest backup is
restored, unless it holds backups of different clusters.

Sessions and ephemeral nodes are not restored; existing clients must open new
sessions. Leased etcd keys get new leases. Never restart a server from the
old cluster.

The command stops, and suggests the missing options, if sequence numbers
could repeat, or if the backup may have users, tokens or permissions that
were revoked later. With --replace, it finds those in the old data.`,
		Flags: []cli.Flag{
			configFlag(),
			envFlag("data-dir", dataDirDefault, "restore into `DIR`, which must be new or empty"),
			envFlag("id", "1", "server ID in the new cluster, a positive `NUMBER`"),
			envFlag("members", "", "the new cluster's Raft addresses as `1=HOST:PORT,2=…`, identical on every server; omit for a single-server cluster"),
			envFlag("raft-addr", "127.0.0.1:7182", "`HOST:PORT` that peers dial; not needed with --members"),
			&cli.BoolFlag{Name: "replace", Usage: "if DIR holds a stopped server's data, move it to DIR.until-TIME first, or to DIR/until-TIME if DIR must stay"},
			&cli.BoolFlag{Name: "force", Usage: "with --replace: restore a cluster of one although a majority of the old cluster is available"},
			envFlag("zxid-above", "", "continue above this `ZXID` or fence, identical on every server; 0 lets fences fall"),
			sequenceGapFlag(),
			&cli.StringFlag{Name: "revoke", Usage: "remove these `RIGHTS,…` from the backup, identical on every server; all removes those that the replaced data lacks"},
			&cli.StringFlag{Name: "revive", Usage: "restore these `RIGHTS,…`, or all, even if they were revoked later"},
		},
		OnUsageError: wrongUsage,
		Action:       func(c *cli.Context) error { return restore(c, stderr) },
	}
}

func restore(c *cli.Context, stderr *logQueue) error {
	if c.NArg() != 1 {
		return usageError{errors.New("usage: coxswain restore FILE --data-dir DIR [--id NUMBER --members 1=HOST:PORT,2=…]")}
	}
	floor, err := usertext.Uint(cmp.Or(c.String("zxid-above"), "0"))
	if err != nil {
		return usageError{fmt.Errorf("--zxid-above: %w", err)}
	}
	gap, err := sequenceGap(c)
	if err != nil {
		return err
	}
	o, err := localOptions(c)
	if err != nil {
		return err
	}
	config := restoreConfig(c, o)
	config.Log = new(newLogger(zerolog.WarnLevel, styleText, stderr))
	if err := consensus.CheckUnused(config.DataDir); err != nil {
		return err
	}
	dir, err := inspectTarget(config.DataDir)
	if err != nil {
		return err
	}
	defer dir.giveToOwner()
	old := new(replacedData)
	if dir.hasData {
		// Reject the directory before any question, whose suggestions would ignore its data.
		if !c.Bool("replace") {
			return fmt.Errorf("data directory %s already contains data; add --replace to move it aside, or choose a new or empty one", config.DataDir)
		}
		// Load the old data before the backup, so that only one of them is in memory at a time.
		if old, err = checkReplaced(c, o, config); err != nil {
			return err
		}
	}
	if o.Join && len(o.Members) == 0 && old.membersQuestion == nil {
		return errRestoreJoins
	}
	if config.OutdatedMembers, err = overriddenMembers(c); err != nil {
		return err
	}
	if floor == 0 && c.IsSet("zxid-above") {
		old.zxid = 0
	}
	var header backup.Header
	var st *state.State
	err = withBackupFile(c.Args().First(), func(file io.Reader) (err error) {
		var head bytes.Buffer // the file may be a pipe
		if b, err := backup.NewReader(io.TeeReader(file, &head)); err == nil && c.Bool("replace") {
			old.traceBack(config.DataDir, b.Header)
		}
		header, st, err = backup.ReadState(io.MultiReader(&head, file))
		return err
	})
	if err != nil {
		return err
	}
	revoked, rightsErr := keepRevocations(c, st, old)
	suggested := old.suggestGap(st)
	if suggested > usualGap { // an earlier restore has needed a gap
		old.sequential = cmp.Or(old.sequential, "/")
	}
	gapErr := askSequenceGap(c, "the cluster", suggested, func() string { return cmp.Or(st.FindSequential("/"), old.sequential) })
	st.RaiseZxid(znode.Zxid(floor))
	fencesErr := keepFences(st, old.zxid, config.DataDir, len(config.Members) > 1 || old.membersQuestion != nil)
	if err := askOnce(c, old.membersQuestion, rightsErr, gapErr, fencesErr); err != nil {
		return err
	}
	st.SkipCounters("/", gap)
	if dir.hasData {
		if err := dir.moveDataAside(); err != nil {
			return err
		}
	}
	if err := server.RestoreState(config, st); err != nil {
		return errors.Join(err, dir.moveDataBack())
	}
	return describeRestore(os.Stdout, config, header, st.Level(), dir.aside, gap, revoked)
}

// restoreConfig returns the settings that the restored directory records.
func restoreConfig(c *cli.Context, o *options) server.Config {
	config := server.Config{DataDir: o.DataDir, ID: o.ID, Members: o.Members, RaftAddr: o.RaftAddr, Version: buildinfo.Read().Version}
	if !c.IsSet("raft-addr") {
		config.RaftAddr = cmp.Or(o.Members[o.ID], o.AdvertiseRaftAddr, o.RaftAddr)
	}
	return config
}

// keepFences ensures that the restored cluster's zxids, which serve as fencing tokens, continue
// above those of the replaced data. For a single server it raises the zxid if necessary. With
// several servers it asks instead, because all must be restored to the same state, so the operator
// must choose a common --zxid-above.
func keepFences(st *state.State, replaced znode.Zxid, dir string, severalServers bool) error {
	first := st.FirstZxid(time.Now().UnixMilli())
	switch {
	case first > replaced:
	case severalServers:
		return &question{
			fmt.Sprintf("the data in %s has reached zxid %d, but this backup would continue at about %d, so fences would fall. "+
				"Restore every server with the same --zxid-above, such as %[2]d; --zxid-above 0 accepts lower fences", dir, uint64(replaced), uint64(first)),
			map[string]string{"zxid-above": fmt.Sprint(uint64(replaced))},
		}
	default:
		st.RaiseZxid(replaced)
	}
	return nil
}

func describeRestore(w io.Writer, config server.Config, header backup.Header, level state.Level, aside string, gap int64, revoked []string) error {
	text := fmt.Sprintf("%s has the data of %s (%s), for server %d: start it when all servers of the new cluster are restored\n",
		config.DataDir, header.Time.Local().Format("2006-01-02 15:04:05"), nodesText(header.Nodes), config.ID)
	if len(config.Members) > 1 {
		text += "The members are " + peerquery.FormatMembers(config.Members) + ".\n"
	} else {
		text += "It is the only member. For a larger cluster, restore with --members or --config.\n"
	}
	text += "The nodes' " + mirror.Skipped(gap, true) + ".\n" + skippedIDsNote
	if len(revoked) > 0 {
		text += "These rights stay revoked: " + strings.Join(revoked, ", ") + ". Issue any replacements again.\n" +
			"If no administrator can log in, start a server with --super-user-file.\n"
	}
	if level < state.LevelFloor {
		text += fmt.Sprintf("The start raises feature level %d to %d, which releases before %s cannot open.\n", level, state.LevelFloor, state.FloorRelease)
	}
	if level < state.LevelNewest {
		text += "The feature level rises a day after the start, unless you run coxswain members level hold.\n"
	}
	if aside != "" {
		text += "The previous data is in " + aside + ".\n"
	}
	_, err := io.WriteString(w, text)
	return err
}
