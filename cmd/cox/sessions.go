package main

import (
	"slices"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/nodejson"
)

// usersOption is opt-in for pipes, because scripts depend on the existing columns.
var usersOption = parse.Flag("", "users", "add a user column (default on a terminal)")

func (c *call) showsUsers() bool { return c.out.Terminal || c.Has(usersOption.Long) }

func sessionsVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name:    "sessions",
			Options: append(slices.Clip(parse.Freshness), usersOption),
		},
		group:   "Session",
		summary: "list the cluster's sessions",
		details: `Sessions are listed oldest first. "server" is the ID of the server a session is attached to. A
detached session expires after the time shown. Names are chosen by clients and are not verified.
--json prints one object per session. When logins are required, you see your own sessions and those
of your namespaces; administrators see all.

  sessions`,
		run: runSessions,
	}
}

// runSessions prints the sessions while it reads them, because there may be many.
func runSessions(c *call) error {
	cl, options, err := c.read(nil)
	if err != nil {
		return err
	}
	var user string
	if c.shell.scope != "" {
		who, err := cl.WhoAmI(c.ctx)
		if err != nil {
			return err
		}
		user = who.User
	}
	own, first := cl.Session().ID, true
	var rows [][]string // of a table on a terminal
	for e, err := range cl.Sessions(c.ctx, options...) {
		if err != nil {
			_ = c.out.Flush() // of what was listed so far; the command returns err
			return err
		}
		if e.ID != own && !c.shell.scope.Lists(e, user) {
			continue
		}
		if first {
			first = false
			c.shell.printEvents()
			if !c.out.JSON && !c.showsUsers() {
				c.out.Printf("%-18s  %6s  %-20s  %8s  %10s  %8s  %s\n", "id", "server", "state", "timeout", "ephemerals", "writes", "name")
			}
		}
		if c.showsUsers() && !c.out.JSON {
			rows = c.addSession(rows, e, own)
			continue
		}
		if err := c.printSession(e, own); err != nil {
			return err
		}
	}
	if len(rows) > 0 {
		c.out.PrintTable("", rows)
	}
	return c.out.Flush()
}

// addSession adds a session to a table. It prints a long table and begins another.
func (c *call) addSession(rows [][]string, e client.SessionEntry, own client.SessionID) [][]string {
	if len(rows) > pageLength {
		c.out.PrintTable("", rows)
		rows = nil
	}
	if len(rows) == 0 {
		rows = [][]string{{"id", "server", "state", "timeout", "ephemerals", "writes", "user", "name"}}
	}
	state, name := describeSession(e, own)
	return append(rows, []string{
		e.ID.String(), strconv.FormatUint(e.Server, 10), state, e.Timeout.String(), strconv.FormatInt(e.Ephemerals, 10),
		strconv.FormatUint(e.Writes, 10), e.User, name,
	})
}

// describeSession returns the state of a session and the name of its client.
func describeSession(e client.SessionEntry, own client.SessionID) (state, name string) {
	state, name = "attached", e.Name
	if !e.Attached {
		state = "expiring in " + e.Left.Round(100*time.Millisecond).String()
	}
	if e.ID == own {
		name += " (this session)"
	}
	return state, name
}

func (c *call) printSession(e client.SessionEntry, own client.SessionID) error {
	if c.out.JSON {
		return c.out.PrintJSON(nodejson.NewSession(e))
	}
	state, name := describeSession(e, own)
	c.out.Printf("%-18s  %6d  %-20s  %8s  %10d  %8d  %s\n", e.ID, e.Server, state, e.Timeout, e.Ephemerals, e.Writes, name)
	return nil
}
