package render

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/clipperhouse/uax29/v2/graphemes"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
	"github.com/coxswain-io/coxswain/recipes"
)

// explanation is the output of the why command for one node.
type explanation struct {
	nodejson.Explanation
	source recipes.Explanation
}

// NewExplanation returns the output of the why command for one node.
func NewExplanation(e recipes.Explanation) Answer {
	return &explanation{nodejson.NewExplanation(e), e}
}

// PrintText implements Answer.
func (r *explanation) PrintText(o *Output) {
	o.Printf("%s: %s\n", r.Path, describePurpose(r.source))
	rows := [][]string{{"", "node", "requested", "fence", "session", "client", "session ends", "label"}}
	for _, c := range r.source.Claims {
		rows = append(rows, claimRow(r.source, c))
	}
	o.PrintTable("  ", rows)
	if r.Warning != "" {
		o.Printf("  WARNING: %s\n", r.Warning)
	}
}

func claimRow(e recipes.Explanation, c recipes.Claim) []string {
	dir := e.Path
	if c.Lease != "" && c.Path != e.Path {
		// The keys of an etcd lock are not children of the lock's node.
		dir = nodepath.Parent(c.Path)
	} else if !nodepath.Within(c.Path, dir) {
		// The waiters of a kazoo semaphore are stored under a sibling of the semaphore's node.
		dir = nodepath.Parent(dir)
	}
	state := "holds"
	switch {
	case !c.Holds:
		state = "waits for " + nodepath.Relative(c.WaitsFor, dir)
	case e.Purpose == recipes.PurposeElection:
		state = "leads"
	case e.Purpose == recipes.PurposeMembers || e.Purpose == recipes.PurposeEphemeral:
		state = "is there"
	}
	if c.Shared && e.Purpose == recipes.PurposeLock {
		state += " (shared)"
	}
	if c.Permits > 0 {
		state += " (" + Count(int64(c.Permits), "permit") + ")"
	}
	since := time.UnixMilli(c.Stat.CtimeMS)
	return []string{
		state, nodepath.Relative(c.Path, dir), since.Format(time.DateTime) + " (" + age(since) + ")", strconv.FormatUint(uint64(c.Stat.Czxid), 10),
		sessionID(c), clientName(c), sessionEnd(c), shorten(string(c.Data), labelMax),
	}
}

func clientName(c recipes.Claim) string { return cmp.Or(c.Session.Name, "?") }

// sessionID formats the ID of the session that owns c. A node that was created manually may have no
// session.
func sessionID(c recipes.Claim) string {
	if c.Session.ID == 0 {
		return "none"
	}
	return c.Session.ID.String()
}

// sessionEnd returns the text of the "session ends" column for c.
func sessionEnd(c recipes.Claim) string {
	switch {
	case c.Lease != "":
		return "with the lease " + c.Lease
	case c.Session.ID == 0:
		return "never: the node stays until somebody deletes it"
	case c.Hidden:
		return "not visible to you"
	case c.Ended:
		return "it has ended"
	case c.Session.Attached:
		return fmt.Sprintf("after %v of silence (server %d)", c.Session.Timeout, c.Session.Server)
	default:
		return "in " + c.Session.Left.Round(100*time.Millisecond).String() + " unless it comes back"
	}
}

// age formats the time elapsed since the given time, rounded for display.
func age(since time.Time) string {
	d := max(0, time.Since(since))
	if d < time.Minute {
		return d.Round(100 * time.Millisecond).String()
	}
	return d.Round(time.Second).String()
}

// shorten truncates text to at most the given number of grapheme clusters.
func shorten(text string, most int) string {
	end, shown := 0, 0
	for g := graphemes.FromString(text); shown < most && g.Next() && g.End() <= utf8.UTFMax*most; shown++ {
		end = g.End()
	}
	if end == len(text) {
		return text
	}
	return text[:end] + "…"
}

// Holders returns a one-line description of the sessions, other than self, that hold a lock, an
// election or a semaphore. It returns "" if there are none.
func Holders(e recipes.Explanation, self client.SessionID) string {
	if !slices.Contains([]recipes.Purpose{recipes.PurposeLock, recipes.PurposeElection, recipes.PurposeSemaphore}, e.Purpose) {
		return ""
	}
	var all []string
	for _, h := range e.Holders() {
		if h.Session.ID == self {
			continue
		}
		text := fmt.Sprintf("%s (session %s", clientName(h), sessionID(h))
		if len(h.Data) > 0 && len(h.Data) <= labelMax {
			text += ", " + string(h.Data)
		}
		all = append(all, text+"), requested "+age(time.UnixMilli(h.Stat.CtimeMS))+" ago")
	}
	return strings.Join(all, ", ")
}

// A deadlock is a cycle of sessions that wait for each other.
type deadlock struct {
	Circle []nodejson.Claim `json:"circle"` // the claims that wait for each other

	claims []recipes.Claim
	stall  time.Duration
}

// NewDeadlock returns the output of the why command for sessions that have waited for each other
// for the duration stall.
func NewDeadlock(circle []recipes.Claim, stall time.Duration) Answer {
	return &deadlock{nodejson.NewClaims(circle), circle, stall}
}

// PrintText implements Answer.
func (r *deadlock) PrintText(o *Output) {
	who := "a session waits for itself"
	if len(r.claims) > 1 {
		who = fmt.Sprintf("%d sessions wait for each other", len(r.claims))
	}
	o.Printf("DEADLOCK: %s:\n", who)
	for _, c := range r.claims {
		if c.Lease != "" {
			o.Printf("  lease %s by %s waits for %s\n", c.Lease, c.Path, c.WaitsFor)
			continue
		}
		o.Printf("  session %s (%s) by %s waits for %s\n", c.Session.ID, clientName(c), c.Path, c.WaitsFor)
	}
	o.Printf("  No lock changed hands in %v. A thread that is still working under one may yet release it.\n", r.stall)
}
