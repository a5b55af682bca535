package wire

import (
	"github.com/coxswain-io/coxswain/znode"

	"strings"
)

// The functions in this file decode reply results and failures, skipping unknown fields from newer
// servers. Lists are passed to a visit function, so only copied strings and data are allocated. All
// errors are [*Malformed].

// DecodeCreated decodes a Create result: the final path including any sequential suffix, the stat,
// and whether the node already existed (see [znode.CreateIfAbsent]).
func DecodeCreated(result []byte) (path string, stat znode.Stat, existed bool, err error) {
	d := NewDecoder(result)
	f := d.Fields(1)
	if f.Next() {
		path = d.String()
	}
	if f.Next() {
		stat = d.Stat()
	}
	if f.Next() {
		existed = d.Bool()
	}
	f.End()
	return path, stat, existed, d.End()
}

// DecodeDeleted decodes a DeleteTree result: the number of nodes deleted.
func DecodeDeleted(result []byte) (count int64, err error) { return DecodeDescendants(result) }

// DecodeCopied decodes a CopyTree or MoveTree result: the path and stat of the new subtree's root,
// and the number of nodes created.
func DecodeCopied(result []byte) (path string, stat znode.Stat, count int64, err error) {
	d := NewDecoder(result)
	f := d.Fields(1)
	if f.Next() {
		path = d.String()
	}
	if f.Next() {
		stat = d.Stat()
	}
	if f.Next() {
		count = d.Int()
	}
	f.End()
	return path, stat, count, d.End()
}

// DecodeIncremented decodes the result of an Incr: the sum, and the stat.
func DecodeIncremented(result []byte) (sum int64, stat znode.Stat, err error) {
	d := NewDecoder(result)
	f := d.Fields(1)
	if f.Next() {
		sum = d.Int()
	}
	if f.Next() {
		stat = d.Stat()
	}
	f.End()
	return sum, stat, d.End()
}

// DecodeStat decodes a Set, SetACL or Exists result.
func DecodeStat(result []byte) (stat znode.Stat, err error) {
	d := NewDecoder(result)
	f := d.Fields(1)
	if f.Next() {
		stat = d.Stat()
	}
	f.End()
	return stat, d.End()
}

// DecodeGot decodes the result of a Get. The data is a copy.
func DecodeGot(result []byte) (data []byte, stat znode.Stat, err error) {
	d := NewDecoder(result)
	f := d.Fields(1)
	if f.Next() {
		data = d.BytesCopy()
	}
	if f.Next() {
		stat = d.Stat()
	}
	f.End()
	return data, stat, d.End()
}

// DecodeMulti decodes a Multi result and calls visit for each operation. Result data is copied.
func DecodeMulti(result []byte, visit func(znode.Result)) error {
	d := NewDecoder(result)
	decodeOpResults(&d, visit)
	return d.End()
}

// DecodeTxn decodes a Txn result and calls visit for each operation of the applied branch. held
// reports whether all conditions held. failed is the index of the first that did not, or 0.
func DecodeTxn(result []byte, visit func(znode.Result)) (held bool, failed int, err error) {
	d := NewDecoder(result)
	f := d.Fields(1)
	if f.Next() {
		held = d.Bool()
	}
	if f.Next() {
		failed = decodeIndex(&d)
	}
	if f.Next() {
		decodeOpResults(&d, visit)
	}
	f.End()
	return held, failed, d.End()
}

func decodeOpResults(d *Decoder, visit func(znode.Result)) {
	for range d.Array(0, OpsMax) {
		f := d.Fields(1)
		var r znode.Result
		if f.Next() {
			r.Kind = znode.OpKind(d.Uint8())
		}
		if f.Next() {
			r.Path = d.String()
		}
		if f.Next() {
			r.Stat = d.Stat()
		}
		if f.Next() {
			r.Existed = d.Bool()
		}
		if f.Next() {
			r.Count = d.Int()
		}
		if f.Next() {
			r.Data = d.BytesCopy()
		}
		f.End()
		if d.Err() != nil {
			return
		}
		visit(r)
	}
}

// decodeIndex reads the index of an operation.
func decodeIndex(d *Decoder) int {
	i := d.Int()
	if i < 0 || i > OpsMax {
		d.Fail("the index of an operation is expected")
	}
	return int(i)
}

// DecodeDescendants decodes the result of a Descendants.
func DecodeDescendants(result []byte) (n int64, err error) {
	d := NewDecoder(result)
	f := d.Fields(1)
	if f.Next() {
		n = d.Int()
	}
	f.End()
	return n, d.End()
}

// DecodeMultiRead decodes a MultiRead result and calls visit for each part, in order. part aliases
// result. It is a Get, Exists or Children result or, if code is nonzero, input for [DecodeFailure].
func DecodeMultiRead(result []byte, visit func(code Code, part []byte)) error {
	d := NewDecoder(result)
	for range d.Array(0, ReadsMax) {
		f := d.Fields(2)
		var code Code
		var part []byte
		if f.Next() {
			code = decodeCode(&d)
		}
		if f.Next() {
			from := d.Rest()
			d.Skip()
			if d.Err() == nil {
				part = from[: len(from)-d.left() : len(from)-d.left()]
			}
		}
		f.End()
		if d.Err() != nil {
			break
		}
		visit(code, part)
	}
	return d.End()
}

// Failure describes why a request failed.
type Failure struct {
	Path   string // the offending node; the missing parent for NoNode from a create
	Index  int    // index of the failed operation in a multi
	Actual int64  // BadVersion: the node's version; Gap: the last consumed sequence number
	Detail string // the violated rule or limit, and what to do
	Reason znode.Reason
}

// unrecordedReason returns the reason of a failure that states none. Replies that were recorded
// below [feature.Reasons] have only their text, which can no longer change.
func unrecordedReason(detail string) znode.Reason {
	switch {
	case strings.HasPrefix(detail, readOnlyPrefix):
		return znode.ReasonReadOnly
	case strings.HasPrefix(detail, "its data, ") && strings.HasSuffix(detail, "read it again"):
		return znode.ReasonDataDiffers
	}
	return znode.ReasonNone
}

// DecodeFailure decodes the result of a reply whose code is not 0.
func DecodeFailure(result []byte) (Failure, error) {
	var e Failure
	d := NewDecoder(result)
	f := d.Fields(0)
	if f.Next() {
		e.Path = d.String()
	}
	if f.Next() {
		e.Index = decodeIndex(&d)
	}
	if f.Next() {
		e.Actual = d.Int()
	}
	if f.Next() {
		e.Detail = d.String()
	}
	if f.Next() {
		e.Reason = znode.Reason(d.Choice())
	} else {
		e.Reason = unrecordedReason(e.Detail)
	}
	f.End()
	if err := d.End(); err != nil {
		return Failure{}, err
	}
	return e, nil
}

// DecodeEmpty validates the empty result of a Delete, CloseSession, KillSession, Import,
// RotateToken, Sync, Ping, SetWatches, AddWatches or RemoveWatch request.
func DecodeEmpty(result []byte) error {
	d := NewDecoder(result)
	f := d.Fields(0)
	f.End()
	return d.End()
}
