package wire

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"testing"
)

// A replica decodes requests while it applies them, and records the text of an error as the reply. Replicas of two releases in one
// cluster must therefore accept the same bytes, read the same values from them, and refuse the others with the same words.

// valueReader is what the two decoders have in common; all other methods of [Decoder] are made of these.
type valueReader interface {
	Nil() bool
	Bool() bool
	Uint() uint64
	Int() int64
	StringBytes() []byte
	Bytes() []byte
	Array(min, max int) int
	Skip()
	Rest() []byte
	End() error
}

// readAll reads one value for each byte of how, which says what kind is expected, and describes all that it got.
func readAll(d valueReader, how []byte) string {
	var got bytes.Buffer
	for _, kind := range how {
		switch kind % 8 {
		case 0:
			fmt.Fprint(&got, d.Nil())
		case 1:
			fmt.Fprint(&got, d.Bool())
		case 2:
			fmt.Fprint(&got, d.Uint())
		case 3:
			fmt.Fprint(&got, d.Int())
		case 4:
			fmt.Fprintf(&got, "%q", d.StringBytes())
		case 5:
			b := d.Bytes()
			fmt.Fprintf(&got, "%x %v", b, b == nil)
		case 6:
			fmt.Fprint(&got, d.Array(int(kind>>3)%4, 1<<(kind>>4)))
		case 7:
			d.Skip()
		}
		fmt.Fprintf(&got, " and %d bytes are left\n", len(d.Rest()))
	}
	fmt.Fprint(&got, d.End())
	return got.String()
}

func FuzzReleasedDecoder(f *testing.F) {
	for _, m := range messages() {
		f.Add(m.body(), []byte{6, 2, 2, 2, 2, 7})
	}
	for code := range 256 {
		input := []byte{byte(code), 0x80, 2, 3, 4, 5, 6, 7, 8, 9}
		for kind := range byte(8) {
			f.Add(input, []byte{kind, 2})
			f.Add(input[:3], []byte{kind, 2})
			f.Add(input[:1], []byte{kind, 2})
		}
	}
	f.Fuzz(func(t *testing.T, input, how []byte) {
		d := NewDecoder(input)
		if got, want := readAll(&d, how), readAll(&releasedDecoder{in: input}, how); got != want {
			t.Errorf("% x read as %d:\n%s\nbut the released decoder reads:\n%s", input, how, got, want)
		}
	})
}

// releasedDecoder is the decoder of the first release, with its code as it was.
type releasedDecoder struct {
	in  []byte
	off int
	err error
}

func (d *releasedDecoder) Rest() []byte { return d.in[d.off:] }

func (d *releasedDecoder) End() error {
	if d.err == nil && d.off != len(d.in) {
		d.Fail("bytes after the end of the message")
	}
	return d.err
}

func (d *releasedDecoder) Fail(detail string) { d.failWith(&Malformed{Offset: d.off, Detail: detail}) }

func (d *releasedDecoder) failWith(err error) {
	if d.err == nil {
		d.err = err
	}
	d.in, d.off = nil, 0
}

func (d *releasedDecoder) left() int { return len(d.in) - d.off }

func (d *releasedDecoder) tag(want string) (byte, bool) {
	if d.off >= len(d.in) {
		if d.err == nil {
			d.Fail("the message ends where " + want + " is expected")
		}
		return 0, false
	}
	b := d.in[d.off]
	d.off++
	return b, true
}

func (d *releasedDecoder) wrong(want string) {
	d.off--
	d.Fail(want + " is expected")
}

func (d *releasedDecoder) fixed(n int) uint64 {
	if d.left() < n {
		d.Fail("the message ends inside a number")
		return 0
	}
	b := d.in[d.off:]
	d.off += n
	switch n {
	case 1:
		return uint64(b[0])
	case 2:
		return uint64(binary.BigEndian.Uint16(b))
	case 4:
		return uint64(binary.BigEndian.Uint32(b))
	default:
		return binary.BigEndian.Uint64(b)
	}
}

func (d *releasedDecoder) Nil() bool {
	if d.off < len(d.in) && d.in[d.off] == releasedNil {
		d.off++
		return true
	}
	return false
}

func (d *releasedDecoder) Bool() bool {
	const want = "a boolean"
	switch b, ok := d.tag(want); {
	case !ok:
	case b == releasedTrue:
		return true
	case b != releasedFalse:
		d.wrong(want)
	}
	return false
}

func (d *releasedDecoder) Uint() uint64 {
	const want = "an unsigned integer"
	b, ok := d.tag(want)
	switch {
	case !ok:
		return 0
	case b < 1<<7:
		return uint64(b)
	case b >= releasedUint8 && b <= releasedUint64:
		return d.fixed(1 << (b - releasedUint8))
	case b >= releasedInt8 && b <= releasedInt64:
		if v := d.signed(b); v >= 0 {
			return uint64(v)
		}
		d.Fail("a negative number where an unsigned integer is expected")
		return 0
	}
	d.wrong(want)
	return 0
}

func (d *releasedDecoder) Int() int64 {
	const want = "an integer"
	b, ok := d.tag(want)
	switch {
	case !ok:
		return 0
	case b < 1<<7:
		return int64(b)
	case b >= releasedNegative:
		return int64(int8(b))
	case b >= releasedUint8 && b <= releasedUint64:
		v := d.fixed(1 << (b - releasedUint8))
		if v > math.MaxInt64 {
			d.Fail("a number of more than 63 bits")
			return 0
		}
		return int64(v)
	case b >= releasedInt8 && b <= releasedInt64:
		return d.signed(b)
	}
	d.wrong(want)
	return 0
}

func (d *releasedDecoder) signed(tag byte) int64 {
	switch tag {
	case releasedInt8:
		return int64(int8(d.fixed(1)))
	case releasedInt16:
		return int64(int16(d.fixed(2)))
	case releasedInt32:
		return int64(int32(d.fixed(4)))
	default:
		return int64(d.fixed(8))
	}
}

func (d *releasedDecoder) StringBytes() []byte {
	const want = "a string"
	b, ok := d.tag(want)
	switch {
	case !ok:
		return nil
	case b&0xe0 == releasedFixStr:
		return d.take(uint64(b & 0x1f))
	case b >= releasedStr8 && b <= releasedStr32:
		return d.take(d.fixed(1 << (b - releasedStr8)))
	}
	d.wrong(want)
	return nil
}

func (d *releasedDecoder) Bytes() []byte {
	const want = "binary data"
	b, ok := d.tag(want)
	switch {
	case !ok, b == releasedNil:
		return nil
	case b >= releasedBin8 && b <= releasedBin32:
		return d.take(d.fixed(1 << (b - releasedBin8)))
	}
	d.wrong(want)
	return nil
}

func (d *releasedDecoder) take(n uint64) []byte {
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

func (d *releasedDecoder) Array(min, max int) int {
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

func (d *releasedDecoder) arrayLength() (uint64, bool) {
	const want = "an array"
	b, ok := d.tag(want)
	if !ok {
		return 0, false
	}
	var n uint64
	switch {
	case b&0xf0 == releasedFixArray:
		n = uint64(b & 0x0f)
	case b == releasedArray16:
		n = d.fixed(2)
	case b == releasedArray32:
		n = d.fixed(4)
	default:
		d.wrong(want)
	}
	if d.err != nil {
		return 0, false
	}
	if n > uint64(d.left()) {
		d.Fail("an array with more elements than bytes are left")
		return 0, false
	}
	return n, true
}

func (d *releasedDecoder) arrayNext() bool {
	if d.off >= len(d.in) {
		return false
	}
	b := d.in[d.off]
	return b&0xf0 == releasedFixArray || b == releasedArray16 || b == releasedArray32
}

func (d *releasedDecoder) Skip() {
	var open [SkipDepthMax]uint64
	depth := 0
	for {
		n, isArray := d.skipOne()
		if d.err != nil {
			return
		}
		if isArray && n > 0 {
			if depth == SkipDepthMax {
				d.Fail("arrays nested too deep")
				return
			}
			open[depth] = n
			depth++
			continue
		}
		for depth > 0 {
			open[depth-1]--
			if open[depth-1] > 0 {
				break
			}
			depth--
		}
		if depth == 0 {
			return
		}
	}
}

func (d *releasedDecoder) skipOne() (n uint64, isArray bool) {
	if d.off >= len(d.in) {
		d.tag("a value")
		return 0, false
	}
	switch b := d.in[d.off]; {
	case b < 1<<7, b >= releasedNegative, b == releasedNil, b == releasedFalse, b == releasedTrue:
		d.off++
	case d.arrayNext():
		n, _ = d.arrayLength()
		return n, true
	case b&0xe0 == releasedFixStr, b >= releasedStr8 && b <= releasedStr32:
		d.StringBytes()
	case b >= releasedBin8 && b <= releasedBin32:
		d.Bytes()
	case b >= releasedUint8 && b <= releasedUint64:
		d.off++
		d.fixed(1 << (b - releasedUint8))
	case b >= releasedInt8 && b <= releasedInt64:
		d.off++
		d.fixed(1 << (b - releasedInt8))
	default:
		d.Fail("a kind of value that the protocol does not use (map, float or extension)")
	}
	return 0, false
}

const (
	releasedFixArray = 0x90
	releasedFixStr   = 0xa0
	releasedNil      = 0xc0
	releasedFalse    = 0xc2
	releasedTrue     = 0xc3
	releasedBin8     = 0xc4
	releasedBin16    = 0xc5
	releasedBin32    = 0xc6
	releasedUint8    = 0xcc
	releasedUint16   = 0xcd
	releasedUint32   = 0xce
	releasedUint64   = 0xcf
	releasedInt8     = 0xd0
	releasedInt16    = 0xd1
	releasedInt32    = 0xd2
	releasedInt64    = 0xd3
	releasedStr8     = 0xd9
	releasedStr16    = 0xda
	releasedStr32    = 0xdb
	releasedArray16  = 0xdc
	releasedArray32  = 0xdd
	releasedNegative = 0xe0
)
