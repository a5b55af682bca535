package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"text/tabwriter"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/server"
)

// A row describes one server in the member list.
type row struct {
	ID       uint64 `json:"id"`
	RaftAddr string `json:"raft_addr"`
	Role     string `json:"role"` // leader, voter, joining or observer
	This     bool   `json:"this"` // the server that was queried

	// Release and Newest are the server's release and highest supported feature level, if it
	// reports them; see server.MemberLevel.
	Release string `json:"release,omitempty"`
	Newest  uint64 `json:"newest_level,omitempty"`

	// Answers reports whether the server responds, directly or through a peer. If it does not,
	// SilentSince is when it was last heard from. Each is nil if unknown.
	Answers     *bool      `json:"answers,omitempty"`
	SilentSince *time.Time `json:"silent_since,omitempty"`
}

// state returns the text of the STATE column.
func (r *row) state(now time.Time) string {
	switch {
	case r.Answers == nil:
		return "-"
	case *r.Answers:
		return "answers"
	case r.SilentSince == nil:
		return "does not answer"
	}
	return fmt.Sprintf("does not answer since %s (%s)", r.SilentSince.UTC().Format(time.DateTime), health.Lasted(now.Sub(*r.SilentSince)))
}

// withHealth fills in each row's Answers and SilentSince from c.
func withHealth(rows []row, c *health.Cluster) []row {
	for i := range rows {
		if at := slices.IndexFunc(c.Servers, func(s health.Server) bool { return s.ID == rows[i].ID }); at >= 0 {
			rows[i].Answers, rows[i].SilentSince = &c.Servers[at].Answers, c.Servers[at].SilentSince
		}
	}
	return rows
}

func rows(status server.Status, levels []server.MemberLevel) []row {
	var all []row
	add := func(members map[string]string, role string) {
		for text, addr := range members {
			id, err := strconv.ParseUint(text, 10, 64)
			if err != nil || slices.ContainsFunc(all, func(r row) bool { return r.ID == id }) {
				continue // skip invalid IDs and duplicates: a voter may still be listed as joining
			}
			r := row{ID: id, RaftAddr: addr, Role: role, This: id == status.Server}
			if id == status.Leader && role == "voter" {
				r.Role = "leader"
			}
			if i := slices.IndexFunc(levels, func(m server.MemberLevel) bool { return m.ID == id }); i >= 0 {
				r.Release, r.Newest = levels[i].Release, levels[i].Newest
			}
			all = append(all, r)
		}
	}
	add(status.Members, "voter")
	add(status.Joining, "joining")
	add(status.Observers, "observer")
	slices.SortFunc(all, func(a, b row) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// printMembers prints the servers as a table or as JSON. Add new columns at the end, because
// scripts read the existing ones by position.
func printMembers(w io.Writer, rows []row, cluster string, asJSON bool) error {
	if asJSON {
		return printJSON(w, rows)
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "ID\tRAFT ADDRESS\tROLE\t\tNEWEST LEVEL\tRELEASE\tCLUSTER\tSTATE")
	for _, r := range rows {
		this, newest := "", "-"
		if r.This {
			this = "this server"
		}
		if r.Newest > 0 {
			newest = strconv.FormatUint(r.Newest, 10)
		}
		fmt.Fprintf(t, "%d\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", r.ID, r.RaftAddr, r.Role, this, newest, cmp.Or(r.Release, "-"), cmp.Or(cluster, "-"), r.state(time.Now()))
	}
	return t.Flush()
}
