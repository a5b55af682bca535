package outbox

import (
	"math"
	"slices"

	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/znode"
)

// None is a zxid later than that of any transaction.
const None znode.Zxid = math.MaxUint64

// Postponed is the source of the events that have occurred, but are not in the outbox yet.
type Postponed interface {
	// Oldest returns the zxid of the first event, or [None].
	Oldest() znode.Zxid
	// Deliver passes the first events to [Outbox.Event], up to about the given size.
	Deliver(bytes int)
}

// An Encoder appends whole frames to out. The only outbox methods that it may call are Splice,
// SpliceCurrent, Close and the read-only ones. If it panics, the outbox is unchanged.
type Encoder func(out []byte) []byte

// A ZxidEncoder is an [Encoder] for a frame that tells the client that it has received all events
// up to delivered.
type ZxidEncoder func(out []byte, delivered znode.Zxid) []byte

// Outbox is the unsent output of one connection.
type Outbox struct {
	postponed Postponed
	holder    *budget.Holder // accounts for the memory of values that frames refer to without copying

	taken  *Frames   // being sent, or partly sent
	queue  []*Frames // ready to be sent
	held   []held
	spares []*Frames // empty, and kept for their buffers

	sending     bool       // between Take and Done
	began       bool       // the first chunk, which holds the handshake response, has been taken
	takenUpTo   znode.Zxid // the taken chunks deliver all events up to this zxid
	queuedBytes int
	heldBytes   int
	footprint   int
	replied     znode.Zxid // zxid of the latest reply
	announced   znode.Zxid // zxid of the latest reply or pong in the queue
	splices     []splice   // added by the running encoder
	closed      bool
	goodbye     []byte // the connection's final frame; nil once it is queued
}

// held is output that is waiting for postponed events. It is sent after the events up to its zxid,
// and before later ones.
type held struct {
	zxid   znode.Zxid
	frames *Frames
}

// New returns an empty outbox.
func New(postponed Postponed, holder *budget.Holder) *Outbox {
	return &Outbox{postponed: postponed, holder: holder}
}

// Event appends an event of transaction zxid. No earlier event may still be postponed.
func (o *Outbox) Event(zxid znode.Zxid, encode Encoder) {
	o.release(zxid)
	if !o.Finished() {
		o.queuedBytes += o.encode(o.last(), encode)
	}
}

// Reply appends a response that reflects the state at zxid.
func (o *Outbox) Reply(zxid znode.Zxid, encode Encoder) {
	o.follow(zxid, zxid, encode)
	o.replied = max(o.replied, zxid)
}

// Follow appends frames that are sent after all earlier replies, and after the postponed events up
// to zxid. Unlike a reply, they do not tell the client that it has received all events of that
// transaction.
func (o *Outbox) Follow(zxid znode.Zxid, encode Encoder) { o.follow(zxid, 0, encode) }

// follow is like Follow for frames that tell the client that it has all events up to delivered.
func (o *Outbox) follow(zxid, delivered znode.Zxid, encode Encoder) {
	if o.closed {
		return
	}
	if len(o.held) == 0 && o.postponed.Oldest() > zxid {
		o.queuedBytes += o.encode(o.last(), encode)
		o.announce(delivered)
		return
	}
	f := &Frames{delivered: delivered}
	o.heldBytes += o.encode(f, encode)
	o.shrink(f)
	o.held = append(o.held, held{zxid, f})
}

// announce records that a client that has read the whole queue has all events up to zxid.
func (o *Outbox) announce(zxid znode.Zxid) {
	o.announced = max(o.announced, zxid)
	o.queue[len(o.queue)-1].delivered = o.announced
}

// Reject appends a response that does not depend on the state. applied is the latest applied zxid;
// all events up to it must have been delivered or postponed.
func (o *Outbox) Reject(applied znode.Zxid, encode ZxidEncoder) {
	delivered := max(o.delivered(applied), o.replied)
	o.Reply(delivered, func(out []byte) []byte { return encode(out, delivered) })
}

// Pong appends the response to a heartbeat. applied is as for Reject.
func (o *Outbox) Pong(applied znode.Zxid, encode ZxidEncoder) {
	if o.closed {
		return
	}
	switch {
	case len(o.queue) == 0:
		o.queue = append(o.queue, o.newFrames())
	case o.began && o.queue[0].pongs == 0 && o.queue[0].Len() > 2*ChunkBytes:
		// A large value has made the first chunk long, so put the pong in a new chunk ahead of it.
		o.queue = slices.Insert(o.queue, 0, &Frames{delivered: o.takenUpTo})
	}
	// The pong will follow all queued events, so it may report that they were delivered.
	if len(o.queue) == 1 {
		o.announce(o.delivered(applied))
	}
	first := o.queue[0]
	first.pongs++
	o.queuedBytes += o.encode(first, func(out []byte) []byte { return encode(out, first.delivered) })
}

// Pongs returns the number of pongs that have not been taken.
func (o *Outbox) Pongs() int {
	if len(o.queue) == 0 {
		return 0
	}
	return o.queue[0].pongs
}

// delivered returns the latest zxid whose events have all been queued.
func (o *Outbox) delivered(applied znode.Zxid) znode.Zxid {
	return min(applied, o.postponed.Oldest()-1)
}

// Turn queues postponed events up to about the given size, and the replies that were waiting for them.
func (o *Outbox) Turn(bytes int) {
	o.postponed.Deliver(bytes)
	if len(o.held) > 0 {
		o.release(o.postponed.Oldest())
	}
}

// release queues the held output that precedes the events of transaction next.
func (o *Outbox) release(next znode.Zxid) {
	for len(o.held) > 0 && o.held[0].zxid < next {
		f := o.held[0].frames
		o.held[0] = held{}
		o.held = o.held[1:]
		o.heldBytes -= f.Len()
		o.queuedBytes += f.Len()

		if f.Len() >= ChunkBytes {
			o.queue = append(o.queue, f)
		} else {
			last := o.last()
			o.footprint -= f.footprint() + last.footprint()
			last.append(f)
			o.footprint += last.footprint()
		}
		o.announce(f.delivered)
	}
}

// Close makes o drop further replies. goodbye, which may be nil, is sent after the held replies.
// Only the first call has an effect.
func (o *Outbox) Close(goodbye []byte) {
	if !o.closed {
		o.closed, o.goodbye = true, goodbye
	}
}

// Abort is like Close, but for a connection that has lost events. It drops the held replies,
// because they may reflect the lost events. It also replaces any earlier goodbye frame, which would
// tell the client that no reply is missing.
func (o *Outbox) Abort(goodbye []byte) {
	if o.Finished() {
		return
	}
	for _, h := range o.held {
		o.free(h.frames)
	}
	o.held, o.heldBytes = nil, 0
	o.closed, o.goodbye = true, goodbye
}

// Discard closes o without a goodbye and drops all output that has not been taken.
func (o *Outbox) Discard() {
	o.Abort(nil)
	for _, f := range o.queue {
		o.free(f)
	}
	o.queue, o.queuedBytes, o.goodbye = nil, 0, nil
}

// Closed reports whether Close, Abort or Discard was called.
func (o *Outbox) Closed() bool { return o.closed }

// Finished reports whether o is closed and needs no more calls to Turn.
func (o *Outbox) Finished() bool { return o.closed && len(o.held) == 0 }

// Queued returns the bytes that are ready to be taken.
func (o *Outbox) Queued() int { return o.queuedBytes }

// Held returns the size of the replies that are waiting for postponed events.
func (o *Outbox) Held() int { return o.heldBytes }

// HeldReplies returns the number of replies that are waiting for postponed events.
func (o *Outbox) HeldReplies() int { return len(o.held) }

// Footprint returns the memory of all output, except the spliced values.
func (o *Outbox) Footprint() int { return o.footprint + len(o.held)*heldOverheadBytes }
