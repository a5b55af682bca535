package wire

import (
	"fmt"
	"math"

	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// Malformed reports input that is not a valid protocol message. The connection must be closed. The
// error text appears in recorded replies and must not change.
type Malformed struct {
	Offset int    // byte offset in the input
	Detail string // what was expected or what is wrong
}

// Error implements error.
func (m *Malformed) Error() string {
	return fmt.Sprintf("malformed message: at byte %d: %s", m.Offset, m.Detail)
}

// Decoder reads values of the protocol's msgpack subset (nil, boolean, integer, string, binary,
// array) from a byte slice.
//
// After the first error every read returns the zero value, so callers can decode a whole message
// and check [Decoder.Err] once. Lengths are checked against the remaining input before anything is
// allocated, and array lengths also against a limit. [Decoder.String] and [Decoder.BytesCopy]
// allocate their results; nothing else allocates unless it fails.
//
// Only the type codes come from github.com/vmihailenco/msgpack/v5. That library's decoder accepts
// more than this protocol allows, and trusts the lengths in its input. Its decoder and encoder also
// work only on streams, which makes them slower. The tests compare this package's encoding and
// decoding with the library's.
type Decoder struct {
	in  []byte // cleared on error, so fast paths need only one check
	off int    // next byte to read; 0 <= off <= len(in)
	err error
}

// NewDecoder returns a decoder that reads from b. It does not modify b, and the caller must not
// either while results of [Decoder.Bytes], [Decoder.StringBytes] or [Decoder.Rest] are in use.
func NewDecoder(b []byte) Decoder { return Decoder{in: b} }

// Reset resets d to read from b.
func (d *Decoder) Reset(b []byte) { *d = Decoder{in: b} }

// Err returns the first error encountered, if any.
func (d *Decoder) Err() error { return d.err }

// Rest returns the unread bytes. The result aliases the input.
func (d *Decoder) Rest() []byte { return d.in[d.off:] }

// End returns the decoder's error, or a [Malformed] if unread bytes remain.
func (d *Decoder) End() error {
	if d.err == nil && d.off != len(d.in) {
		d.Fail("bytes after the end of the message")
	}
	return d.err
}

// Fail records a [Malformed] at the current offset, unless d has already failed. Callers use it for
// rules beyond the encoding, such as a magic string.
func (d *Decoder) Fail(detail string) { d.failWith(&Malformed{Offset: d.off, Detail: detail}) }

func (d *Decoder) failWith(err error) {
	if d.err == nil {
		d.err = err
	}
	d.in, d.off = nil, 0
}

func (d *Decoder) left() int { return len(d.in) - d.off }

// code peeks at the type code of the next value.
func (d *Decoder) code(want string) (code byte, ok bool) {
	if d.off >= len(d.in) {
		if d.err == nil {
			d.Fail("the message ends where " + want + " is expected")
		}
		return 0, false
	}
	return d.in[d.off], true
}

// Nil reports whether the next value is nil, and consumes it if so. At the end of the input it
// returns false without failing.
func (d *Decoder) Nil() bool {
	if d.off < len(d.in) && d.in[d.off] == msgpcode.Nil {
		d.off++
		return true
	}
	return false
}

// Bool reads a boolean.
func (d *Decoder) Bool() bool {
	const want = "a boolean"
	code, ok := d.code(want)
	if ok && code != msgpcode.True && code != msgpcode.False {
		d.Fail(want + " is expected")
		return false
	}
	if ok {
		d.off++
	}
	return ok && code == msgpcode.True
}

// Uint reads a non-negative integer of any width.
func (d *Decoder) Uint() uint64 {
	const want = "an unsigned integer"
	code, ok := d.code(want)
	if !ok {
		return 0
	}
	if !isInteger(code) || code >= msgpcode.NegFixedNumLow {
		d.Fail(want + " is expected")
		return 0
	}
	v := d.integer()
	if int64(v) < 0 && code != msgpcode.Uint64 {
		d.Fail("a negative number where " + want + " is expected")
		return 0
	}
	return v
}

// Int reads an integer of any width that fits in an int64.
func (d *Decoder) Int() int64 {
	const want = "an integer"
	code, ok := d.code(want)
	if !ok {
		return 0
	}
	if !isInteger(code) {
		d.Fail(want + " is expected")
		return 0
	}
	v := int64(d.integer())
	if v < 0 && code == msgpcode.Uint64 {
		d.Fail("a number of more than 63 bits")
		return 0
	}
	return v
}

// Uint8 reads an unsigned integer that fits in 8 bits.
func (d *Decoder) Uint8() uint8 {
	v := d.Uint()
	if v > math.MaxUint8 {
		d.Fail("a number of more than 8 bits")
		return 0
	}
	return uint8(v)
}

// Choice reads an enumeration or bit set whose known values are below 255. Larger values may come
// from a newer version, so they are clamped to 255 rather than treated as malformed.
func (d *Decoder) Choice() uint8 { return uint8(min(d.Uint(), math.MaxUint8)) }

// String reads a string and returns a copy. It need not be valid UTF-8.
func (d *Decoder) String() string { return string(d.StringBytes()) }

// StringBytes reads a string and returns its bytes, which alias the input.
func (d *Decoder) StringBytes() []byte {
	const want = "a string"
	code, ok := d.code(want)
	if !ok {
		return nil
	}
	// Fast path for short strings, which include most names.
	if n := int(code & msgpcode.FixedStrMask); msgpcode.IsFixedString(code) && n < d.left() {
		d.off += 1 + n
		return d.in[d.off-n : d.off : d.off]
	}
	if !msgpcode.IsString(code) {
		d.Fail(want + " is expected")
		return nil
	}
	return d.take(d.length())
}

// Bytes reads binary data, which aliases the input. The value nil counts as empty data.
func (d *Decoder) Bytes() []byte {
	const want = "binary data"
	code, ok := d.code(want)
	if !ok || d.Nil() {
		return nil
	}
	if !msgpcode.IsBin(code) {
		d.Fail(want + " is expected")
		return nil
	}
	return d.take(d.length())
}

// BytesCopy reads binary data and returns a copy, or nil if it is empty.
func (d *Decoder) BytesCopy() []byte {
	b := d.Bytes()
	if len(b) == 0 {
		return nil
	}
	return append(make([]byte, 0, len(b)), b...)
}

// take returns the next n bytes, which alias the input.
func (d *Decoder) take(n uint64) []byte {
	if d.err != nil {
		return nil
	}
	if n > uint64(d.left()) {
		d.Fail("a length of more bytes than are left")
		return nil
	}
	b := d.in[d.off : d.off+int(n) : d.off+int(n)]
	d.off += int(n)
	return b
}

// Array reads an array header and returns its length, which must be in [min, max]. It returns 0 on
// error. Every element takes at least one byte, so a length that exceeds the remaining input is an
// error.
func (d *Decoder) Array(min, max int) int {
	n, ok := d.arrayLength()
	switch {
	case !ok:
		return 0
	case n < uint64(min):
		d.Fail("an array with too few elements")
		return 0
	case n > uint64(max):
		d.Fail("an array with too many elements")
		return 0
	}
	return int(n)
}

// arrayLength reads an array header, checking the length only against the remaining input.
func (d *Decoder) arrayLength() (n uint64, ok bool) {
	const want = "an array"
	code, ok := d.code(want)
	if !ok {
		return 0, false
	}
	if !isArray(code) {
		d.Fail(want + " is expected")
		return 0, false
	}
	n = d.elements()
	if n > uint64(d.left()) {
		d.Fail("an array with more elements than bytes are left")
	}
	if d.err != nil {
		return 0, false
	}
	return n, true
}

// arrayNext reports whether the next value is an array.
func (d *Decoder) arrayNext() bool { return d.off < len(d.in) && isArray(d.in[d.off]) }
