package wire

import "github.com/vmihailenco/msgpack/v5/msgpcode"

// Callers of the next three methods must check the type code first.

// integer reads an integer. It is negative if its highest bit is set and its code is not that of a
// uint64.
func (d *Decoder) integer() uint64 {
	switch code := d.in[d.off]; {
	case msgpcode.IsFixedNum(code):
		d.off++
		return uint64(int8(code))
	case code <= msgpcode.Uint64:
		return d.number(1 << (code - msgpcode.Uint8))
	default:
		size := 1 << (code - msgpcode.Int8)
		unused := 64 - 8*size
		return uint64(int64(d.number(size)<<unused) >> unused) // extends the sign
	}
}

// length reads the length of a string or of binary data.
func (d *Decoder) length() uint64 {
	switch code := d.in[d.off]; {
	case msgpcode.IsFixedString(code):
		d.off++
		return uint64(code & msgpcode.FixedStrMask)
	case msgpcode.IsBin(code):
		return d.number(1 << (code - msgpcode.Bin8))
	default:
		return d.number(1 << (code - msgpcode.Str8))
	}
}

// elements reads the length of an array.
func (d *Decoder) elements() uint64 {
	code := d.in[d.off]
	if msgpcode.IsFixedArray(code) {
		d.off++
		return uint64(code & msgpcode.FixedArrayMask)
	}
	return d.number(2 << (code - msgpcode.Array16))
}

// number skips a type code and reads the big-endian number of size bytes after it.
func (d *Decoder) number(size int) (v uint64) {
	d.off++
	if size > d.left() {
		d.Fail("the message ends inside a number")
		return 0
	}
	for _, b := range d.in[d.off:][:size] {
		v = v<<8 | uint64(b)
	}
	d.off += size
	return v
}

func isInteger(code byte) bool {
	return msgpcode.IsFixedNum(code) || code >= msgpcode.Uint8 && code <= msgpcode.Int64
}

func isArray(code byte) bool {
	return msgpcode.IsFixedArray(code) || code == msgpcode.Array16 || code == msgpcode.Array32
}
