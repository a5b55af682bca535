package wire

import (
	"io"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// numberReader feeds one number to the msgpack decoder. It implements [io.ByteScanner] because the
// decoder would buffer a plain [io.Reader].
type numberReader struct {
	left    []byte           // starts at the number's type code
	library *msgpack.Decoder // pooled; nil between messages
}

// Read implements [io.Reader]. It either fills p or reads nothing.
func (r *numberReader) Read(p []byte) (int, error) {
	if len(r.left) < len(p) {
		return 0, io.ErrUnexpectedEOF
	}
	copy(p, r.left)
	r.left = r.left[len(p):]
	return len(p), nil
}

// ReadByte implements [io.ByteReader].
func (r *numberReader) ReadByte() (byte, error) {
	if len(r.left) == 0 {
		return 0, io.ErrUnexpectedEOF
	}
	b := r.left[0]
	r.left = r.left[1:]
	return b, nil
}

// UnreadByte implements [io.ByteScanner]. The library does not call it when it reads numbers.
func (r *numberReader) UnreadByte() error { return io.ErrNoProgress }

// Callers of the next three methods must check the type code first, because the library accepts
// encodings that the protocol forbids, such as nil for a number or length. Most numbers fit in the
// type code and bypass the library.

// integer reads an integer. It is negative if its highest bit is set and its code is not that of a
// uint64.
func (d *Decoder) integer() uint64 {
	if code := d.in[d.off]; msgpcode.IsFixedNum(code) {
		d.off++
		return uint64(int8(code))
	}
	if v, ok := d.unsigned(); ok {
		return v
	}
	v, err := d.library().DecodeUint64()
	return d.number(v, err)
}

// unsigned reads a complete multi-byte unsigned integer. Every stat has several, and the library
// takes five times as long for each.
func (d *Decoder) unsigned() (v uint64, ok bool) {
	code := d.in[d.off]
	if code < msgpcode.Uint8 || code > msgpcode.Uint64 {
		return 0, false
	}
	size := 1 << (code - msgpcode.Uint8)
	if size >= d.left() {
		return 0, false
	}
	for _, b := range d.in[d.off+1:][:size] {
		v = v<<8 | uint64(b)
	}
	d.off += 1 + size
	return v, true
}

// length reads the length of a string or of binary data.
func (d *Decoder) length() uint64 {
	if code := d.in[d.off]; msgpcode.IsFixedString(code) {
		d.off++
		return uint64(code & msgpcode.FixedStrMask)
	}
	n, err := d.library().DecodeBytesLen()
	return d.number(uint64(n), err)
}

// elements reads the length of an array.
func (d *Decoder) elements() uint64 {
	if code := d.in[d.off]; msgpcode.IsFixedArray(code) {
		d.off++
		return uint64(code & msgpcode.FixedArrayMask)
	}
	n, err := d.library().DecodeArrayLen()
	return d.number(uint64(n), err)
}

// library returns the msgpack decoder, positioned at the next value.
func (d *Decoder) library() *msgpack.Decoder {
	if d.numbers == nil {
		d.numbers = &numberReader{}
	}
	r := d.numbers
	if r.library == nil {
		r.library = msgpack.GetDecoder()
		r.library.Reset(r)
	}
	r.left = d.in[d.off:]
	return r.library
}

// number advances past the number v that the library just read, or fails if err is not nil.
func (d *Decoder) number(v uint64, err error) uint64 {
	if err != nil {
		d.off++
		d.Fail("the message ends inside a number")
		return 0
	}
	d.off = len(d.in) - len(d.numbers.left)
	return v
}

// release returns the msgpack decoder to its pool and drops its reference to the input.
func (d *Decoder) release() {
	if d.numbers == nil || d.numbers.library == nil {
		return
	}
	msgpack.PutDecoder(d.numbers.library)
	*d.numbers = numberReader{}
}

func isInteger(code byte) bool {
	return msgpcode.IsFixedNum(code) || code >= msgpcode.Uint8 && code <= msgpcode.Int64
}

func isArray(code byte) bool {
	return msgpcode.IsFixedArray(code) || code == msgpcode.Array16 || code == msgpcode.Array32
}
