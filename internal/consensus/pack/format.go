package pack

import (
	"encoding/binary"
	"iter"
)

// Format is the first byte of a pack.
const Format = 2

// Is reports whether an entry of the log is a pack.
func Is(b []byte) bool { return len(b) > 0 && b[0] == Format }

// add appends an entry to pack, starting with the format byte if pack is empty.
func add(pack, entry []byte) []byte {
	if len(pack) == 0 {
		pack = append(pack, Format)
	}
	pack = binary.AppendUvarint(pack, uint64(len(entry)))
	return append(pack, entry...)
}

// Entries iterates over the entries in pack, which alias it. It stops at a truncated entry.
func Entries(pack []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for rest := pack[1:]; len(rest) > 0; {
			length, n := binary.Uvarint(rest)
			if n <= 0 || length > uint64(len(rest)-n) {
				return
			}
			end := n + int(length)
			if !yield(rest[n:end:end]) {
				return
			}
			rest = rest[end:]
		}
	}
}
