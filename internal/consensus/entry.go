package consensus

import (
	"encoding/binary"
	"iter"

	"github.com/coxswain-io/coxswain/internal/consensus/pack"
)

// entryFormat is the first byte of an entry. Packs start with [pack.Format].
const entryFormat = 1

// origin identifies the Submit call that proposed an entry, so that the call can return when any
// copy of the entry is applied. Dragonboat would report only the outcome of the latest copy.
type origin struct {
	replica, boot, seq uint64
}

// appendEntry appends an entry: the format, the origin as three uvarints, the command.
func appendEntry(b []byte, o origin, cmd []byte) []byte {
	b = append(b, entryFormat)
	b = binary.AppendUvarint(b, o.replica)
	b = binary.AppendUvarint(b, o.boot)
	b = binary.AppendUvarint(b, o.seq)
	return append(b, cmd...)
}

// splitEntry returns an entry's origin and its command, which aliases b. ok is false if b is not an
// entry.
func splitEntry(b []byte) (o origin, cmd []byte, ok bool) {
	if len(b) == 0 || b[0] != entryFormat {
		return origin{}, nil, false
	}
	b = b[1:]
	for _, field := range []*uint64{&o.replica, &o.boot, &o.seq} {
		v, n := binary.Uvarint(b)
		if n <= 0 {
			return origin{}, nil, false
		}
		*field, b = v, b[n:]
	}
	return o, b, true
}

// commands returns the commands in an entry or pack, with their origins. An entry in an unknown
// format is returned whole, without an origin.
func commands(b []byte) iter.Seq2[origin, []byte] {
	return func(yield func(origin, []byte) bool) {
		if !pack.Is(b) {
			yield(splitOrWhole(b))
			return
		}
		for entry := range pack.Entries(b) {
			if !yield(splitOrWhole(entry)) {
				return
			}
		}
	}
}

func splitOrWhole(entry []byte) (origin, []byte) {
	if from, cmd, ok := splitEntry(entry); ok {
		return from, cmd
	}
	return origin{}, entry
}
