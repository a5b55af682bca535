package watchset

import (
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

// eventTime is RFC 3339 with milliseconds, for times in UTC.
const eventTime = "2006-01-02T15:04:05.000Z"

// EventRecord is the printed form of a watch event, or of the end of a watch.
type EventRecord struct {
	Event  EventFields `json:"event"`            // the change
	Reason string      `json:"reason,omitempty"` // why the watch ended; only for the type `Ended`

	bare   bool // omit the "WATCHER::" prefix
	values bool // print the node's data
	times  bool // the text has a time column
	event  client.Event
	before []byte // the raw data of Event.Before
}

type EventFields struct {
	// Type is `Created`, `Deleted`, `DataChanged`, `ChildrenChanged`, `Gap` or `Ended`.
	Type string `json:"type"`
	Path string `json:"path,omitempty"` // the node's path; for `Ended`, only if `addWatch` set the watch
	Zxid string `json:"zxid,omitempty"` // the transaction that made the change; absent for `Ended`
	// From is set for a `Gap`: the events after `from`, up to and including `zxid`, were lost.
	From string `json:"from,omitempty"`
	// TimeMS is the node's modification time, with `--times`, if the event carries a stat.
	TimeMS           int64            `json:"time_ms,omitempty"`
	*render.DataJSON                  // with `--values`, if the event creates or sets a node
	Stat             *render.StatJSON `json:"stat,omitempty"`   // the node's metadata, whenever `data` is set
	Before           *render.DataJSON `json:"before,omitempty"` // the earlier data, with `--before`, if the node existed
}

// NewEventRecord returns the record for e. If values is set, it includes any data in the event.
func NewEventRecord(e client.Event, values bool) *EventRecord {
	r := &EventRecord{Event: EventFields{Type: e.Type.String(), Path: e.Path, Zxid: e.Zxid.String()}, event: e}
	if e.Type == client.EventGap {
		r.Event.From = e.From.String()
	}
	r.values = values && (e.Type == client.EventCreated || e.Type == client.EventDataChanged)
	if r.values {
		data := render.NewDataJSON(e.Data)
		r.Event.DataJSON, r.Event.Stat = &data, render.NewStatJSON(e.Stat)
	}
	return r
}

// newWatchEndRecord returns the record for the end of w. It includes the path only if w is
// persistent.
func newWatchEndRecord(w Watch) *EventRecord {
	r := &EventRecord{Event: EventFields{Type: "Ended"}, Reason: w.Err().Error()}
	if w.persistent() {
		r.Event.Path = w.Path
	}
	return r
}

// OmitPrefix removes "WATCHER::" from the text, for a command that prints only events.
func (r *EventRecord) OmitPrefix() { r.bare = true }

// AddTime adds the node's modification time.
func (r *EventRecord) AddTime() { r.times, r.Event.TimeMS = true, r.event.Stat.MtimeMS }

// AddBefore adds the data that the node had before the event.
func (r *EventRecord) AddBefore(data []byte) {
	r.Event.Before, r.before = new(render.NewDataJSON(data)), data
}

func (r *EventRecord) PrintText(o *render.Output) {
	e := r.Event
	e.Path += render.EtcdNote(o, e.Path)
	if r.times {
		at := "-"
		if e.TimeMS != 0 {
			at = time.UnixMilli(e.TimeMS).UTC().Format(eventTime)
		}
		o.Printf("%-*s  ", len(eventTime), at)
	}
	switch {
	case r.Reason != "" && e.Path != "":
		o.Printf("WATCHER:: the watch of %s has ended: %s\n", e.Path, r.Reason)
		return
	case r.Reason != "":
		o.Printf("WATCHER:: a watch has ended: %s\n", r.Reason)
		return
	case r.bare:
		o.Printf("%-15s  %s  %s", e.Type, e.Zxid, e.Path)
	default:
		o.Printf("WATCHER:: %s %s (zxid %s)", e.Type, e.Path, e.Zxid)
	}
	if r.values {
		o.Printf(" = %s", string(r.event.Data))
	}
	if e.Before != nil {
		o.Printf(" (was %s)", string(r.before))
	}
	if e.From != "" {
		o.Printf(": what has happened since %s is not known, read again", e.From)
	}
	o.Printf("\n")
}
