package wire

import "fmt"

// KeyBytesMax is the maximum length of an idempotency key and of an operation digest.
const KeyBytesMax = 255

// Idempotency identifies a write across sessions. On the wire it wraps the write:
//
//	16 Keyed     [s key, s operation, u kind, body]
//	20 Sequenced [s key, s operation, u sequence, u kind, body]
//
// Keys are scoped to the user. The cluster records the first outcome that is not
// [Code.Retryable] and returns it for every repeat. A different write with the same key fails with
// [CodeKeyReused]. Clusters below feature level 7 respond with [CodeUnimplemented].
type Idempotency struct {
	Key string // empty for a write without a key

	// Operation, if set, is the digest of a read-modify-write operation whose attempts send
	// different writes. The cluster then recognizes a repeat by this digest rather than by the
	// contents of the write. It records the key only for a write that changes state, and repeats
	// after that fail with [CodeAlreadyApplied].
	Operation string

	// Sequence, if positive, numbers a series of writes that share the key. The cluster keeps only
	// the outcome with the highest number, and rejects lower ones with [CodeKeyReused]. It requires
	// feature level 9.
	Sequence uint64
}

// Wrapper returns the kind of the request that wraps a write with this key.
func (id Idempotency) Wrapper() Kind {
	if id.Sequence > 0 {
		return Sequenced
	}
	return Keyed
}

// wrapperFields returns the number of fields in the body of a Keyed or Sequenced request.
func wrapperFields(k Kind) int {
	if k == Sequenced {
		return 5
	}
	return 4
}

// AppendKeyedBody appends the body of an [Idempotency.Wrapper] request around an encoded write
// body.
func AppendKeyedBody(dst []byte, id Idempotency, kind Kind, body []byte) []byte {
	dst = AppendString(AppendString(AppendArray(dst, wrapperFields(id.Wrapper())), id.Key), id.Operation)
	if id.Sequence > 0 {
		dst = AppendUint(dst, id.Sequence)
	}
	return append(AppendUint(dst, uint64(kind)), body...)
}

// TakesKey reports whether a request of kind k can carry an idempotency key.
func (k Kind) TakesKey() bool {
	return k.Write() && k != CloseSession && k != Import && k != RotateToken && k != Mirror
}

// decodeKeyed decodes the body of a Keyed or Sequenced request and replaces r.Kind with the wrapped
// kind.
func decodeKeyed(d *Decoder, r *Request) error {
	known := wrapperFields(r.Kind)
	fields := d.Array(known, FieldsMax)
	id := Idempotency{Key: d.String(), Operation: d.String()}
	if r.Kind == Sequenced {
		id.Sequence = d.Uint()
	}
	kind := Kind(d.Choice())
	switch {
	case d.Err() != nil:
		return nil
	case id.Wrapper() != r.Kind:
		return &Refusal{CodeBadArguments, "the sequence of an idempotency key must be positive"}
	case !kind.TakesKey():
		return &Refusal{CodeBadArguments, fmt.Sprintf("request kind %d takes no idempotency key", kind)}
	case id.Key == "" || max(len(id.Key), len(id.Operation)) > KeyBytesMax:
		return &Refusal{CodeBadArguments, fmt.Sprintf("idempotency key must be 1 to %d bytes", KeyBytesMax)}
	}
	r.Kind, r.Idempotency = kind, id
	if refusal := decodeRequestBody(d, r); refusal != nil {
		return refusal
	}
	for range fields - known {
		d.Skip()
	}
	return nil
}
