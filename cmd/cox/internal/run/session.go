package run

import (
	"context"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/wire"
)

// Session is the session of a long-running command.
type Session struct {
	Client *client.Client
	Server func() string // the address of the server to which it is connected
	Out    *render.Output
}

// StatusReporter prints notes on stderr when a long-running command loses its connection or
// session. Without them, a user could mistake the lack of output for a lack of changes.
type StatusReporter struct {
	session   Session
	what      string // the subject of the notes, such as "the watch" or "/groups/web/a"
	exclusive bool   // the resource is lost if the session expires
	reported  client.State
	explainAt time.Time // when to next report why no server is reachable

	changed <-chan struct{} // change channel of the last state seen
}

// The reason for a lost connection is printed after explainAfter, which is longer than an ordinary
// failover, and then again every explainEvery.
const explainAfter, explainEvery = 3 * time.Second, time.Minute

// Report returns a StatusReporter for an activity, named by what, that continues in a new session
// if this one expires.
func (s Session) Report(what string) *StatusReporter {
	return &StatusReporter{session: s, what: what, reported: client.Connected}
}

// Changed prints the session's state if it has changed, and returns a channel that is closed when
// there is more to report. It does not report the end of the session, which the command returns as
// an error.
func (r *StatusReporter) Changed() <-chan struct{} {
	state, changed := r.session.Client.State()
	if state.Final() {
		return changed
	}
	reconnected := state == client.Connected && r.changed != nil && r.changed != changed
	r.changed = changed
	if reconnected && !r.exclusive && r.reportMoves() {
		r.reported = state
	}
	if state != r.reported {
		r.report(state)
	}
	if state == client.Connected {
		return changed
	}
	if !time.Now().Before(r.explainAt) {
		r.explainAt = time.Now().Add(explainEvery)
		if err := r.session.Client.Err(); err != nil {
			r.session.Out.Note("still disconnected: %v", err)
		}
	}
	wake, due := make(chan struct{}), time.After(time.Until(r.explainAt))
	go func() {
		defer close(wake)
		select {
		case <-changed:
		case <-due:
		}
	}()
	return wake
}

// reportMoves prints a note for each subtree that is moving or has moved to another cluster, and
// reports whether there are any. A move may be why the connection was lost, because servers
// disconnect the clients that watch or hold nodes in such a subtree.
func (r *StatusReporter) reportMoves() (moved bool) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	// Ignore errors, because the note is only a hint.
	mirrors, _ := plumbing.Mirrors(ctx, r.session.Client, "/", client.AtLevel(client.Session))
	for _, m := range mirrors {
		if m.Successor != (wire.Successor{}) {
			moved = true
			r.session.Out.Note("connected to %s, where %s accepts no writes, locks or registrations because of a move to %s",
				r.session.Server(), m.Path, m.Successor.Address)
		}
	}
	return moved
}

func (r *StatusReporter) report(state client.State) {
	r.reported, r.explainAt = state, time.Now().Add(explainAfter)
	out := r.session.Out
	switch {
	case state == client.Suspended && r.exclusive:
		left := r.session.Client.Session().ValidFor().Round(100 * time.Millisecond)
		out.Note("connection lost; %s is held for at least another %v", r.what, left)
	case state == client.Connected && r.exclusive:
		out.Note("connected to %s", r.session.Server())
	case state == client.Suspended:
		out.Note("connection lost; %s continues when a server is reached", r.what)
	case state == client.Renewing:
		out.Note("session ended; %s continues in a new one", r.what)
	case state == client.Connected:
		out.Note("connected to %s; %s continues", r.session.Server(), r.what)
	}
}
