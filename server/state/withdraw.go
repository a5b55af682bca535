package state

import (
	"bytes"

	"github.com/coxswain-io/coxswain/wire"
)

// withdrawn is a command of kind 0, which has no effect in any release.
var withdrawn = wire.AppendUint(wire.AppendArray(nil, 1), 0)

// HeaderOf returns the header of an entry, which is zero if it cannot be decoded.
func HeaderOf(entry []byte) Header {
	d := wire.NewDecoder(entry)
	h, _, _, _ := decodeHeader(&d)
	return h
}

// Withdraw returns a copy of entry in which the commands with the given indexes, in ascending order,
// have no effect. The others keep their indexes. It returns nil if that changes nothing.
func Withdraw(entry []byte, indexes []int) []byte {
	d := wire.NewDecoder(entry)
	_, count, _, _ := decodeHeader(&d)
	offset := func() int { return len(entry) - len(d.Rest()) }
	var revised []byte
	copied := 0
	for i := 0; i < count && len(indexes) > 0; i++ {
		start := offset()
		d.Skip()
		if i != indexes[0] {
			continue
		}
		indexes = indexes[1:]
		if !bytes.Equal(entry[start:offset()], withdrawn) {
			revised = append(append(revised, entry[copied:start]...), withdrawn...)
			copied = offset()
		}
	}
	if revised == nil {
		return nil
	}
	return append(revised, entry[copied:]...)
}
