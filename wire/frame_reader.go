package wire

import (
	"encoding/binary"
	"fmt"
	"io"
)

// FrameTooLarge reports a frame that exceeded the reader's limit and was discarded. The connection
// remains usable, and [PeekHeader] recovers enough of the request to reply to it.
type FrameTooLarge struct {
	Length uint32 // body size in bytes
	Limit  int    // in bytes
	Head   []byte // copy of up to FrameHeadBytes leading bytes of the body
}

// Error implements error.
func (e *FrameTooLarge) Error() string {
	return fmt.Sprintf("frame of %d bytes: the limit is %d", e.Length, e.Limit)
}

// emptyReadsMax limits consecutive reads that return neither data nor an error.
const emptyReadsMax = 100

// FrameReader reads frames from a stream through a buffer of [FrameBufferBytes]. A larger frame
// gets a separate buffer, which grows only as data arrives, so that a false length prefix cannot
// force a large allocation. That buffer is retained only if it is at most [FrameBufferKeepMax] and
// the next frame also needs it, or the frame after a small one, such as the age frame of a stale
// read. A FrameReader is not safe for concurrent use.
type FrameReader struct {
	src   io.Reader
	limit int

	buf   []byte // buf[r:w] is buffered but unconsumed
	r, w  int
	large []byte // buffer of the latest frame that did not fit in buf
}

// NewFrameReader returns a FrameReader for src that accepts bodies of up to limit bytes.
func NewFrameReader(src io.Reader, limit int) *FrameReader {
	return &FrameReader{src: src, limit: limit, buf: make([]byte, FrameBufferBytes)}
}

// SetLimit sets the body size limit, in bytes, for subsequent frames. The limit rises after the
// handshake.
func (f *FrameReader) SetLimit(limit int) { f.limit = limit }

// Next reads the next frame and returns its body, which is valid until the next call. It returns
// io.EOF at the end of the stream, io.ErrUnexpectedEOF in the middle of a frame, a
// [*FrameTooLarge], a [*Malformed] for an empty frame or one larger than [DiscardMax], or the
// source's error. FrameTooLarge is the only error after which Next may be called again.
func (f *FrameReader) Next() ([]byte, error) {
	if cap(f.large) > FrameBufferKeepMax {
		f.large = nil
	}
	if err := f.fill(frameHeadBytes); err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(f.buf[f.r:])
	switch {
	case length == 0:
		return nil, &Malformed{Detail: "an empty frame"}
	case length > DiscardMax:
		return nil, &Malformed{Detail: fmt.Sprintf("a frame of %d bytes, more than %d: not a peer of this protocol", length, DiscardMax)}
	case uint64(length) > uint64(f.limit):
		return nil, f.discard(length)
	case int(length) > len(f.buf)-frameHeadBytes:
		return f.readLarge(int(length))
	}
	if err := f.fill(frameHeadBytes + int(length)); err != nil {
		return nil, insideFrame(err)
	}
	body := f.buf[f.r+frameHeadBytes : f.r+frameHeadBytes+int(length)]
	f.r += frameHeadBytes + int(length)
	if f.large != nil && !f.reusesLarge() {
		f.large = nil
	}
	return body, nil
}

// reusesLarge reports whether a frame has begun to arrive that does not fit in buf, but in large.
func (f *FrameReader) reusesLarge() bool {
	if f.w-f.r < frameHeadBytes {
		return false
	}
	length := int64(binary.BigEndian.Uint32(f.buf[f.r:]))
	return length > int64(len(f.buf)-frameHeadBytes) && length <= int64(cap(f.large))
}

// NextLength waits for the next frame to begin and returns its declared length without consuming
// it, so that the caller can reserve memory first. Errors are those of the source.
func (f *FrameReader) NextLength() (uint32, error) {
	f.large = nil
	if err := f.fill(frameHeadBytes); err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint32(f.buf[f.r:]), nil
}

// Complete reports whether [FrameReader.Next] can return without reading from the source. The
// server uses it to batch replies.
func (f *FrameReader) Complete() bool {
	if f.w-f.r < frameHeadBytes {
		return false
	}
	length := binary.BigEndian.Uint32(f.buf[f.r:])
	return length > DiscardMax || uint64(f.w-f.r-frameHeadBytes) >= uint64(length)
}

// Buffered returns the buffered bytes that Next has not yet returned. They are valid until the next
// call. After a [Malformed] error they start with the invalid length.
func (f *FrameReader) Buffered() []byte { return f.buf[f.r:f.w] }

// fill reads until n bytes (at most len(buf)) are buffered.
func (f *FrameReader) fill(n int) error {
	if f.r == f.w {
		f.r, f.w = 0, 0
	}
	if len(f.buf)-f.r < n {
		f.w = copy(f.buf, f.buf[f.r:f.w])
		f.r = 0
	}
	for f.w-f.r < n {
		got, err := f.read(f.buf[f.w:])
		f.w += got
		switch {
		case got > 0: // the source will return the error again
		case err == io.EOF && f.w > f.r:
			return io.ErrUnexpectedEOF
		default:
			return err
		}
	}
	return nil
}

// read reads at least one byte, or fails.
func (f *FrameReader) read(p []byte) (int, error) {
	for range emptyReadsMax {
		if n, err := f.src.Read(p); n > 0 || err != nil {
			return n, err
		}
	}
	return 0, io.ErrNoProgress
}

// readLarge reads a body that does not fit in buf. The buffer grows to at most twice the data
// received, and never beyond length.
func (f *FrameReader) readLarge(length int) ([]byte, error) {
	f.r += frameHeadBytes
	if f.large == nil {
		f.large = make([]byte, 0, min(length, 2*FrameBufferBytes))
	}
	body := append(f.large[:0], f.buf[f.r:f.w]...) // less than length: it did not fit in buf
	f.r = f.w
	for len(body) < length {
		if len(body) == cap(body) {
			grown := make([]byte, len(body), min(length, 2*cap(body)))
			copy(grown, body)
			body = grown
		}
		got, err := f.read(body[len(body):min(cap(body), length)])
		body = body[:len(body)+got]
		if got == 0 {
			return nil, insideFrame(err)
		}
	}
	f.large = body
	return body, nil
}

// discard skips an oversized body and returns a FrameTooLarge with its leading bytes.
func (f *FrameReader) discard(length uint32) error {
	head := frameHeadBytes + min(int(length), FrameHeadBytes)
	if err := f.fill(head); err != nil {
		return insideFrame(err)
	}
	e := &FrameTooLarge{Length: length, Limit: f.limit, Head: append([]byte(nil), f.buf[f.r+frameHeadBytes:f.r+head]...)}
	f.r += frameHeadBytes
	for left := int(length); left > 0; {
		if f.r == f.w {
			if err := f.fill(1); err != nil {
				return insideFrame(err)
			}
		}
		n := min(left, f.w-f.r)
		f.r += n
		left -= n
	}
	return e
}

// insideFrame converts io.EOF to io.ErrUnexpectedEOF.
func insideFrame(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
