package wire

// Fields reads a message's fields in order. Extra trailing fields from a newer peer are skipped,
// and fields that an older peer omits keep their zero value.
//
//	f := d.Fields(1)
//	if f.Next() { m.Path = d.String() }
//	if f.Next() { m.Limit = d.Uint() }
//	f.End()
type Fields struct {
	d    *Decoder
	left int
}

// Fields reads the array header of a message, which must have between min and [FieldsMax] fields.
func (d *Decoder) Fields(min int) Fields { return Fields{d: d, left: d.Array(min, FieldsMax)} }

// Next reports whether another field remains. If so, the caller must read exactly one value.
func (f *Fields) Next() bool {
	if f.left == 0 || f.d.err != nil {
		return false
	}
	f.left--
	return true
}

// ints reads consecutive integer fields.
func (f *Fields) ints(fields ...*int64) {
	for _, field := range fields {
		if f.Next() {
			*field = f.d.Int()
		}
	}
}

// End skips the remaining fields.
func (f *Fields) End() {
	for f.Next() {
		f.d.Skip()
	}
}

func appendIfTrue(dst []byte, v bool) []byte {
	if v {
		return AppendBool(dst, true)
	}
	return dst
}

// skipFields skips the n unknown fields at the end of a message.
func (d *Decoder) skipFields(n int) {
	for range n {
		d.Skip()
	}
}
