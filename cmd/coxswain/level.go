package main

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/server"
)

func (o *operator) levels() (levels server.Levels, err error) {
	err = o.request(http.MethodGet, "/members/levels", nil, &levels)
	return levels, err
}

// featureLevel shows, raises or holds the feature level.
func featureLevel(c *cli.Context, o *operator) error {
	if c.NArg() == 0 {
		return o.showLevel()
	}
	if c.Args().First() == "hold" {
		status, err := o.call(http.MethodPost, "/members/level/hold", nil)
		if err != nil {
			return err
		}
		return o.done(status, "the cluster keeps feature level %d until you raise it", status.Level)
	}
	level, err := strconv.ParseUint(c.Args().First(), 10, 64)
	if err != nil || level == 0 {
		return usageError{fmt.Errorf("invalid feature level: want a positive integer or hold, not %q", c.Args().First())}
	}
	status, err := o.call(http.MethodPost, "/members/level", url.Values{"to": {strconv.FormatUint(level, 10)}})
	if err != nil {
		return err
	}
	return o.done(status, "the cluster has feature level %d now", status.Level)
}

func (o *operator) showLevel() error {
	levels, err := o.levels()
	if err != nil {
		return err
	}
	if o.json {
		return printJSON(o.out, levels)
	}
	fmt.Fprintf(o.out, "The cluster has feature level %d.\n", levels.Level)
	if levels.Next == 0 {
		_, err := fmt.Fprintln(o.out, "It is the newest one that this server's release knows.")
		return err
	}
	fmt.Fprintf(o.out, "Level %d: %s.\n", levels.Next, levels.Changes)
	if levels.Raise != nil {
		fmt.Fprintf(o.out, "Automatic raise: %s.\n", levels.Raise)
	}
	ready := true
	for _, m := range levels.Members {
		switch {
		case m.Error != "":
			fmt.Fprintf(o.out, "Server %d does not answer: %s.\n", m.ID, m.Error)
		case m.Newest < levels.Next:
			fmt.Fprintf(o.out, "Server %d must be upgraded: its release (%s) knows levels up to %d.\n", m.ID, cmp.Or(m.Release, "unknown"), m.Newest)
		default:
			continue
		}
		ready = false
	}
	if ready {
		fmt.Fprintf(o.out, "All servers know it: coxswain members level %d raises the level now. The cluster can then no longer be rolled back.\n", levels.Next)
	}
	return nil
}
