package kv

import "github.com/coxswain-io/coxswain/wire"

// Append appends the log encoding of op:
//
//	op      [kind, key, end, value, lease, keep value, keep lease, revision, ttl, query?, [compare…], [op…], [op…]]
//	query   [limit, min create, max create, min mod, max mod, sort, descend, count only]
//	compare [key, end, field, less, equal, greater, number, value]
func (op *Op) Append(b []byte) []byte {
	b = op.Span.appendTo(wire.AppendUint(wire.AppendArray(b, opFields), uint64(op.Kind)))
	b = wire.AppendInt(wire.AppendBytes(b, op.Value), op.Lease)
	b = wire.AppendBool(wire.AppendBool(b, op.KeepValue), op.KeepLease)
	b = wire.AppendInt(wire.AppendInt(b, op.Revision), op.TTL)
	if q := op.Query; q == (Query{}) {
		b = wire.AppendNil(b)
	} else {
		b = wire.AppendArray(b, queryFields)
		for _, n := range [...]int64{q.Limit, q.MinCreate, q.MaxCreate, q.MinMod, q.MaxMod, int64(q.Sort)} {
			b = wire.AppendInt(b, n)
		}
		b = wire.AppendBool(wire.AppendBool(b, q.Descend), q.CountOnly)
	}
	b = wire.AppendArray(b, len(op.If))
	for _, c := range op.If {
		b = wire.AppendUint(c.Span.appendTo(wire.AppendArray(b, compareFields)), uint64(c.Field))
		b = wire.AppendBool(wire.AppendBool(wire.AppendBool(b, c.Less), c.Equal), c.Greater)
		b = wire.AppendBytes(wire.AppendInt(b, c.Number), c.Value)
	}
	for _, branch := range [...][]Op{op.Then, op.Else} {
		b = wire.AppendArray(b, len(branch))
		for i := range branch {
			b = branch[i].Append(b)
		}
	}
	return b
}

// DepthMax is how deep transactions can nest.
const DepthMax = OpsMax

const opFields, queryFields, compareFields = 13, 8, 8

func (s Span) appendTo(b []byte) []byte { return wire.AppendString(wire.AppendString(b, s.Key), s.End) }

// Decode is the inverse of [Op.Append]. opsMax limits the conditions and each branch of a
// transaction. The result does not alias b.
func Decode(b []byte, opsMax int) (Op, error) {
	d := wire.NewDecoder(b)
	op := decode(&d, opsMax, DepthMax)
	return op, d.End()
}

// decode reads an operation whose transactions may nest depth more levels.
func decode(d *wire.Decoder, opsMax, depth int) Op {
	d.Array(opFields, opFields)
	op := Op{
		Kind: Kind(d.Uint8()), Span: Span{d.String(), d.String()}, Value: d.BytesCopy(), Lease: d.Int(),
		KeepValue: d.Bool(), KeepLease: d.Bool(), Revision: d.Int(), TTL: d.Int(),
	}
	if !d.Nil() {
		d.Array(queryFields, queryFields)
		op.Query = Query{d.Int(), d.Int(), d.Int(), d.Int(), d.Int(), Field(d.Uint8()), d.Bool(), d.Bool()}
	}
	for range d.Array(0, opsMax) {
		d.Array(compareFields, compareFields)
		op.If = append(op.If, Compare{Span{d.String(), d.String()}, Field(d.Uint8()), d.Bool(), d.Bool(), d.Bool(), d.Int(), d.BytesCopy()})
	}
	for _, branch := range [...]*[]Op{&op.Then, &op.Else} {
		for n := d.Array(0, min(depth, 1)*opsMax); n > 0 && d.Err() == nil; n-- {
			*branch = append(*branch, decode(d, opsMax, depth-1))
		}
	}
	return op
}
