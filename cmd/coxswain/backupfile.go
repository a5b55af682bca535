package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/internal/service/backup/archive"
)

// verifyCommand returns the verify command. Like inspect, it reads backup files and needs no
// server.

func verifyCommand() *cli.Command {
	return &cli.Command{
		Name: "verify", Usage: "read whole backups and check that they can be restored", ArgsUsage: "FILE...", Flags: []cli.Flag{jsonFlag()},
		OnUsageError: wrongUsage,
		Action: func(c *cli.Context) (err error) {
			if c.NArg() == 0 {
				return backupUsage(c)
			}
			for _, name := range c.Args().Slice() {
				err = errors.Join(err, withBackupFile(name, func(in io.Reader) error { return verifyBackup(c, name, in) }))
			}
			return err
		},
	}
}

func verifyBackup(c *cli.Context, name string, in io.Reader) error {
	count := &countingWriter{w: io.Discard}
	h, _, err := backup.ReadState(io.TeeReader(in, count))
	if err != nil {
		return err
	}
	if c.Bool("json") {
		report := struct {
			File string `json:"file,omitempty"` // set only when verifying several files
			backupReport
		}{backupReport: backupReport{h, count.n}}
		if c.NArg() > 1 {
			report.File = name
		}
		return printJSON(os.Stdout, report)
	}
	cluster := ""
	if h.Cluster != "" {
		cluster = ", of cluster " + h.Cluster
	}
	_, err = fmt.Printf("%s: can be restored: %s at zxid %v, %s%s\n", name, nodesText(h.Nodes), h.Zxid, sizeText(count.n), cluster)
	return err
}

func inspectCommand() *cli.Command {
	return &cli.Command{
		Name: "inspect", Usage: "show a backup's metadata", ArgsUsage: "FILE", Flags: []cli.Flag{jsonFlag()},
		Description:  "If FILE is a --backup-dir, lists the newest backup of each cluster in it.",
		OnUsageError: wrongUsage,
		Action: func(c *cli.Context) error {
			if c.NArg() == 1 && isBackupDir(c.Args().First()) {
				return inspectDir(c)
			}
			return withBackup(c, 1, func(in io.Reader) error {
				count := &countingWriter{w: io.Discard}
				r, err := backup.NewReader(io.TeeReader(in, count))
				if err == nil {
					_, err = io.Copy(io.Discard, r)
				}
				if err != nil {
					return err
				}
				h := r.Header
				if c.Bool("json") {
					return printJSON(os.Stdout, backupReport{h, count.n})
				}
				_, err = fmt.Printf("time      %s\nzxid      %v\nnodes     %d\ndata      %s\nsessions  %d\nfile      %s, format %d\nserver    %d, version %s\ndigest    %s\ncluster   %s\n",
					h.Time.Local().Format("2006-01-02 15:04:05 -0700"), h.Zxid, h.Nodes, sizeText(h.DataBytes), h.Sessions, sizeText(count.n), h.Format,
					h.Server, h.Release, h.Digest, cmp.Or(h.Cluster, "-"))
				return err
			})
		},
	}
}

// isBackupDir reports whether a FILE argument names a directory.
func isBackupDir(name string) bool {
	info, err := os.Stat(name)
	return name != "-" && err == nil && info.IsDir()
}

func inspectDir(c *cli.Context) error {
	dir := c.Args().First()
	all, err := archive.List(dir)
	if err != nil {
		return explainDataDir(dir, err)
	}
	if err := archive.CheckNewest(dir); err != nil {
		fmt.Fprintln(os.Stderr, "coxswain: warning:", archive.SuggestIntact(dir, err))
	}
	if c.Bool("json") {
		return printJSON(os.Stdout, all)
	}
	for _, series := range all {
		if _, err := fmt.Println(series); err != nil {
			return err
		}
	}
	return nil
}

// withBackup checks that the command has the given number of operands, and calls do with the backup
// that the first one names.
func withBackup(c *cli.Context, operands int, do func(io.Reader) error) error {
	if c.NArg() != operands {
		return backupUsage(c)
	}
	return withBackupFile(c.Args().First(), do)
}

func backupUsage(c *cli.Context) error {
	return usageError{fmt.Errorf("usage: coxswain backup %s %s", c.Command.Name, c.Command.ArgsUsage)}
}

// withBackupFile calls do with the named backup, or with the newest one if name is a directory. It
// adds the file name to any error.
func withBackupFile(name string, do func(io.Reader) error) (err error) {
	if dir := name; isBackupDir(dir) {
		if name, err = archive.Newest(dir); err != nil {
			return explainDataDir(dir, archive.SuggestIntact(dir, err))
		}
		return archive.SuggestIntact(dir, withBackupFile(name, do))
	}
	f, err := openBackup(name)
	if err != nil {
		return err
	}
	defer f.Close()
	if err = do(f); err != nil && name != "-" {
		err = fmt.Errorf("%s: %w", name, err)
	}
	return err
}

// explainDataDir adds advice to err if dir, which yielded no backup, is a data directory.
func explainDataDir(dir string, err error) error {
	if id, _ := consensus.StoredID(dir); id == 0 {
		return err
	}
	return fmt.Errorf("%w. It is a server's data directory. %s", err, recoverAdvice(dir))
}

func recoverAdvice(dir string) string {
	return fmt.Sprintf("If it is the only data left, coxswain members recover --data-dir %s turns it into a cluster", dir)
}

// openBackup opens the named file, or returns standard input if name is "-".
func openBackup(name string) (*os.File, error) {
	if name == "-" {
		return os.Stdin, nil
	}
	return os.Open(name)
}

// countingWriter counts the bytes written to w and records w's last error.
type countingWriter struct {
	w   io.Writer
	n   int64
	err error
}

func (c *countingWriter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.n += int64(n)
	c.err = err
	return n, err
}
