package state

import (
	"slices"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const overdraftFields = 4 // fields in a snapshot record, including the section number

func appendOverdraft(b []byte, o znode.Overdraft) []byte {
	return wire.AppendInt(wire.AppendUint(wire.AppendString(b, o.Path), uint64(o.Limit)), o.Amount)
}

func decodeOverdraft(d *wire.Decoder) znode.Overdraft {
	return znode.Overdraft{Path: d.String(), Limit: d.Uint8(), Amount: d.Int()}
}

// conditional reports whether req is a Txn that compares a node with what its client has read.
func conditional(req *wire.Request) bool {
	return req.Kind == wire.Txn && slices.ContainsFunc(req.If, func(op znode.Op) bool { return op.Guard != znode.Guard{} })
}

// acquires reports whether req looks like the acquisition of a lock or similar resource: it creates
// an ephemeral node, and otherwise only checks, reads, deletes, or creates nodes if they are absent
// (such as a semaphore's own node).
func acquires(req *wire.Request) bool {
	addsData := func(op znode.Op) bool {
		if op.Kind == znode.OpCreate {
			return !createsEphemeral(op) && op.Flags&znode.CreateIfAbsent == 0
		}
		return op.Kind != znode.OpCheck && op.Kind != znode.OpRead && op.Kind != znode.OpDelete
	}
	return slices.ContainsFunc(req.Ops, createsEphemeral) && !slices.ContainsFunc(req.Ops, addsData) && !slices.ContainsFunc(req.Else, addsData)
}

// FitsKeyHeadroom reports whether user may record an idempotency key for req although
// [State.KeyRefusal] would reject it. Only requests that acquire something, such as a lock,
// qualify. They can use about half of the space between the point where KeyRefusal starts rejecting
// and the hard limit. The other half is kept for requests that release something.
func (s *State) FitsKeyHeadroom(user string, req *wire.Request) bool {
	a := s.account(user, heldKeys)
	return s.has(feature.Headroom) && acquires(req) && a.used < a.limit/8*7 && s.ledger.users[user][heldKeys] < a.limit/16*9
}
