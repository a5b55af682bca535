package migration

import (
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// ListMax is the longest list in a [Command].
const ListMax = wire.ImportNodesMax

// These are the numbers of fields in the encoded arrays. Adding a field requires a new feature
// level.
const commandFields, stateFields, memberFields, sessionFields = 14, 14, 9, 2

// AppendTo appends c as one value.
func (c *Command) AppendTo(b []byte) []byte {
	b = appendUints(wire.AppendArray(b, commandFields), c.ID, uint64(c.Op), c.Version, c.Member, c.Epoch, c.Follower, c.Number, uint64(c.Zxid))
	b = wire.AppendString(wire.AppendInt(b, c.CaughtUpMS), string(c.Condition))
	b = appendList(b, c.Members, appendMember)
	b = appendList(b, c.Deleted, wire.AppendString)
	b = appendList(b, c.Nodes, func(b []byte, r znode.Record) []byte {
		return wire.AppendRecord(wire.AppendArray(b, wire.RecordFields(&r)), &r)
	})
	return appendList(b, c.Sessions, func(b []byte, s Session) []byte {
		return wire.AppendInt(wire.AppendUint(wire.AppendArray(b, sessionFields), uint64(s.ID)), s.TimeoutMS)
	})
}

// DecodeCommand reads a command that shares no memory with d. The caller checks d.Err.
func DecodeCommand(d *wire.Decoder) *Command {
	d.Array(commandFields, commandFields)
	return &Command{
		ID: d.Uint(), Op: Op(d.Uint8()), Version: d.Uint(), Member: d.Uint(), Epoch: d.Uint(), Follower: d.Uint(), Number: d.Uint(),
		Zxid: znode.Zxid(d.Uint()), CaughtUpMS: d.Int(), Condition: Condition(d.String()),
		Members: decodeList(d, decodeMember),
		Deleted: decodeList(d, (*wire.Decoder).String),
		Nodes: decodeList(d, func(d *wire.Decoder) znode.Record {
			return d.Record(d.Array(wire.RecordFields(&znode.Record{}), wire.FieldsMax))
		}),
		Sessions: decodeList(d, func(d *wire.Decoder) Session {
			d.Array(sessionFields, sessionFields)
			return Session{ID: session.ID(d.Uint()), TimeoutMS: d.Int()}
		}),
	}
}

// AppendTo appends s as one value.
func (s *State) AppendTo(b []byte) []byte {
	b = wire.AppendBool(wire.AppendString(wire.AppendArray(b, stateFields), string(s.Phase)), s.Complete)
	b = appendUints(b, s.ID, s.Version, s.Source, s.Epoch, s.Follower, s.Parts, uint64(s.Zxid), uint64(s.FirstZxid), s.Freezes)
	return appendList(wire.AppendInt(wire.AppendInt(b, s.CaughtUpMS), s.StoppedMS), s.Members, appendMember)
}

// DecodeState reads a state. The caller checks d.Err.
func DecodeState(d *wire.Decoder) State {
	d.Array(stateFields, stateFields)
	return State{
		Phase: Phase(d.String()), Complete: d.Bool(),
		ID: d.Uint(), Version: d.Uint(), Source: d.Uint(), Epoch: d.Uint(), Follower: d.Uint(), Parts: d.Uint(),
		Zxid: znode.Zxid(d.Uint()), FirstZxid: znode.Zxid(d.Uint()), Freezes: d.Uint(), CaughtUpMS: d.Int(), StoppedMS: d.Int(),
		Members: decodeList(d, decodeMember),
	}
}

func appendMember(b []byte, m Member) []byte {
	b = wire.AppendString(appendUints(wire.AppendArray(b, memberFields), m.ID, m.Server, m.Ready), string(m.Condition))
	for _, flag := range []bool{m.Voter, m.Verified, m.Retired, m.Dead, m.Staged} {
		b = wire.AppendBool(b, flag)
	}
	return b
}

func decodeMember(d *wire.Decoder) Member {
	d.Array(memberFields, memberFields)
	return Member{
		ID: d.Uint(), Server: d.Uint(), Ready: d.Uint(), Condition: Condition(d.String()),
		Voter: d.Bool(), Verified: d.Bool(), Retired: d.Bool(), Dead: d.Bool(), Staged: d.Bool(),
	}
}

func appendUints(b []byte, values ...uint64) []byte {
	for _, v := range values {
		b = wire.AppendUint(b, v)
	}
	return b
}

func appendList[T any](b []byte, list []T, appendOne func([]byte, T) []byte) []byte {
	b = wire.AppendArray(b, len(list))
	for _, v := range list {
		b = appendOne(b, v)
	}
	return b
}

func decodeList[T any](d *wire.Decoder, decodeOne func(*wire.Decoder) T) []T {
	list := make([]T, d.Array(0, ListMax))
	for i := range list {
		list[i] = decodeOne(d)
	}
	return list
}
