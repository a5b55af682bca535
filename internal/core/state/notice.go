package state

import "github.com/coxswain-io/coxswain/wire"

// A Notice tells a server's peers its position in the queue of servers that take turns replicating
// large writes. The log only delivers notices in order. They are encoded as commands of kind 0,
// which change no state in any release.
type Notice struct {
	Number uint64 // increases within a boot, so that duplicates can be ignored
	Queued bool   // the server has a turn, or is waiting for one
	Rank   uint64 // the server's position in the queue, or 0 to join at the end
}

const noticeFields = 3

// Notice adds n to the batch. It must be the entry's first command, and the entry's Header.Number
// must be 0.
func (b *Batch) Notice(n Notice) {
	b.begin(0, noticeFields)
	b.commands = wire.AppendUint(b.commands, n.Number)
	b.commands = wire.AppendBool(b.commands, n.Queued)
	b.commands = wire.AppendUint(b.commands, n.Rank)
}

// NoticeOf returns the notice in an entry, if there is one.
func NoticeOf(entry []byte) (n Notice, ok bool) {
	d := wire.NewDecoder(entry)
	h, count, _, err := decodeHeader(&d)
	if err != nil || h.Number != 0 || count == 0 {
		return Notice{}, false
	}
	d.Array(1+noticeFields, wire.FieldsMax)
	kind := d.Uint8()
	n = Notice{Number: d.Uint(), Queued: d.Bool(), Rank: d.Uint()}
	return n, kind == 0 && d.Err() == nil
}
