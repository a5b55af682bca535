package tenant

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/internal/schema/layout/hostport"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// ReleaseBytesMax is the largest transaction that can count as a lock release, so that bulk
	// deletes do not get the same exemptions.
	ReleaseBytesMax = 8 << 10

	// A write counts as shrinking a value only if it frees more than 1/shrinkShare of it. If one
	// byte were enough, a large value would allow a million exempt writes.
	shrinkShare = 16

	// noteBytesMax is the most that a service instance's record can grow when a note about its
	// health is added.
	noteBytesMax = znode.MaxDataBytes - layout.InstanceBytesMax
)

// Effect classifies a write by what it would do to the current tree. It alone decides whether the
// write is exempt from overload shedding, the per-user limit on idempotency keys and the write
// rate. An exemption only admits a write to the log: the state machine still applies quotas and
// hard limits to its actual growth.
type Effect int

const (
	// Ordinary writes are subject to every limit.
	Ordinary Effect = iota
	// Probes is the effect of a write that changes nothing: a set of an absent node, which the
	// client follows with a create, or the replay of an idempotency key. Such writes have a
	// separate rate limit.
	Probes
	// Relieves is the effect of a write that only deletes nodes, ends sessions, shrinks values,
	// renews leases or marks service instances unhealthy. It is exempt.
	Relieves
)

// EffectOf returns the effect of a write of the given encoded size. lookup returns the node at a
// path, or nil if it is absent or the client may not read it.
func EffectOf(req *wire.Request, size int, lookup func(path string) *znode.Node) Effect {
	if Releases(req, size) {
		return Relieves
	}
	effect, sets := Ordinary, map[string]bool{}
	for _, branch := range [...][]znode.Op{req.Ops, req.Else} {
		clear(sets)
		for i := range branch {
			op := &branch[i]
			if op.Kind == znode.OpCheck {
				continue
			}
			isSet := op.Kind == znode.OpSet
			if !isSet && op.Kind != znode.OpDelete && op.Kind != znode.OpDeleteTree || effect == Probes || sets[op.Path] {
				return Ordinary
			}
			switch n := lookup(op.Path); {
			case n == nil && isSet && effect == Ordinary:
				effect = Probes
			case n == nil, isSet && !relievedBy(n, op.Data):
				return Ordinary
			default:
				effect = Relieves
			}
			// Remember the path. A second set of it is not exempt, because lookup would return the
			// value from before the first.
			if isSet {
				sets[op.Path] = true
			}
		}
	}
	return effect
}

// Continues reports whether a write of the given encoded size is a later step of work that an
// earlier write began: it hands over or releases a lock, claims a queue item, or waits out a
// lock-delay. Any client can make such writes, so they are not exempt from limits, but have a
// separate rate limit.
func Continues(req *wire.Request, size int, lookup func(path string) *znode.Node) bool {
	isEphemeral := func(path string) bool {
		n := lookup(path)
		return n != nil && n.Kind() == znode.Ephemeral
	}
	return size <= ReleaseBytesMax && slices.ContainsFunc(req.Ops, func(op znode.Op) bool {
		switch op.Kind {
		case znode.OpDelete, znode.OpMoveTree:
			return isEphemeral(op.Path)
		case znode.OpDeleteTree:
			return isEphemeral(nodepath.Join(op.Path, layout.ClaimName))
		case znode.OpCreate:
			return slices.Contains(laterSteps, nodepath.Name(op.Path))
		}
		return false
	})
}

// laterSteps are the names of the nodes that a client creates after it has waited for a lock or a
// queue item.
var laterSteps = []string{layout.TicketPrefix, layout.ClaimName, layout.MarkName, layout.DelayName}

// relievedBy reports whether setting n's value to data qualifies as [Relieves]: it shrinks the
// value, renews a TTL node with the same value, or marks a service instance unhealthy.
func relievedBy(n *znode.Node, data []byte) bool {
	old := n.Data()
	if len(data) > len(old)+noteBytesMax {
		return false
	}
	if bytes.Equal(old, data) {
		return n.Kind() == znode.TTL
	}
	was, is := healthOf(old), healthOf(data)
	// A write that marks an instance healthy is never exempt. Otherwise an instance could alternate
	// between the two states without limit.
	if is == passing && was != passing {
		return false
	}
	return was == passing && is == unhealthy || len(old)-len(data) > len(old)/shrinkShare
}

type health int

const (
	noInstance health = iota
	passing
	unhealthy
)

func healthOf(data []byte) health {
	var record struct{ Address, Health string } // the relevant fields of a [layout.Instance]
	switch {
	case !bytes.Contains(data, []byte(`"address"`)), json.Unmarshal(data, &record) != nil, !hostport.Valid(record.Address):
		return noInstance
	case record.Health == "" || record.Health == "passing":
		return passing
	}
	return unhealthy
}

// Releases reports whether a write of the given encoded size can only delete nodes or end a
// session, as the release of a lock does, regardless of the tree's contents. Deleting a subtree
// qualifies only with a czxid guard, which is how recipes delete a queue item together with its
// claim.
func Releases(req *wire.Request, bytes int) bool {
	switch req.Kind {
	case wire.CloseSession, wire.KillSession, wire.Delete:
		return true
	case wire.Multi, wire.Txn:
		return bytes <= ReleaseBytesMax && onlyDeletes(req.Ops) && onlyDeletes(req.Else)
	}
	return false
}

func onlyDeletes(ops []znode.Op) bool {
	for i := range ops {
		kind := ops[i].Kind
		_, guarded := ops[i].Guard.Czxid()
		if kind != znode.OpDelete && kind != znode.OpCheck && (kind != znode.OpDeleteTree || !guarded) {
			return false
		}
	}
	return true
}
