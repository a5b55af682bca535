package statuscmd

import (
	"slices"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
)

func SessionsVerb() *command.Verb {
	return &command.Verb{
		Name: "sessions",
		Options: append(slices.Clip(parse.Freshness), parse.Users,
			parse.Flag("", "watches", "show watches (default on a terminal), and sort by their memory")),
		Group:   "Session",
		Summary: "list the cluster's sessions",
		Details: `Sessions are listed oldest first. "server" is the ID of the server a session is attached to. A
detached session expires after the time shown. Names are chosen by clients and are not verified.
--json prints one object per session. When logins are required, you see your own sessions and those
of your namespaces; administrators see all.

--watches also lists the etcd clients that have watches. HTTP streams of the same data share the
watches of a session named "HTTP event streams". Watches on a server that is unreachable
are "unknown", or null in JSON.

  sessions
  sessions --watches`,
		Run: runSessions,
	}
}

// runSessions lists the sessions. Because there may be many, it prints them page by page as they
// arrive, except with --watches, which sorts them first.
func runSessions(c *command.Call) error {
	cl, options, err := c.Read(nil)
	if err != nil {
		return err
	}
	var user string
	if c.Endpoint().Scope != "" {
		who, err := cl.WhoAmI(c.Ctx)
		if err != nil {
			return err
		}
		user = who.User
	}
	sorts := c.Has("watches")
	p := sessionPrinter{Call: c, own: cl.Session().ID, watches: sorts || c.Out.Terminal && !c.Out.JSON && !c.Stale()}
	usage := new(watchUsage)
	if p.watches {
		usage = readWatchUsage(c)
	}
	var clients []listedClient
	for e, err := range cl.Sessions(c.Ctx, options...) {
		if err != nil {
			// Print the sessions listed so far. A print error is ignored in favor of err.
			_ = p.print(clients)
			return err
		}
		if e.ID == p.own || c.Endpoint().Scope.Lists(e, user) {
			clients = append(clients, usage.of(e))
		}
		if len(clients) == bulk.PageLength && !sorts {
			if err := p.print(clients); err != nil {
				return err
			}
			clients = nil
		}
	}
	for _, l := range usage.sessionless {
		if c.Endpoint().Scope.Lists(l.SessionEntry, user) {
			clients = append(clients, l)
		}
	}
	if sorts {
		sortByWatchMemory(clients)
	}
	return p.print(clients)
}

// sessionPrinter prints the pages of a session list.
type sessionPrinter struct {
	*command.Call
	own     client.SessionID
	watches bool // add the watch columns
	begun   bool
}

func (p *sessionPrinter) print(clients []listedClient) error {
	if len(clients) == 0 {
		return nil
	}
	if !p.begun {
		p.Call.Watches().Flush()
	}
	switch {
	case p.Out.JSON:
		for _, l := range clients {
			var line any = nodejson.NewSession(l.SessionEntry)
			if p.watches {
				line = l.withWatchesJSON()
			}
			if err := p.Out.PrintJSON(line); err != nil {
				return err
			}
		}
	case p.Out.Terminal || p.Has(parse.Users.Long) || p.watches:
		p.printTable(clients)
	default:
		p.printFixedColumns(clients)
	}
	p.begun = true
	return p.Out.Flush()
}

func (p *sessionPrinter) printTable(clients []listedClient) {
	header := []string{"id", "server", "state", "timeout", "ephemerals", "writes"}
	if p.watches {
		header = append(header, "watches", "memory")
	}
	rows := [][]string{append(header, "user", "name")}
	for _, l := range clients {
		state, name := describeSession(l.SessionEntry, p.own)
		row := []string{
			l.ID.String(), strconv.FormatUint(l.Server, 10), state, l.Timeout.String(), strconv.FormatInt(l.Ephemerals, 10), strconv.FormatUint(l.Writes, 10),
		}
		if l.ID == 0 {
			row = []string{"-", row[1], "no session", "-", "-", "-"}
		}
		if p.watches {
			row = append(row, l.watchColumns()...)
		}
		rows = append(rows, append(row, l.User, name))
	}
	p.Out.PrintTable("", rows)
}

func (p *sessionPrinter) printFixedColumns(clients []listedClient) {
	if !p.begun {
		p.Out.Printf("%-18s  %6s  %-20s  %8s  %10s  %8s  %s\n", "id", "server", "state", "timeout", "ephemerals", "writes", "name")
	}
	for _, l := range clients {
		state, name := describeSession(l.SessionEntry, p.own)
		p.Out.Printf("%-18s  %6d  %-20s  %8s  %10d  %8d  %s\n", l.ID, l.Server, state, l.Timeout, l.Ephemerals, l.Writes, name)
	}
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
