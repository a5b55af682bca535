package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"strconv"
	"strings"

	"github.com/mattn/go-isatty"
	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
	"github.com/coxswain-io/coxswain/server"
)

func recoverCommand(stderr *logQueue) *cli.Command {
	return &cli.Command{
		Name:  "recover",
		Usage: "rebuild a cluster from one stopped server after permanent quorum loss",
		Flags: localFlags(
			&cli.BoolFlag{Name: "yes", Usage: "do not ask for confirmation"},
			&cli.BoolFlag{Name: "force", Usage: "recover although a majority of the servers may be available"},
			sequenceGapFlag(),
		),
		OnUsageError: wrongUsage,
		Action: func(c *cli.Context) error {
			if c.NArg() > 0 {
				return usageError{errors.New("usage: coxswain members recover --data-dir DIR [--yes]")}
			}
			o, err := recoverOptions(c)
			if err != nil {
				return err
			}
			dir := o.DataDir
			if err := checkOwner(dir); err != nil {
				return err
			}
			survivor, err := server.OpenSurvivor(dir, newLogger(zerolog.ErrorLevel, styleText, stderr))
			if err != nil {
				return err
			}
			defer survivor.Close()
			if len(survivor.Others) == 0 {
				return fmt.Errorf("nothing was changed: server %d on %s is its cluster's only member and can start without recovery", survivor.ID, dir)
			}
			gap, err := sequenceGap(c)
			if err != nil {
				return err
			}
			describeSurvivor(os.Stdout, dir, survivor)
			census := o.census(c.Context, survivor)
			switch {
			case c.Bool("force"):
			case census.Majority():
				return fmt.Errorf("nothing was changed: the cluster has a majority with this server and the running ones (%s). "+
					"Start this server; --force recovers anyway, which stops the others and loses the writes that only they have", idsText(census.Running))
			case census.PossibleMajority():
				return silentPeersError(census)
			}
			fmt.Printf("%s\n\n", strings.Join(census.Observed, "\n"))
			if len(census.Running) > 0 {
				fmt.Printf("These servers are still running, and may have newer data: %s.\n\n", idsText(census.Running))
			}
			if err := requireSequenceGap(c, "this server", survivor.FindSequential); err != nil {
				return err
			}
			if !c.Bool("yes") {
				if !isatty.IsTerminal(os.Stdin.Fd()) {
					return errors.New("nothing was changed: add --yes to confirm")
				}
				if !confirmed(os.Stdin, os.Stdout, fmt.Sprintf("Make server %d a cluster of its own (yes or no)? ", survivor.ID)) {
					return errors.New("nothing was changed")
				}
			}
			survivor.SkipCounters(gap)
			old, err := survivor.Recover()
			if err != nil {
				return err
			}
			_, err = fmt.Printf("Server %d is a cluster of its own. Start it as before, and add others with coxswain members add.\n"+
				"The nodes' %s.\n"+
				skippedIDsNote+"Its old log is in %s: delete it when all is well.\n", survivor.ID, mirror.Skipped(gap, true), old)
			return err
		},
	}
}

// recoverOptions is like [localOptions], but falls back to --data-dir alone if the other settings
// are invalid. That is safe because they only supply the Raft certificate for querying peers, and
// without it a running peer is never mistaken for a stopped one.
func recoverOptions(c *cli.Context) (*options, error) {
	o, err := localOptions(c)
	if err == nil || !c.IsSet("data-dir") {
		return o, err
	}
	dir, dirErr := localDataDir(c, "")
	if dirErr != nil {
		return nil, dirErr
	}
	fmt.Fprintf(os.Stderr, "coxswain: ignoring all settings except --data-dir: %v\n", err)
	o = new(options)
	o.DataDir = dir
	return o, nil
}

// checkOwner fails unless the current user owns the data directory. Files that another user, such
// as root, creates there would keep the server from starting.
func checkOwner(dir string) error {
	stat, err := statOf(dir)
	if err != nil || int(stat.Uid) == os.Geteuid() {
		return nil // the caller reports a stat error with more context
	}
	name := "#" + strconv.Itoa(int(stat.Uid))
	if owner, err := user.LookupId(name[1:]); err == nil {
		name = owner.Username
	}
	return fmt.Errorf("data directory %s belongs to user %s, who runs the server: run this command as that user, with sudo -u '%s'", dir, name, name)
}

// describeSurvivor describes the surviving server's data and what a recovery would lose.
func describeSurvivor(w io.Writer, dir string, s *server.Survivor) {
	fmt.Fprintf(w, "%s has the data of server %d: %s at zxid %v.\n", dir, s.ID, nodesText(s.Nodes), s.Zxid)
	fmt.Fprintf(w, "The log ends in term %d at entry %d", s.Term, s.Index)
	if !s.Newest.IsZero() {
		fmt.Fprintf(w, ", of %s", s.Newest.Format("2006-01-02 15:04:05"))
	}
	fmt.Fprintf(w, `.

If you go on:
- Writes that did not reach this server are lost, also if they were acknowledged.
- Servers %s can never be used again. Stop them, and delete their data.
- All sessions end, and with them locks and other ephemeral nodes.

Do it only if a majority of the servers is lost for good. If the data of several
servers is left, take that with the highest term, and among those with the
highest entry.

`, idsText(s.Others))
}

func idsText(ids []uint64) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ", ")
}

// confirmed asks a question and reports whether the answer is yes.
func confirmed(in io.Reader, out io.Writer, question string) bool {
	fmt.Fprint(out, question)
	answer, err := bufio.NewReader(in).ReadString('\n')
	if err != nil {
		return false
	}
	yes, err := usertext.Bool(answer)
	return err == nil && yes
}
