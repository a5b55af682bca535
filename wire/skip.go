package wire

import "github.com/vmihailenco/msgpack/v5/msgpcode"

// Skip discards the next value, including any nested values, without recursing. It fails on arrays
// nested deeper than [SkipDepthMax] and on types outside the subset (map, float, extension).
func (d *Decoder) Skip() {
	var open [SkipDepthMax]uint64 // elements still to read at each depth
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

// skipOne skips a scalar, or reads an array header and returns its length.
func (d *Decoder) skipOne() (n uint64, isArray bool) {
	code, ok := d.code("a value")
	switch {
	case !ok:
	case msgpcode.IsString(code):
		d.StringBytes()
	case d.arrayNext():
		n, _ = d.arrayLength()
		return n, true
	case msgpcode.IsFixedNum(code), code == msgpcode.Nil, code == msgpcode.False, code == msgpcode.True:
		d.off++
	case isInteger(code):
		d.off++
		width := 1 << (code & 3) // 0xcc to 0xcf are Uint8 to Uint64; 0xd0 to 0xd3 are signed
		if d.left() < width {
			d.Fail("the message ends inside a number")
			break
		}
		d.off += width
	case msgpcode.IsBin(code):
		d.Bytes()
	default:
		d.Fail("a kind of value that the protocol does not use (map, float or extension)")
	}
	return 0, false
}
