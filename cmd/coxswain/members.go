package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/server"
)

// voteEvery is the polling interval while waiting for a new server to become a voter or observer.
const voteEvery = 200 * time.Millisecond

func membersCommand(stderr *logQueue) *cli.Command {
	verb := func(name, operand, usage string, do func(*cli.Context, *operator) error) *cli.Command {
		return &cli.Command{
			Name: name, Usage: usage, ArgsUsage: operand, Flags: membersFlags(),
			OnUsageError: wrongUsage,
			Action: func(c *cli.Context) error {
				once, repeated := strings.CutSuffix(operand, " …")
				optional := strings.HasPrefix(operand, "[")
				given := c.NArg()
				if repeated {
					given = len(idsAndAddresses(c))
				}
				if want := len(strings.Fields(once)); given != want && !(optional && given == 0) && (!repeated || given == 0 || given%want != 0) {
					return usageError{fmt.Errorf("usage: coxswain members %s --data-dir DIR [--json]", strings.TrimSpace(name+" "+operand))}
				}
				timeout, err := usertext.Duration(c.String("timeout"))
				if err != nil {
					return usageError{fmt.Errorf("--timeout: %w", err)}
				}
				dir := dataDirDefault
				if name == "list" || optional && given == 0 {
					dir = orPackaged(c, dir)
				}
				o, err := newOperator(c, dir)
				if err != nil {
					return err
				}
				ctx, cancel := context.WithTimeout(context.Background(), timeout)
				defer cancel()
				o.ctx = ctx
				return do(c, o)
			},
		}
	}
	add := verb("add", "ID=HOST:PORT", "add a server started with --join and wait until it is a voter", addMember)
	add.Flags = append(add.Flags, &cli.BoolFlag{Name: "observer", Usage: "add a non-voting replica, which serves clients but does not count toward the quorum"})
	return &cli.Command{
		Name:  "members",
		Usage: "show and change cluster membership",
		Description: `Connects to a running server through the socket in its data directory, so it
must run as the server's user. If --data-dir is not set and ./coxswain-data
does not exist, list and level use /var/lib/coxswain. These examples run on
server 1.

Replace server 2 with server 4 after a disk failure:

   coxswain members remove 2 --data-dir d1
   coxswain serve --id 4 --raft-addr HOST:PORT --data-dir d4 --join ...
   coxswain members add 4=HOST:PORT --data-dir d1

Add server 5 as a non-voting replica at a remote site:

   coxswain members add --observer 5=HOST:PORT --data-dir d1

Change the address of server 2 while it is stopped:

   coxswain members update 2 HOST:PORT --data-dir d1`,
		OnUsageError: wrongUsage,
		Action: func(c *cli.Context) error {
			return usageError{errors.New("usage: coxswain members list | add [--observer] ID=HOST:PORT | promote ID | update ID HOST:PORT | remove ID | transfer ID | level [LEVEL|hold] | recover, " +
				"with --data-dir DIR [--json]")}
		},
		Subcommands: []*cli.Command{
			verb("list", "", "list the cluster's members", listMembers),
			add,
			verb("promote", "ID", "promote an observer and wait until it is a voter", promoteObserver),
			verb("update", "ID HOST:PORT …", "change the Raft addresses of stopped servers", updateMembers),
			verb("remove", "ID", "permanently remove a running or stopped server", removeMember),
			verb("transfer", "ID", "transfer leadership to a server", transferLeader),
			recoverCommand(stderr),
			verb("level", "[LEVEL|hold]", "show the feature level, raise it now, or keep it from rising by itself", featureLevel),
		},
	}
}

func membersFlags() []cli.Flag {
	return localFlags(
		&cli.BoolFlag{Name: "json", Usage: "print JSON"},
		&cli.StringFlag{Name: "timeout", Value: "1m", DefaultText: "1m", Usage: "give up after this `TIME`"},
	)
}

// done prints a success message or, with --json, the members.
func (o *operator) done(status server.Status, format string, args ...any) error {
	if o.json {
		return printMembers(o.out, rows(status, nil), status.ClusterID, true)
	}
	_, err := fmt.Fprintf(o.out, format+"\n", args...)
	return err
}

func listMembers(_ *cli.Context, o *operator) error {
	status, err := o.call(http.MethodGet, "/status", nil)
	if err != nil {
		return err
	}
	if status.Leader == 0 {
		fmt.Fprintln(os.Stderr, "coxswain: this server has no leader; the list may be out of date")
	}
	// The list is still useful without the levels, so ignore errors.
	levels, _ := o.levels()
	all := rows(status, levels.Members)
	var cluster health.Cluster
	// The list is also useful without the servers' health, so ignore errors.
	if err := o.request(http.MethodGet, "/cluster", nil, &cluster); err == nil {
		all = withHealth(all, &cluster)
	}
	return printMembers(o.out, all, status.ClusterID, o.json)
}

func addMember(c *cli.Context, o *operator) error {
	members, err := parseMembers(c.Args().First())
	if err != nil || len(members) != 1 {
		return usageError{fmt.Errorf("%q: want the new server's ID=HOST:PORT, its raft address", c.Args().First())}
	}
	for id, addr := range members {
		text := strconv.FormatUint(id, 10)
		path := "/members/add"
		if c.Bool("observer") {
			path = "/members/add-observer"
		}
		status, err := o.call(http.MethodPost, path, url.Values{"id": {text}, "addr": {addr}})
		if err != nil {
			return err
		}
		if status.Members[text] == "" {
			fmt.Fprintf(os.Stderr, "coxswain: server %d was added; waiting until it has caught up\n", id)
		}
		if c.Bool("observer") {
			return o.awaitObserver(id)
		}
		return o.awaitVote(status, text)
	}
	return nil
}

func promoteObserver(c *cli.Context, o *operator) error {
	id, err := memberID(c)
	if err != nil {
		return err
	}
	status, err := o.call(http.MethodPost, "/members/promote", url.Values{"id": {id}})
	if err != nil {
		return err
	}
	return o.awaitVote(status, id)
}

// awaitVote waits until a member is a voter and a majority knows that.
func (o *operator) awaitVote(status server.Status, id string) error {
	again := time.NewTicker(voteEvery)
	defer again.Stop()
	for status.Members[id] == "" {
		select {
		case <-again.C:
		case <-o.ctx.Done():
			return fmt.Errorf("server %s belongs to the cluster, but has not caught up yet; it will vote as soon as it has: see coxswain members list", id)
		}
		var err error
		if status, err = o.call(http.MethodGet, "/status", nil); err != nil && o.ctx.Err() == nil {
			return err
		}
	}
	if _, err := o.call(http.MethodPost, "/members/promote", url.Values{"id": {id}}); err != nil {
		return err
	}
	if n := len(status.Members); n%2 == 0 {
		fmt.Fprintln(os.Stderr, "coxswain: "+evenMembers(n))
	}
	return o.done(status, "server %s votes now", id)
}

// awaitObserver waits until an observer serves clients or, during a migration, has caught up.
func (o *operator) awaitObserver(id uint64) error {
	again := time.NewTicker(voteEvery)
	defer again.Stop()
	for {
		var cluster health.Cluster
		if err := o.request(http.MethodGet, "/cluster", nil, &cluster); err != nil && o.ctx.Err() == nil {
			return err
		}
		standby := cluster.Migration != nil && !cluster.Migration.Serving
		if slices.ContainsFunc(cluster.Servers, func(s health.Server) bool {
			return s.ID == id && s.Report != nil && (s.Report.Ready || standby && s.Behind == 0)
		}) {
			status, err := o.call(http.MethodGet, "/status", nil)
			if err != nil {
				return err
			}
			return o.done(status, "server %d observes now: it serves clients and has no vote", id)
		}
		select {
		case <-again.C:
		case <-o.ctx.Done():
			return fmt.Errorf("server %d belongs to the cluster, but has not caught up yet; it will serve clients as soon as it has: see coxswain members list", id)
		}
	}
}

func removeMember(c *cli.Context, o *operator) error {
	id, err := memberID(c)
	if err != nil {
		return err
	}
	status, err := o.call(http.MethodPost, "/members/remove", url.Values{"id": {id}})
	if err != nil {
		return err
	}
	return o.done(status, "server %s was removed: its id can never be used again", id)
}

func transferLeader(c *cli.Context, o *operator) error {
	id, err := memberID(c)
	if err != nil {
		return err
	}
	status, err := o.call(http.MethodPost, "/transfer-leader", url.Values{"to": {id}})
	if err != nil {
		return err
	}
	return o.done(status, "server %s leads now", id)
}

func memberID(c *cli.Context) (string, error) {
	id, err := serverID(c.Args().First())
	if err != nil {
		return "", usageError{fmt.Errorf("invalid server ID: %w", err)}
	}
	return strconv.FormatUint(id, 10), nil
}
