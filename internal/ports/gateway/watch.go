package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/frontend/namespace"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/wire"
)

var watchRoutes = []route{{
	method: "GET", path: "/v1/watch/{path...}", summary: "stream changes to a node, which need not exist",
	params: []param{
		{"recursive", "include the whole subtree", openapi.Boolean}, {"data", "include the new value and stat in each event", openapi.Boolean},
		{"skip_unreadable", "omit changes to unreadable nodes instead of sending a gap", openapi.Boolean}, sinceParam,
	},
	id: "watch", answer: getWatch,
	returns: []response{{http.StatusOK, mediaEvents, eventJSON{}}},
}}

// eventJSON is a change to a node, or a gap, which stands for changes that are lost or unreadable.
type eventJSON struct {
	Type string `json:"type"` // the kind of change, such as `Created`, or `Gap`
	nodeJSON
	Zxid string `json:"zxid"`           // the transaction that made the change
	From string `json:"from,omitempty"` // set in a gap: the changes after `from`, up to and including `zxid`, are missing
}

// watchIdleEvery is how often a watch whose nodes do not change advances the zxid from which its
// clients would resume.
const watchIdleEvery = 5 * time.Second

// feedBacklogBytes is the size of the buffer for events that arrive while earlier ones are being
// encoded. It fits the events of the largest recursive delete (100,000 nodes), unless their paths
// are long.
const feedBacklogBytes = 32 << 20

func getWatch(r *request) error {
	recursive, err := r.flag("recursive")
	if err != nil {
		return err
	}
	data, err := r.flag("data")
	if err != nil {
		return err
	}
	skipUnreadable, err := r.flag("skip_unreadable")
	if err != nil {
		return err
	}
	if _, _, err := r.since(); err != nil {
		return err
	}
	return r.followNode(r.node(), func() error { return r.followChanges(r.node(), recursive, data, skipUnreadable) })
}

func (r *request) followChanges(path string, recursive, data, skipUnreadable bool) error {
	zxid, resumed, err := r.position()
	if err != nil {
		return err
	}
	from := &journalReader{cursor: cursor{zxid: zxid}, visible: visibleChanges, skipUnreadable: skipUnreadable}
	from.idle = func(s *stream) { s.addID(from.zxid) }
	from.missed = func(to client.Zxid) error {
		gap := client.Event{Type: client.EventGap, Path: path, Zxid: to, From: from.zxid}
		from.zxid = to
		r.events.add(gapEvent, to, newEvent(&gap, false))
		return r.events.err
	}
	return subscribe(r, subscription[*journal]{
		path: path, kind: fmt.Sprint("watch ", recursive, data, skipUnreadable), filters: true,
		open: func(reader *client.Client, holder *budget.Holder) (*journal, error) {
			options := []client.WatchOption{client.Since(from.zxid), client.WithBacklog(feedBacklogBytes)}
			if recursive {
				options = append(options, client.Recursive())
			}
			if data {
				options = append(options, client.WithNode())
			}
			if skipUnreadable {
				options = append(options, client.SkipUnreadable())
			}
			if err := holder.Charge(feedBytes, r.priority()); err != nil {
				return nil, err
			}
			changes, err := reader.WatchTransactions(r.ctx, path, options...)
			if err != nil {
				return nil, err
			}
			return openJournal(&from.cursor, holder, transactionsOf(changes, r.scope, data), changes.Close), nil
		},
		join: func(j *journal) bool { return j.attach(&from.cursor, !resumed && r.events == nil) },
		serve: func(j *journal, seat *seat) error {
			if r.events == nil {
				from.idle(r.stream())
			}
			return r.streamJournal(j, seat, from)
		},
	})
}

// visibleChanges returns which of e's events the follower may see, or nil if it may see all. It is
// used as [journalReader].visible.
func visibleChanges(seat *seat, e *entry) (visible []bool, known bool, _ error) {
	if seat.authorized() == nil {
		return nil, true, nil
	}
	r := seat.r
	visible, known = r.shared.Peer().Visible(e.zxid, e.events)
	if !known {
		// The server could not decide, perhaps because the follower's client is reconnecting or has
		// lost its login. Make a read through that client, which waits for the reconnection or
		// returns the login error, and then ask again.
		if err := r.probe(r.ctx, []string{r.node()}); err != nil {
			return nil, false, err
		}
		visible, known = r.shared.Peer().Visible(e.zxid, e.events)
	}
	return visible, known, nil
}

// transactionsOf returns a function that waits for the next transaction from changes and encodes it
// as a journal entry.
func transactionsOf(changes *client.TransactionWatch, scope namespace.Scope, data bool) func(context.Context) (*entry, error) {
	last := changes.Zxid()
	return func(ctx context.Context) (*entry, error) {
		limited, cancel := context.WithTimeout(ctx, watchIdleEvery)
		defer cancel()
		events, err := changes.Next(limited)
		if errors.Is(err, context.DeadlineExceeded) {
			if changes.Zxid() <= last {
				return nil, nil
			}
			last = changes.Zxid()
			return &entry{zxid: last}, nil
		} else if err != nil {
			return nil, err
		}
		last = events[0].Zxid
		e := &entry{zxid: last, events: make([]wire.Event, len(events))}
		for i := range events {
			e.events[i] = wire.Event{Type: events[i].Type, Path: absolute(scope, events[i].Path)}
			e.data = append(e.data, encodeJSON(newEvent(&events[i], data))...)
		}
		return e, nil
	}
}

// newEvent converts e to its JSON form. If data is set, it includes the node's new value and stat.
func newEvent(e *client.Event, data bool) eventJSON {
	event := eventJSON{Type: e.Type.String(), nodeJSON: nodeJSON{Path: e.Path}, Zxid: e.Zxid.String()}
	if data && (e.Type == client.EventCreated || e.Type == client.EventDataChanged) {
		event.Stat = nodejson.NewStat(e.Stat)
		event.valueJSON = newValue(e.Data)
	}
	if e.Type == client.EventGap {
		event.From = e.From.String()
	}
	return event
}
