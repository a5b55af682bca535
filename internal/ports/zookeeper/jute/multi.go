package jute

import "iter"

// parts holds the parts of a multi or multiRead in encoded form, so that even ten thousand deletes
// need no memory beyond their frame.
type parts struct {
	encoded []byte // well-formed; excludes the terminator
	n       int
}

const noCode = Code(-1) // placeholder in parts that carry no code

// PartResponse returns the operation code with which to respond to r when it succeeds as part of a
// multi or multiRead. As in ZooKeeper 3.9, a create2 and the creation of a container or TTL node
// get [OpCreate2], whose response has a stat. Other creates get [OpCreate].
func (r *Request) PartResponse() Op {
	switch r.Op {
	case OpCreate, OpCreate2, OpCreateContainer, OpCreateTTL:
		if r.Op == OpCreate2 || r.Mode.Kind().Expires() {
			return OpCreate2
		}
		return OpCreate
	}
	return r.Op
}

// AppendPartHeader appends a part header. A response uses [Request.PartResponse] and code 0; a
// request uses the part's operation and code -1.
func AppendPartHeader(dst []byte, op Op, code Code) []byte {
	return AppendInt(AppendBool(AppendInt(dst, int32(op)), false), int32(code))
}

// AppendFailedPart appends the response to a part that failed, or that was not applied because
// another part failed.
func AppendFailedPart(dst []byte, code Code) []byte {
	return AppendInt(AppendPartHeader(dst, OpError, code), int32(code))
}

// AppendEndOfParts appends the terminator that follows the last part.
func AppendEndOfParts(dst []byte) []byte {
	return AppendInt(AppendBool(AppendInt(dst, int32(OpError)), true), int32(noCode))
}

// partHeader reads a part header. done is true at the terminator and on error.
func partHeader(d *Decoder) (op Op, code Code, done bool) {
	op, done, code = Op(d.Int()), d.Bool(), Code(d.Int())
	return op, code, done || d.Err() != nil
}

// decode reads parts through the terminator. body reads each part's body and reports whether the
// operation is allowed as a part. Malformed input is reported through d.
func (p *parts) decode(d *Decoder, body func(Op) (known bool)) error {
	all, begin := d.Rest(), d.Offset()
	for n := 0; ; n++ {
		end := d.Offset() - begin
		op, _, done := partHeader(d)
		if d.Err() != nil {
			return nil
		}
		if done {
			*p = parts{encoded: all[:end:end], n: n}
			return nil
		}
		if !body(op) {
			return &UnknownOp{Op: op, Part: n}
		}
	}
}

// NumParts returns the number of parts in a multi or multiRead.
func (r *Request) NumParts() int { return r.parts.n }

// AddPart appends a copy of part to the multi or multiRead r.
func (r *Request) AddPart(part *Request) {
	r.parts.encoded = part.appendFields(AppendPartHeader(r.parts.encoded, part.Op, noCode))
	r.parts.n++
}

// Parts returns an iterator over the parts of a multi or multiRead. The yielded Request is reused
// and is valid only until the next iteration.
func (r *Request) Parts() iter.Seq2[int, *Request] {
	return func(yield func(int, *Request) bool) {
		var part Request
		d := NewDecoder(r.parts.encoded)
		for i := range r.parts.n {
			part.reset()
			part.Op, _, _ = partHeader(&d)
			part.decodeFields(&d)
			if !yield(i, &part) {
				return
			}
		}
	}
}

// decodeParts checks all parts, so that [Request.Parts] cannot fail.
func (r *Request) decodeParts(d *Decoder) error {
	var part Request
	return r.parts.decode(d, func(op Op) (known bool) {
		if !op.partOf(r.Op) {
			return false
		}
		part.reset()
		part.Op = op
		part.decodeFields(d)
		return true
	})
}

// NumParts returns the number of parts in a multi or multiRead response.
func (r *Response) NumParts() int { return r.parts.n }

// AddPart appends a copy of part to the multi or multiRead response r. part.Op should come from
// [Request.PartResponse]. If part has an error code or its Op is OpError, only the code is encoded.
func (r *Response) AddPart(part *Response) {
	if part.Code != CodeOK || part.Op == OpError {
		r.parts.encoded = AppendFailedPart(r.parts.encoded, part.Code)
	} else {
		r.parts.encoded = part.appendFields(AppendPartHeader(r.parts.encoded, part.Op, CodeOK))
	}
	r.parts.n++
}

// Parts returns an iterator over the parts of a multi or multiRead response. The yielded Response
// is reused and is valid only until the next iteration.
func (r *Response) Parts() iter.Seq2[int, *Response] {
	return func(yield func(int, *Response) bool) {
		var part Response
		d := NewDecoder(r.parts.encoded)
		for i := range r.parts.n {
			part.reset()
			part.Op, part.Code, _ = partHeader(&d)
			part.decodePart(&d)
			if !yield(i, &part) {
				return
			}
		}
	}
}

// decodePart decodes the body of a part whose header has been read.
func (r *Response) decodePart(d *Decoder) {
	if r.Op == OpError {
		r.Code = Code(d.Int())
		return
	}
	r.decodeFields(d)
}

// decodeParts checks all parts, so that [Response.Parts] cannot fail.
func (r *Response) decodeParts(d *Decoder) error {
	var part Response
	return r.parts.decode(d, func(op Op) (known bool) {
		if op != OpError && !op.partOf(r.Op) {
			return false
		}
		part.reset()
		part.Op = op
		part.decodePart(d)
		return true
	})
}
