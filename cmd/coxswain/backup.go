package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/base/buildinfo"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/base/wholefile"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/server"
)

// backupRateMin is the lowest allowed backup rate, in bytes per second. The server gives up on a
// much slower reader.
const backupRateMin = 64 << 10

func backupCommand() *cli.Command {
	return &cli.Command{
		Name:      "backup",
		Usage:     "back up a running cluster, or examine a backup",
		ArgsUsage: "FILE",
		Description: `Writes a consistent snapshot of all nodes to FILE, or to standard output if
FILE is -. Works on any server and does not block clients. A single-server
cluster can also be backed up while stopped. If --data-dir is not set and
./coxswain-data does not exist, /var/lib/coxswain is used.

   coxswain backup app.backup --data-dir d1
   coxswain backup - --data-dir d1 | gzip | ssh vault 'cat > app.backup.gz'`,
		Flags: localFlags(
			&cli.StringFlag{Name: "rate", Value: "40MB", DefaultText: "40MB", Usage: "limit the backup to `SIZE` per second; 0 means unlimited"},
			jsonFlag(),
		),
		OnUsageError: wrongUsage,
		Action:       runBackup,
		Subcommands:  []*cli.Command{verifyCommand(), inspectCommand(), extractCommand(), diffCommand()},
	}
}

func jsonFlag() cli.Flag { return &cli.BoolFlag{Name: "json", Usage: "print JSON"} }

func runBackup(c *cli.Context) error {
	if c.NArg() != 1 {
		return usageError{errors.New("usage: coxswain backup FILE --data-dir DIR [--rate SIZE] [--json], or coxswain backup verify | inspect | extract | diff")}
	}
	rate, err := usertext.Size(c.String("rate"))
	if err == nil && rate > 0 && rate < backupRateMin {
		err = fmt.Errorf("want at least %d KiB, or 0 for no limit, not %q", backupRateMin>>10, c.String("rate"))
	}
	if err != nil {
		return usageError{fmt.Errorf("--rate: %w", err)}
	}
	o, err := newOperator(c, orPackaged(c, dataDirDefault))
	if err != nil {
		return err
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer cancel()
	o.ctx = ctx
	if c.Args().First() == "-" {
		o.out = os.Stderr
		header, bytes, err := o.save(os.Stdout, rate)
		if err != nil {
			return err
		}
		return printBackup(o, "standard output", header, bytes)
	}
	file, err := wholefile.Create(c.Args().First())
	if err != nil {
		return err
	}
	defer file.Discard()
	header, bytes, err := o.save(file, rate)
	if err == nil {
		err = file.Finish()
	}
	if err != nil {
		return err
	}
	return printBackup(o, c.Args().First(), header, bytes)
}

// save writes a backup to out, from the running server or, if it is stopped, from its data
// directory.
func (o *operator) save(out io.Writer, rate uint64) (header backup.Header, bytes int64, err error) {
	header, bytes, err = o.saveBackup(out, rate)
	if stopped := (noServerError{}); errors.As(err, &stopped) {
		return o.saveStopped(out, stopped)
	}
	return header, bytes, err
}

// saveStopped writes a backup from a stopped server's data directory. It fails if the cluster has
// other servers, because they may have newer data.
func (o *operator) saveStopped(out io.Writer, stopped noServerError) (header backup.Header, bytes int64, err error) {
	if err := checkOwner(o.dir); err != nil {
		return header, 0, err
	}
	data, err := server.OpenSurvivor(o.dir, zerolog.Nop())
	if errors.Is(err, consensus.ReasonIdentity) {
		return header, 0, stopped
	} else if err != nil {
		return header, 0, err
	}
	defer data.Close() // this only releases a lock, so the error is irrelevant
	if len(data.Others) > 0 {
		return header, 0, fmt.Errorf("%w. A stopped server cannot be backed up, because its peers may have newer data. %s",
			stopped, recoverAdvice(o.dir))
	}
	file := &countingWriter{w: out}
	if header, err = data.Backup(o.ctx, file, buildinfo.Read().Version); err != nil && o.ctx.Err() != nil {
		err = errors.New("interrupted; no backup was written")
	}
	return header, file.n, err
}

// saveBackup streams a backup from the server to out, verifying it in transit.
func (o *operator) saveBackup(out io.Writer, rate uint64) (header backup.Header, bytes int64, err error) {
	request, err := http.NewRequestWithContext(o.ctx, http.MethodGet, "http://coxswain/backup", nil)
	if err != nil {
		return header, 0, err
	}
	response, err := o.do(request)
	if err != nil {
		return header, 0, err
	}
	defer response.Body.Close()
	in := &meteredReader{ctx: o.ctx, r: response.Body, rate: rate, progress: newProgress(os.Stderr)}
	defer in.progress.end()
	file := &countingWriter{w: out}
	r, err := backup.NewReader(io.TeeReader(in, file))
	if err == nil {
		in.progress.expect(r.Header.DataBytes)
		_, err = io.Copy(io.Discard, r)
	}
	switch damaged := new(backup.Damaged); {
	case file.err != nil:
		return header, 0, fmt.Errorf("the backup cannot be written: %w", file.err)
	case o.ctx.Err() != nil:
		return header, 0, errors.New("interrupted; no backup was written")
	case errors.As(err, &damaged), errors.Is(err, backup.ErrNoBackup):
		return header, 0, fmt.Errorf("the server on %s aborted the backup; see its log: %w", o.dir, err)
	case err != nil:
		return header, 0, err
	}
	return r.Header, file.n, nil
}

// printBackup prints a summary of a backup.
func printBackup(o *operator, name string, h backup.Header, bytes int64) error {
	if o.json {
		return printJSON(o.out, backupReport{h, bytes})
	}
	_, err := fmt.Fprintf(o.out, "%s: %s at zxid %v, %s\n", name, nodesText(h.Nodes), h.Zxid, sizeText(bytes))
	return err
}

// backupReport is what --json prints about a backup.
type backupReport struct {
	backup.Header
	FileBytes int64 `json:"file_bytes"`
}
