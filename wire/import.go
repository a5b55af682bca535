package wire

import (
	"fmt"
	"math"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/znode"
)

// ImportPart is the body of an Import request, which loads one part of another service's data into
// an empty cluster. The parts of an import share a nonzero ID and are numbered consecutively from
// 0. No other client may write nodes between parts. The source's versions, zxids and child creation
// counts are preserved. The cluster also adopts the source's zxid and continues from there.
//
// Since feature level 10, a part with ID 0 and no nodes imports nothing and only advances the
// cluster's zxid. The cluster need not be empty for that.
//
// Since feature level 16, a part with a Keyspace imports etcd keys and leases beside existing data.
// Its ID is 0, so that earlier levels reject it. Part 0 advances the cluster's zxid past Zxid, and
// leaves the Reserve zxids before its own unused. It creates the node "import" in the keyspace, with
// the data of its only node. In each later part, Part is the mzxid of that node, and Nodes has keys
// and leases. A key keeps its data, version, czxid and mzxid, which must precede part 0. Its Owner
// is its lease, and it is left out if that lease has expired. A lease keeps its TTLMS, and its
// TouchMS is how much of the TTL has elapsed.
//
//	[u id, u part, t last, u zxid, [node…], s keyspace?, u reserve?]
//	node [s path, b? data, u czxid, u mzxid, u pzxid, i ctime, i mtime, 0, i version, i created,
//	      i aversion, 0, u kind, i ttl, 0, acl?]
type ImportPart struct {
	ID   uint64
	Part uint64
	Last bool
	Zxid znode.Zxid // the source's latest zxid

	// Nodes lists parents before their children and contains no ephemeral nodes. TouchMS, Owner and
	// NumChildren are ignored.
	Nodes []znode.Record

	Keyspace string // the root of an etcd keyspace, such as /etcd; empty for other imports
	Reserve  znode.Zxid
}

func appendImport(dst []byte, p *ImportPart) []byte {
	dst = AppendArray(dst, optional(5, 2, p.Keyspace != ""))
	dst = AppendUint(dst, p.ID)
	dst = AppendUint(dst, p.Part)
	dst = AppendBool(dst, p.Last)
	dst = AppendUint(dst, uint64(p.Zxid))
	dst = AppendArray(dst, len(p.Nodes))
	for i := range p.Nodes {
		dst = AppendRecord(AppendArray(dst, RecordFields(&p.Nodes[i])), &p.Nodes[i])
	}
	if p.Keyspace != "" {
		dst = AppendUint(AppendString(dst, p.Keyspace), uint64(p.Reserve))
	}
	return dst
}

func decodeImport(d *Decoder, p *ImportPart, rules feature.Rules) error {
	f := d.Fields(4)
	if f.Next() {
		p.ID = d.Uint()
	}
	if f.Next() {
		p.Part = d.Uint()
	}
	if f.Next() {
		p.Last = d.Bool()
	}
	if f.Next() {
		p.Zxid = znode.Zxid(d.Uint())
	}
	if f.Next() {
		n, ok := d.arrayLength()
		switch {
		case !ok:
			return nil
		case n > ImportNodesMax:
			return &Refusal{CodeTooMany, fmt.Sprintf("%d nodes in one part of an import, the limit is %d", n, ImportNodesMax)}
		case n*recordFieldsMin > uint64(d.left()):
			d.Fail("an array with more nodes than the bytes left can hold")
			return nil
		}
		p.Nodes = make([]znode.Record, 0, n)
		for range n {
			r := d.record(d.Array(recordFieldsMin, FieldsMax), aclEntriesMax)
			if d.Err() != nil {
				return nil
			}
			p.Nodes = append(p.Nodes, r)
		}
	}
	if rules.Has(feature.EtcdImport) && f.Next() {
		p.Keyspace = d.String()
		if p.Keyspace != "" && f.Next() {
			p.Reserve = znode.Zxid(d.Uint())
		}
	}
	f.End()
	return nil
}

const recordFieldsMin = 15

// RecordFields returns the number of values that [AppendRecord] appends for r.
func RecordFields(r *znode.Record) int {
	if r.Origin != (znode.Origin{}) {
		return recordFieldsMin + 7
	}
	if r.Role != 0 {
		return recordFieldsMin + 4
	}
	if r.DueZxid != 0 {
		return recordFieldsMin + 3
	}
	if r.Leased {
		return recordFieldsMin + 2
	}
	return optional(recordFieldsMin, 1, r.ACL != nil)
}

// AppendRecord appends all fields of a node, as stored in the log and snapshots. The caller must
// append the array header first.
func AppendRecord(dst []byte, r *znode.Record) []byte {
	dst = AppendString(dst, r.Path)
	dst = appendData(dst, r.Data, r.Null)
	dst = AppendUint(dst, uint64(r.Czxid))
	dst = AppendUint(dst, uint64(r.Mzxid))
	dst = AppendUint(dst, uint64(r.Pzxid))
	dst = AppendInt(dst, r.CtimeMS)
	dst = AppendInt(dst, r.MtimeMS)
	dst = AppendInt(dst, r.TouchMS)
	dst = AppendInt(dst, r.Version)
	dst = AppendInt(dst, r.Created)
	dst = AppendInt(dst, r.Aversion)
	dst = AppendUint(dst, r.Owner)
	dst = AppendUint(dst, uint64(r.Kind))
	dst = AppendInt(dst, r.TTLMS)
	dst = AppendInt(dst, r.NumChildren)
	more := RecordFields(r) - recordFieldsMin
	if more >= 1 {
		dst = AppendACL(dst, r.ACL)
	}
	if more >= 2 {
		dst = AppendBool(dst, r.Leased)
	}
	if more >= 3 {
		dst = AppendUint(dst, uint64(r.DueZxid))
	}
	if more >= 4 {
		dst = AppendUint(dst, uint64(r.Role))
	}
	if more >= 7 {
		dst = AppendUint(AppendUint(dst, uint64(r.Origin.Czxid)), uint64(r.Origin.Mzxid))
		dst = AppendInt(dst, r.Origin.DeadlineMS)
	}
	return dst
}

// Record reads a record encoded by [AppendRecord], given the length of its array. It skips unknown
// trailing fields.
func (d *Decoder) Record(fields int) znode.Record {
	const fieldsWithACL = recordFieldsMin + 1
	r := d.record(min(fields, fieldsWithACL), storedACLEntriesMax)
	r.Leased = fields > fieldsWithACL && d.Bool()
	if fields > fieldsWithACL+1 {
		r.DueZxid = znode.Zxid(d.Uint())
	}
	if fields > fieldsWithACL+2 {
		r.Role = d.role()
	}
	if fields >= fieldsWithACL+6 {
		r.Origin = znode.Origin{Czxid: znode.Zxid(d.Uint()), Mzxid: znode.Zxid(d.Uint()), DeadlineMS: d.Int()}
		fields -= 3
	}
	for range fields - fieldsWithACL - 3 {
		d.Skip()
	}
	return r
}

// role reads a role. A value that is too large becomes one that no node can have.
func (d *Decoder) role() znode.Role { return znode.Role(min(d.Uint(), math.MaxUint16)) }

func (d *Decoder) record(fields, entriesMax int) znode.Record {
	r := znode.Record{Path: d.String()}
	r.Null = d.Nil()
	if !r.Null {
		r.Data = d.BytesCopy()
	}
	r.Czxid, r.Mzxid, r.Pzxid = znode.Zxid(d.Uint()), znode.Zxid(d.Uint()), znode.Zxid(d.Uint())
	r.CtimeMS, r.MtimeMS, r.TouchMS = d.Int(), d.Int(), d.Int()
	r.Version, r.Created, r.Aversion = d.Int(), d.Int(), d.Int()
	r.Owner, r.Kind, r.TTLMS, r.NumChildren = d.Uint(), znode.Kind(d.Uint8()), d.Int(), d.Int()
	if fields > recordFieldsMin {
		r.ACL = d.acl(entriesMax)
	}
	for range fields - recordFieldsMin - 1 {
		d.Skip()
	}
	return r
}
