package wire

import (
	"strconv"

	"github.com/coxswain-io/coxswain/znode"
)

// EventType describes what happened to a watched node. Except for EventGap, the values match
// ZooKeeper's.
type EventType uint8

const (
	EventCreated         EventType = 1 // the node was created
	EventDeleted         EventType = 2 // the node was deleted
	EventDataChanged     EventType = 3 // the node's data was set
	EventChildrenChanged EventType = 4 // a child of the node was created or deleted

	// EventGap reports that the events after From and through Zxid are missing. Only persistent
	// watches receive it.
	EventGap EventType = 16
)

// String returns the ZooKeeper name of t without its prefix, such as "DataChanged".
func (t EventType) String() string {
	switch t {
	case EventCreated:
		return "Created"
	case EventDeleted:
		return "Deleted"
	case EventDataChanged:
		return "DataChanged"
	case EventChildrenChanged:
		return "ChildrenChanged"
	case EventGap:
		return "Gap"
	}
	return "event(" + strconv.Itoa(int(t)) + ")"
}

// Event is a watch event. A one-shot watch sets only Zxid, Type, Path (W-6) and First.
type Event struct {
	Zxid znode.Zxid // the transaction that made the change
	Type EventType
	Path string // the watched node, or the changed node for a recursive watch

	Watch WatchID     // 0 for one-shot watches
	Stat  *znode.Stat // WithStat: after the change; nil for Deleted, ChildrenChanged and Gap
	Data  []byte      // WithData: a copy of the data after the change; nil if empty
	From  znode.Zxid  // Gap: all events through this zxid were sent
	First znode.Zxid  // one-shot Deleted: czxid of the queue's new head; 0 if unknown
}

// ServerFrame is any frame that a server sends after its welcome.
type ServerFrame struct {
	Kind ServerKind

	Xid    Xid        // Reply
	Code   Code       // Reply, Goodbye
	Zxid   znode.Zxid // Reply: the state it reflects; EventFrame: the change
	Result []byte     // Reply: input for a result decoder or [DecodeFailure]; aliases the frame

	Event  Event  // EventFrame
	Detail string // Goodbye: why, and what to do
	AgeMS  int64  // Age: in milliseconds, or AgeUnknown
}

// DecodeServerFrame decodes the body of a server frame. It returns a [*Malformed] for invalid
// input, or an [*UnknownKind] for an unknown frame type, which clients should ignore.
func DecodeServerFrame(body []byte) (s ServerFrame, err error) {
	err = s.Decode(body, new(Decoder))
	return s, err
}

// Decode is like [DecodeServerFrame] but reuses the caller's decoder, which it resets before and
// after use.
func (s *ServerFrame) Decode(body []byte, d *Decoder) error {
	d.Reset(body)
	defer d.Reset(nil) // do not pin a large frame
	*s = ServerFrame{}
	f := d.Fields(2)
	if f.Next() {
		s.Kind = ServerKind(d.Uint8())
	}
	switch {
	case d.Err() != nil:
	case s.Kind == Reply:
		decodeReply(d, &f, s)
	case s.Kind == EventFrame:
		decodeEvent(d, &f, s)
	case s.Kind == Goodbye:
		if f.Next() {
			s.Code = decodeCode(d)
		}
		if f.Next() {
			s.Detail = d.String()
		}
	case s.Kind == Age:
		if f.Next() {
			s.AgeMS = d.Int()
		}
	default:
		return &UnknownKind{Kind: Kind(s.Kind), Part: -1}
	}
	f.End()
	if err := d.End(); err != nil {
		*s = ServerFrame{}
		return err
	}
	return nil
}

func decodeReply(d *Decoder, f *Fields, s *ServerFrame) {
	if f.Next() {
		s.Xid = Xid(d.Uint())
	}
	decodeOutcome(d, f, s)
}

// decodeOutcome reads the three fields of an outcome.
func decodeOutcome(d *Decoder, f *Fields, s *ServerFrame) {
	if f.Next() {
		s.Code = decodeCode(d)
	}
	if f.Next() {
		s.Zxid = znode.Zxid(d.Uint())
	}
	if f.Next() {
		from := d.Rest()
		d.Skip()
		s.Result = from[: len(from)-d.left() : len(from)-d.left()]
		if d.Err() != nil {
			s.Result = nil
		}
	}
}

func decodeEvent(d *Decoder, f *Fields, s *ServerFrame) {
	if f.Next() {
		s.Zxid = znode.Zxid(d.Uint())
	}
	if f.Next() {
		s.Event.Type = EventType(d.Uint8())
	}
	if f.Next() {
		s.Event.Path = d.String()
	}
	if f.Next() {
		s.Event.Watch = WatchID(d.Uint())
	}
	if f.Next() && !d.Nil() {
		stat := d.Stat()
		s.Event.Stat = &stat
	}
	if f.Next() {
		s.Event.Data = d.BytesCopy()
	}
	if f.Next() {
		s.Event.From = znode.Zxid(d.Uint())
	}
	if f.Next() {
		s.Event.First = znode.Zxid(d.Uint())
	}
	s.Event.Zxid = s.Zxid
}
