package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/buildinfo"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/backup"
	"github.com/coxswain-io/coxswain/server/backup/archive"
	"github.com/coxswain-io/coxswain/server/consensus"
)

func restoreCommand(stderr *logQueue) *cli.Command {
	return &cli.Command{
		Name:      "restore",
		Usage:     "restore a backup into a new cluster's data directory",
		ArgsUsage: "FILE",
		Description: `Restore the same backup on every server before starting any of them:

   coxswain restore app.backup --data-dir d --id 1 \
       --members 1=a:7182,2=b:7182,3=c:7182

Then start each server with the same --id, --members and Raft address. The
new cluster can differ from the old one in size and hosts. If FILE is a
--backup-dir, its newest backup is restored, unless it holds backups of
different clusters.

Sessions and ephemeral nodes are not restored; existing clients must open new
sessions. Never restart a server from the old cluster.`,
		Flags: []cli.Flag{
			envFlag("data-dir", dataDirDefault, "restore into `DIR`, which must be new or empty"),
			envFlag("id", "1", "server ID in the new cluster, a positive `NUMBER`"),
			envFlag("members", "", "the new cluster's Raft addresses as `1=HOST:PORT,2=…`, identical on every server; omit for a single-server cluster"),
			envFlag("raft-addr", "127.0.0.1:7182", "`HOST:PORT` that peers dial; not needed with --members"),
			&cli.BoolFlag{Name: "replace", Usage: "if DIR holds a stopped server's data, rename it to DIR.until-TIME first"},
		},
		OnUsageError: wrongUsage,
		Action:       func(c *cli.Context) error { return restore(c, stderr) },
	}
}

func restore(c *cli.Context, stderr *logQueue) error {
	if c.NArg() != 1 {
		return usageError{errors.New("usage: coxswain restore FILE --data-dir DIR [--id NUMBER --members 1=HOST:PORT,2=…]")}
	}
	o, err := loadOptions(givenSettings(c))
	if err != nil {
		return usageError{err}
	}
	log := newLogger(zerolog.WarnLevel, styleText, stderr)
	config := server.Config{
		DataDir: o.DataDir, ID: o.ID, Members: o.Members, RaftAddr: o.RaftAddr, Log: &log,
		Version: buildinfo.Read().Version,
	}
	if addr, ok := config.Members[config.ID]; ok && !c.IsSet("raft-addr") {
		config.RaftAddr = addr
	}
	name := c.Args().First()
	if isBackupDir(name) {
		if name, err = archive.Newest(name); err != nil {
			return err
		}
	}
	undo := func() error { return nil }
	var header backup.Header
	err = withBackupFile(name, func(file io.Reader) (err error) {
		// A restore that is killed while it waits for input must leave the data in place.
		in := bufio.NewReader(file)
		if _, err := in.Peek(1); err != nil && err != io.EOF {
			return err
		}
		if c.Bool("replace") {
			moveBack, err := moveDataAside(config.DataDir)
			if err != nil {
				return err
			}
			undo = moveBack
		}
		header, err = server.Restore(config, in)
		return err
	})
	if err != nil {
		return errors.Join(err, undo())
	}
	_, err = fmt.Fprintf(os.Stdout, "%s has the data of %s (%s), for server %d: start it when all servers of the new cluster are restored\n",
		config.DataDir, header.Time.Local().Format("2006-01-02 15:04:05"), nodesText(header.Nodes), config.ID)
	return err
}

// moveDataAside renames dir if a stopped server's data is in it, even damaged. undo deletes whatever
// has taken its place and renames it back.
func moveDataAside(dir string) (undo func() error, _ error) {
	if err := consensus.CheckUnused(dir); err != nil {
		return nil, err
	}
	if id, err := consensus.StoredID(dir); id == 0 && !errors.Is(err, consensus.ReasonIdentity) {
		return func() error { return nil }, err
	}
	aside := filepath.Clean(dir) + time.Now().UTC().Format(".until-20060102T150405Z")
	if err := os.Rename(dir, aside); err != nil {
		return nil, err
	}
	return func() error {
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
		return os.Rename(aside, dir)
	}, nil
}
