package jute

import (
	"encoding/binary"
	"fmt"
	"unsafe"

	"github.com/coxswain-io/coxswain/znode"
)

// Malformed reports input that is not a valid jute record. The connection must be closed.
type Malformed struct {
	Offset int    // byte offset in the input
	Detail string // what is wrong
}

// Error implements error.
func (m *Malformed) Error() string {
	return fmt.Sprintf("malformed ZooKeeper record: at byte %d: %s", m.Offset, m.Detail)
}

// Decoder reads jute values from a byte slice.
//
// After the first error every read returns the zero value, so callers can decode a whole record and
// check [Decoder.Err] once. Strings and buffers alias the input. Lists are appended to a
// caller-supplied slice after their count is checked against the remaining input.
type Decoder struct {
	in  []byte
	off int // next byte to read; 0 <= off <= len(in)
	err error
}

// NewDecoder returns a decoder that reads from b. Decoded values are valid until b is modified.
func NewDecoder(b []byte) Decoder { return Decoder{in: b} }

// Err returns the first error encountered, if any.
func (d *Decoder) Err() error { return d.err }

// Offset returns the number of bytes read.
func (d *Decoder) Offset() int { return d.off }

// Rest returns the bytes that have not been read.
func (d *Decoder) Rest() []byte { return d.in[d.off:] }

// End returns the decoder's error, or a [*Malformed] if unread bytes remain.
func (d *Decoder) End() error {
	if d.err == nil && d.off != len(d.in) {
		d.Fail("bytes after the end of the record")
	}
	return d.err
}

// Fail records a [*Malformed] at the current offset, unless d has already failed.
func (d *Decoder) Fail(detail string) {
	if d.err == nil {
		d.err = &Malformed{Offset: d.off, Detail: detail}
	}
}

// take returns the next n bytes with capacity n, or nil on error.
func (d *Decoder) take(n int) []byte {
	if d.err != nil {
		return nil
	}
	if n > len(d.in)-d.off {
		d.Fail("the record ends too early")
		return nil
	}
	b := d.in[d.off : d.off+n : d.off+n]
	d.off += n
	return b
}

// Bool reads a one-byte boolean. Any nonzero value is true.
func (d *Decoder) Bool() bool {
	b := d.take(1)
	return b != nil && b[0] != 0
}

// Int reads a 4-byte integer.
func (d *Decoder) Int() int32 {
	if b := d.take(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

// Long reads an 8-byte integer.
func (d *Decoder) Long() int64 {
	if b := d.take(8); b != nil {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

// Zxid reads a zxid encoded as a long.
func (d *Decoder) Zxid() znode.Zxid { return znode.Zxid(d.Long()) }

// Buffer reads binary data. It returns nil for null and a non-nil slice for empty data.
func (d *Decoder) Buffer() []byte {
	n := d.Int()
	if n < -1 {
		d.Fail("a negative length")
	}
	if d.err != nil || n < 0 {
		return nil
	}
	return d.take(int(n))
}

// String reads a string, which need not be valid UTF-8. Null decodes as the empty string.
func (d *Decoder) String() string {
	b := d.Buffer()
	return unsafe.String(unsafe.SliceData(b), len(b))
}

// Count reads the count of a list whose elements take at least bytesMin bytes each. It returns 0
// for null or on error.
func (d *Decoder) Count(bytesMin int) int {
	n := int(d.Int())
	if n < -1 || n > (len(d.in)-d.off)/bytesMin {
		d.Fail("a list with more elements than there are bytes")
	}
	if d.err != nil {
		return 0
	}
	return max(n, 0)
}

// Strings reads a list of strings and appends them to list.
func (d *Decoder) Strings(list []string) []string {
	n := d.Count(lengthBytes)
	list = roomFor(list, n)
	for range n {
		list = append(list, d.String())
	}
	return list
}

// ACLs reads an access control list and appends its entries to list.
func (d *Decoder) ACLs(list []ACL) []ACL {
	n := d.Count(aclBytesMin)
	list = roomFor(list, n)
	for range n {
		list = append(list, ACL{Perms: d.Int(), Scheme: d.String(), ID: d.String()})
	}
	return list
}

// Stat reads the stat of a node.
func (d *Decoder) Stat() Stat {
	return Stat{
		Czxid: d.Zxid(), Mzxid: d.Zxid(), CtimeMS: d.Long(), MtimeMS: d.Long(),
		Version: d.Int(), Cversion: d.Int(), Aversion: d.Int(), Owner: uint64(d.Long()),
		DataLength: d.Int(), NumChildren: d.Int(), Pzxid: d.Zxid(),
	}
}

// roomFor returns s with capacity for n more elements. It allocates no extra capacity, which keeps
// allocations proportional to the input.
func roomFor[E any](s []E, n int) []E {
	if n <= cap(s)-len(s) {
		return s
	}
	return append(make([]E, 0, len(s)+n), s...)
}
