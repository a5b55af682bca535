package state

import (
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// Field counts of the snapshot records. Each record is an array that starts with its section; new
// fields are appended.

const (
	serverFields    = 8
	sessionFields   = 12 // plus one if the session has a name
	tombstoneFields = 7  // plus one if the tombstone is charged to a user
	identityFields  = 3
	importedFields  = 4
	observersFields = 3
	keyFields       = 6
)

// appendServer appends the fields of a server's lease record, which follow the section number.
func appendServer(dst []byte, r *session.ServerRecord) []byte {
	dst = wire.AppendUint(dst, uint64(r.Server))
	dst = wire.AppendUint(dst, uint64(r.Boot))
	dst = wire.AppendUint(dst, r.Beats)
	dst = wire.AppendUint(dst, r.Opens)
	dst = wire.AppendBool(dst, r.Live)
	dst = wire.AppendInt(dst, int64(r.LeaseEnd))
	return wire.AppendBool(dst, r.LowDisk)
}

func decodeServer(d *wire.Decoder) session.ServerRecord {
	return session.ServerRecord{
		Server: session.Server(d.Uint()), Boot: session.Boot(d.Uint()), Beats: d.Uint(), Opens: d.Uint(), Live: d.Bool(),
		LeaseEnd: session.Clock(d.Int()), LowDisk: d.Bool(),
	}
}

// appendSession appends the fields of a session record, which follow the section number.
func appendSession(dst []byte, r *session.Record) []byte {
	dst = wire.AppendUint(dst, uint64(r.ID))
	dst = wire.AppendBytes(dst, r.Secret[:])
	dst = wire.AppendInt(dst, r.TimeoutMS)
	dst = wire.AppendUint(dst, uint64(r.Server))
	dst = wire.AppendUint(dst, uint64(r.Boot))
	dst = wire.AppendUint(dst, uint64(r.Attempt))
	dst = wire.AppendBool(dst, r.Attached)
	dst = wire.AppendInt(dst, int64(r.Deadline))
	dst = wire.AppendUint(dst, uint64(r.Last))
	dst = wire.AppendUint(dst, uint64(r.Acked))
	dst = appendReplies(dst, r.Replies)
	if r.Name != "" {
		dst = wire.AppendString(dst, r.Name)
	}
	return dst
}

// decodeSession reads a session record that has the given number of fields.
func decodeSession(d *wire.Decoder, fields int) session.Record {
	r := session.Record{
		ID: session.ID(d.Uint()), Secret: decodeSecret(d), TimeoutMS: d.Int(), Server: session.Server(d.Uint()), Boot: session.Boot(d.Uint()),
		Attempt: session.Attempt(d.Uint()), Attached: d.Bool(), Deadline: session.Clock(d.Int()), Last: session.Seq(d.Uint()),
		Acked: session.Seq(d.Uint()), Replies: decodeReplies(d),
	}
	if fields > sessionFields {
		r.Name = string(d.StringBytes())
	}
	return r
}

// appendTombstone appends the fields of a tombstone record, which follow the section number.
func appendTombstone(dst []byte, g *session.Tombstone) []byte {
	dst = wire.AppendUint(dst, uint64(g.ID))
	dst = wire.AppendBytes(dst, g.Secret[:])
	dst = wire.AppendUint(dst, uint64(g.Acked))
	dst = wire.AppendUint(dst, uint64(g.Last))
	dst = wire.AppendInt(dst, int64(g.Buried))
	dst = appendReplies(dst, g.Replies)
	if g.Payer != "" {
		dst = wire.AppendString(dst, g.Payer)
	}
	return dst
}

func decodeTombstone(d *wire.Decoder, fields int) session.Tombstone {
	g := session.Tombstone{
		ID: session.ID(d.Uint()), Secret: decodeSecret(d), Acked: session.Seq(d.Uint()), Last: session.Seq(d.Uint()),
		Buried: session.Clock(d.Int()), Replies: decodeReplies(d),
	}
	if fields > tombstoneFields {
		g.Payer = d.String()
	}
	return g
}

func appendReplies(dst []byte, replies [][]byte) []byte {
	dst = wire.AppendArray(dst, len(replies))
	for _, reply := range replies {
		dst = wire.AppendBytes(dst, reply)
	}
	return dst
}

func decodeReplies(d *wire.Decoder) (replies [][]byte) {
	for range d.Array(0, session.Window) {
		replies = append(replies, d.BytesCopy())
	}
	return replies
}
