package outbox

import (
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// ChunkBytes is the size at which a chunk is full, so that the next frame starts a new one.
	ChunkBytes = 16 << 10

	// A chunk that reaches pooledFromBytes moves to a pooled buffer. The buffer exceeds ChunkBytes
	// so that the chunk's last frame fits too, unless that frame is large.
	pooledFromBytes  = 4 << 10
	chunkBufferBytes = ChunkBytes + 4<<10

	// KeepBytes is the largest buffer that is worth keeping for an idle connection.
	KeepBytes = 16 << 10

	// sparesMax is the number of empty buffers kept for reuse: one to fill while another is being
	// sent.
	sparesMax = 2

	// spliceOverheadBytes is the memory needed to track one spliced value, here and in the memory
	// budget.
	spliceOverheadBytes = 96

	// heldOverheadBytes is the memory needed to track a reply that waits for postponed events,
	// excluding its frames.
	heldOverheadBytes = 128

	// A response that lists at least LongListEntries entries is built in a pooled buffer of
	// pageBufferBytes. That fits a full page, its frame header and a last entry of 4 KiB.
	LongListEntries = KeepBytes / 32
	pageBufferBytes = wire.PageBytesMax + 8<<10
)

// Frames is a sequence of complete, encoded protocol frames.
type Frames struct {
	data    []byte
	splices []splice
	spliced int // total bytes in splices
	sent    int // bytes already sent

	pongs     int
	delivered znode.Zxid // a client that has read these frames has all events up to this zxid
}

// splice is immutable data that is sent at an offset of [Frames].data without being copied into it.
type splice struct {
	at       int
	data     []byte
	borrowed bool
}

// Len returns the number of unsent bytes.
func (f *Frames) Len() int { return len(f.data) + f.spliced - f.sent }

// Contiguous returns the unsent bytes if they are in one piece, or else nil.
func (f *Frames) Contiguous() []byte {
	if len(f.splices) > 0 {
		return nil
	}
	return f.data[f.sent:]
}

// Pieces returns the unsent bytes in sending order.
func (f *Frames) Pieces() [][]byte {
	all, from := make([][]byte, 0, 2*len(f.splices)+1), 0
	for _, s := range f.splices {
		if s.at > from {
			all = append(all, f.data[from:s.at])
		}
		all, from = append(all, s.data), s.at
	}
	if from < len(f.data) {
		all = append(all, f.data[from:])
	}
	_, unsent := Cut(all, f.sent)
	return unsent
}

// Cut splits pieces, which it modifies, after n bytes.
func Cut(pieces [][]byte, n int) (first, rest [][]byte) {
	for i, piece := range pieces {
		if n == 0 {
			return pieces[:i], pieces[i:]
		}
		if len(piece) > n {
			pieces[i] = piece[n:]
			return append(pieces[:i:i], piece[:n]), pieces[i:]
		}
		n -= len(piece)
	}
	return pieces, nil
}

// footprint returns the memory that f uses, excluding the spliced values, which it does not own.
func (f *Frames) footprint() int {
	n := len(f.data)
	if cap(f.data) > KeepBytes {
		n = cap(f.data)
	}
	return n + len(f.splices)*spliceOverheadBytes
}

// append moves the frames of other to the end of f.
func (f *Frames) append(other *Frames) {
	for _, s := range other.splices {
		s.at += len(f.data)
		f.splices = append(f.splices, s)
	}
	f.data = append(f.data, other.data...)
	f.spliced += other.spliced
}

// Splice inserts an immutable value into the output without copying it. It must be called from an
// [Encoder], and at is an offset into that encoder's buffer.
func (o *Outbox) Splice(at int, value []byte) {
	o.splices = append(o.splices, splice{at: at, data: value})
}

// SpliceCurrent is like Splice, but for a value that is still a node's current data. Such a value
// is accounted for differently; see [budget.Holder.Borrow].
func (o *Outbox) SpliceCurrent(at int, value []byte) {
	o.splices = append(o.splices, splice{at: at, data: value, borrowed: true})
}

// encode runs the encoder to append frames to f, and returns the number of bytes added.
func (o *Outbox) encode(f *Frames, encode Encoder) int {
	size, footprint := f.Len(), f.footprint()
	o.splices = nil // discard any splices left by an encoder that panicked
	f.data = encode(f.data)
	for _, s := range o.splices {
		// A splice beyond the end of the data belongs to a frame that the encoder has discarded.
		if s.at <= len(f.data) {
			f.splices = append(f.splices, s)
			f.spliced += len(s.data)
			if s.borrowed {
				o.holder.Borrow(s.data)
			} else {
				o.holder.Pin(s.data)
			}
		}
	}
	o.splices = nil
	o.footprint += f.footprint() - footprint
	return f.Len() - size
}

// last returns the chunk to append to, starting a new one if necessary.
func (o *Outbox) last() *Frames {
	if n := len(o.queue); n == 0 || o.queue[n-1].Len() >= ChunkBytes {
		if n > 0 {
			o.shrink(o.queue[n-1])
		}
		o.queue = append(o.queue, o.newFrames())
	}
	f := o.queue[len(o.queue)-1]
	if len(f.data) >= pooledFromBytes && cap(f.data) < ChunkBytes {
		outgrown := f.data
		o.footprint -= f.footprint()
		f.data = append(chunkBuffers.Get().(*[chunkBufferBytes]byte)[:0], outgrown...)
		o.footprint += f.footprint()
		o.keep(&Frames{data: outgrown}) // reuse the old buffer for the next chunk
	}
	return f
}

// shrink copies the frames of f into a smaller buffer if they fill at most half of a pooled page
// buffer, and returns the page buffer to its pool.
func (o *Outbox) shrink(f *Frames) {
	if cap(f.data) != pageBufferBytes || len(f.data) > pageBufferBytes/2 {
		return
	}
	page := f.data
	o.footprint -= f.footprint()
	f.data = slices.Clone(page)
	o.footprint += f.footprint()
	pageBuffers.Put(&page)
}

// newFrames returns an empty chunk for the end of the queue.
func (o *Outbox) newFrames() *Frames {
	n := len(o.spares)
	if n == 0 {
		return &Frames{delivered: o.announced}
	}
	f := o.spares[n-1]
	o.spares = slices.Delete(o.spares, n-1, n)
	f.delivered = o.announced
	return f
}

// keep empties f and keeps it for reuse, unless there are enough spares.
func (o *Outbox) keep(f *Frames) {
	if len(o.spares) < sparesMax {
		*f = Frames{data: f.data[:0]}
		o.spares = append(o.spares, f)
	}
}

// free releases the memory of f.
func (o *Outbox) free(f *Frames) {
	o.footprint -= f.footprint()
	for _, s := range f.splices {
		o.holder.Unpin(s.data)
	}
	switch size := cap(f.data); {
	case size == chunkBufferBytes:
		chunkBuffers.Put((*[chunkBufferBytes]byte)(f.data[:size]))
	case size >= pageBufferBytes && size <= 2*pageBufferBytes:
		pageBuffers.Put(new(f.data))
	}
}

// Take returns the next frames and grants the exclusive right to send until Done is called. It
// returns nil if nothing is queued or another caller is sending.
func (o *Outbox) Take() *Frames {
	if o.sending {
		return nil
	}
	if o.Finished() && o.goodbye != nil {
		o.queuedBytes += o.encode(o.last(), func(out []byte) []byte { return append(out, o.goodbye...) })
		o.goodbye = nil
	}
	if o.taken == nil && len(o.queue) > 0 {
		o.taken = o.queue[0]
		o.queue = slices.Delete(o.queue, 0, 1)
		o.queuedBytes -= o.taken.Len()
		o.began, o.takenUpTo = true, o.taken.delivered
	}
	o.sending = o.taken != nil
	return o.taken
}

// Done records how many bytes of the taken frames were sent. The next Take returns the remainder,
// if any. Buffers of up to keepBytes, which must not exceed [KeepBytes], are kept for reuse.
func (o *Outbox) Done(sent, keepBytes int) {
	f := o.taken
	f.sent += sent
	o.sending = false
	if f.Len() > 0 {
		return
	}
	o.taken = nil
	o.free(f)
	o.keep(f)
	o.spares = slices.DeleteFunc(o.spares, func(spare *Frames) bool { return cap(spare.data) > keepBytes })
}

// Empty reports whether all output has been sent, apart from held replies.
func (o *Outbox) Empty() bool {
	return o.taken == nil && len(o.queue) == 0 && (o.goodbye == nil || len(o.held) > 0)
}

var chunkBuffers = sync.Pool{New: func() any { return new([chunkBufferBytes]byte) }}

// pageBuffers pools the buffers for long list responses, which are too large for each connection to
// keep its own.
var pageBuffers = sync.Pool{New: func() any {
	b := make([]byte, 0, pageBufferBytes)
	return &b
}}

// GrowForPage returns a buffer with the contents of out, to which an [Encoder] can append a list
// with the given number of entries. For a long list it uses a large pooled buffer, to avoid growing
// out repeatedly.
func GrowForPage(out []byte, entries int64) []byte {
	if entries < LongListEntries || cap(out)-len(out) >= wire.PageBytesMax {
		return out
	}
	return append((*pageBuffers.Get().(*[]byte))[:0], out...)
}
