package session

import (
	"time"

	"github.com/coxswain-io/coxswain/wire"
)

// Ready lists the actions required of the caller since the last [Ready.Clear]. Its slices are
// reused.
type Ready struct {
	Events  []Event   // events of persistent watches, in order
	Streams []*Stream // persistent watches that were set for the first time or have ended
	Watches []*Watch  // one-shot watches that have fired or ended
	Calls   []*Call   // completed calls
	Send    Sending
	Tick    time.Duration // if nonzero, reschedule [Session.Tick] to run after this delay
	Lapsed  bool          // the session was not guaranteed to be alive, at least for a moment
}

// An Event is an event of a persistent watch.
type Event struct {
	Stream *Stream
	wire.Event
}

// Sending specifies how to send the output.
type Sending uint8

const (
	SendNothing Sending = iota // there is no new output
	SendAlone                  // a lone request; write it directly for the lowest latency
	SendQueued                 // batch the output with subsequent requests
)

// Ready returns the pending actions. The result is valid until the next step.
func (s *Session) Ready() *Ready { return &s.ready }

// Clear resets r after the caller has performed its actions.
func (r *Ready) Clear() {
	if len(r.Events) > 0 {
		clear(r.Events)
		r.Events = r.Events[:0]
	}
	if len(r.Streams)+len(r.Watches) > 0 {
		r.Streams, r.Watches = nil, nil // rarely used and possibly large, so not reused
	}
	if len(r.Calls) > readyKeepMax {
		r.Calls = nil
	}
	clear(r.Calls)
	r.Calls = r.Calls[:0]
	r.Send, r.Tick, r.Lapsed = SendNothing, 0, false
}

// Connected reports whether the session has a connection. Once it reports false, the caller must
// close the previous connection.
func (s *Session) Connected() bool { return s.link.up }

// Output returns the unsent frames for the current connection.
func (s *Session) Output() []byte { return s.link.out }

// Sent records that the first n bytes of the output were sent.
func (s *Session) Sent(n int) { s.link.out = s.link.out[:copy(s.link.out, s.link.out[n:])] }

// TakeOutput returns the unsent frames for the caller to send, and collects further output in
// spare.
func (s *Session) TakeOutput(spare []byte) []byte {
	out := s.link.out
	s.link.out = spare[:0]
	return out
}
