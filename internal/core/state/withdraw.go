package state

import (
	"bytes"
	"slices"

	"github.com/coxswain-io/coxswain/wire"
)

// Fate is what [Revise] does to a command.
type Fate uint8

const (
	Kept      Fate = iota
	Withdrawn      // the command is replaced by a no-op
	Refused        // a [Batch.Write] is emptied, so it fails with [wire.CodeForgotten] but uses its sequence number
)

// withdrawn is a command of kind 0, which has no effect in any release.
var withdrawn = wire.AppendUint(wire.AppendArray(nil, 1), 0)

// HeaderOf returns the header of an entry, which is zero if it cannot be decoded.
func HeaderOf(entry []byte) Header {
	d := wire.NewDecoder(entry)
	h, _, _, _ := decodeHeader(&d)
	return h
}

// Revise returns a copy of entry in which command i is kept, withdrawn or refused according to
// fates[i]. Commands beyond len(fates) are kept, and every command keeps its index. It returns nil
// if the copy would equal entry.
func Revise(entry []byte, fates []Fate) []byte {
	d := wire.NewDecoder(entry)
	_, count, _, _ := decodeHeader(&d)
	offset := func() int { return len(entry) - len(d.Rest()) }
	var revised []byte
	copied := 0
	for _, fate := range fates[:min(len(fates), count)] {
		start := offset()
		d.Skip()
		command := entry[start:offset()]
		if replacement := fate.apply(command); !bytes.Equal(replacement, command) {
			revised = append(append(revised, entry[copied:start]...), replacement...)
			copied = offset()
		}
	}
	if revised == nil {
		return nil
	}
	return append(revised, entry[copied:]...)
}

func (f Fate) apply(command []byte) []byte {
	switch f {
	case Withdrawn:
		return withdrawn
	case Refused:
		d := wire.NewDecoder(command)
		d.Array(1, wire.FieldsMax)
		if commandKind(d.Uint8()) == commandWrite {
			d.Skip() // skip the session ID
			head := slices.Clone(command[:len(command)-len(d.Rest())])
			d.Skip() // skip the old refusal code, which is replaced below
			refused := wire.AppendBytes(wire.AppendInt(head, int64(wire.CodeForgotten)), wire.WithoutBody(d.Bytes()))
			return append(refused, d.Rest()...)
		}
	}
	return command
}
