package wire

import (
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/znode"
)

// Limits of a [MirrorBatch].
const (
	// MirrorBatchBytesMax bounds the encoded deltas, so that a batch fits in a request.
	MirrorBatchBytesMax = FrameMax - 64<<10

	// MirrorDeltasMax limits the number of deltas, and thus the time to apply a batch. It equals
	// the node limit for subtree operations.
	MirrorDeltasMax = znode.MaxTreeNodes

	// MirrorKeysMax limits the number of idempotency keys in a batch, so that they take at most 450
	// KiB.
	MirrorKeysMax = 16_384

	// MirrorUpstreamMax bounds the length of a chain of mirrors.
	MirrorUpstreamMax = 16
)

const (
	deltaFieldsMin, deltaFields = 3, 13
	etcdDeltaFields             = 4 // after the role
	stampFields                 = 6
	batchFields                 = 9
)

// A Checkpoint records a mirror's progress. The mirrored subtree holds all source nodes whose paths
// sort before Next, as they were after the source's transaction Zxid.
//
//	checkpoint [u zxid, s next, t leases]
type Checkpoint struct {
	Zxid znode.Zxid
	Next string // "/" if nothing has been copied, and "" if everything has

	// Leases means that the copy includes etcd's leases, their keys apart from those of locks, and
	// the revisions of all keys. It needs feature level 16 in both clusters, and is absent if false.
	Leases bool
}

// Complete reports whether the subtree equals its source as of c.Zxid.
func (c Checkpoint) Complete() bool { return c.Next == "" }

// A MirrorBatch advances a mirrored subtree from one checkpoint to the next. It is the result of a
// Changes request. Paths in From, To, Listed and Deltas are relative to the subtree, whose root is
// "/".
//
//	batch [b16 source, s path, [b16 upstream…], u fence, from, to, s listed, t current, [delta…],
//	       u level, [[b16 hash, u sequence]…], u forgotten]
//	delta [u op, s path, i created, b? data, i version, i aversion, i ctime, i mtime, u kind,
//	       i ttl, acl, t private, t namespaced, u role, i lease, u czxid, u mzxid, i left]
//	stamp [u op, s path, i age, u czxid, u mzxid, u pzxid]
type MirrorBatch struct {
	Source   Cluster
	Path     string     // the subtree's root in Source
	Upstream []Cluster  // the clusters from which Source mirrors Path, directly or indirectly
	Fence    znode.Zxid // the highest known zxid in Source and Upstream

	From, To Checkpoint
	Listed   string // unless empty, Deltas include every node from Listed up to To.Next
	Current  bool   // To.Zxid was the source's latest transaction
	Deltas   []znode.Delta

	// The following fields are absent below feature level 11.
	Level uint64      // the lowest feature level of Source and Upstream; 0 if below 11
	Keys  []MirrorKey // idempotency keys of the subtree's writes between From and To

	// Forgotten is the fence of the latest promotion of Path whose record Source has forgotten, or an
	// upper bound for it. It is absent if there is none, and below feature level 16.
	Forgotten znode.Zxid
}

// A MirrorKey is an idempotency key that was used in the source of a mirror.
type MirrorKey struct {
	Hash     [16]byte // hash of the user and the key
	Sequence uint64   // see [Idempotency]
}

func appendCheckpoint(dst []byte, c Checkpoint) []byte {
	dst = AppendString(AppendUint(AppendArray(dst, optional(2, 1, c.Leases)), uint64(c.Zxid)), c.Next)
	return appendIfTrue(dst, c.Leases)
}

func decodeCheckpoint(d *Decoder, rules feature.Rules) Checkpoint {
	fields := d.Array(2, FieldsMax)
	return Checkpoint{znode.Zxid(d.Uint()), d.String(), d.leasesField(fields-2, rules)}
}

func appendClusters(dst []byte, all []Cluster) []byte {
	dst = AppendArray(dst, len(all))
	for i := range all {
		dst = AppendBytes(dst, all[i][:])
	}
	return dst
}

func decodeClusters(d *Decoder) (all []Cluster) {
	for range d.Array(0, MirrorUpstreamMax) {
		all = append(all, decodeCluster(d))
	}
	return all
}

// AppendDelta appends one delta of a batch.
func AppendDelta(dst []byte, v *znode.Delta) []byte {
	if v.Op == znode.DeltaStamp {
		dst = AppendInt(AppendString(AppendUint(AppendArray(dst, stampFields), uint64(v.Op)), v.Path), v.AgeMS)
		return AppendUint(AppendUint(AppendUint(dst, uint64(v.Czxid)), uint64(v.Mzxid)), uint64(v.Pzxid))
	}
	put, fields := v.Op == znode.DeltaPut, deltaFieldsMin
	etcd := v.Origin.Czxid != 0 || v.LeftMS != 0
	if put {
		fields = optional(optional(deltaFields, 1, v.Role != 0 || etcd), etcdDeltaFields, etcd)
	}
	dst = AppendArray(dst, fields)
	dst = AppendInt(AppendString(AppendUint(dst, uint64(v.Op)), v.Path), v.Created)
	if !put {
		return dst
	}
	dst = appendData(dst, v.Data, v.Null)
	for _, n := range [...]int64{v.Version, v.Aversion, v.CtimeMS, v.MtimeMS} {
		dst = AppendInt(dst, n)
	}
	dst = AppendACL(AppendInt(AppendUint(dst, uint64(v.Kind)), v.TTLMS), v.ACL)
	dst = AppendBool(AppendBool(dst, v.Private), v.Namespaced)
	if v.Role != 0 || etcd {
		dst = AppendUint(dst, uint64(v.Role))
	}
	if etcd {
		dst = AppendUint(AppendUint(AppendInt(dst, int64(v.Owner)), uint64(v.Origin.Czxid)), uint64(v.Origin.Mzxid))
		dst = AppendInt(dst, v.LeftMS)
	}
	return dst
}

func decodeDelta(d *Decoder, rules feature.Rules) (v znode.Delta) {
	fields := d.Array(deltaFieldsMin, FieldsMax)
	v.Op, v.Path, v.Created = znode.DeltaKind(d.Choice()), d.String(), d.Int()
	if v.Op == znode.DeltaStamp && rules.Has(feature.Progress) {
		if fields < stampFields {
			d.Fail("a stamp with too few fields")
		}
		v.AgeMS, v.Created = v.Created, 0
		v.Czxid, v.Mzxid, v.Pzxid = znode.Zxid(d.Uint()), znode.Zxid(d.Uint()), znode.Zxid(d.Uint())
		d.skipFields(fields - stampFields)
		return v
	}
	if v.Op != znode.DeltaPut {
		d.skipFields(fields - deltaFieldsMin)
		return v
	}
	if fields < deltaFields {
		d.Fail("a delta with too few fields")
	}
	v.Null = d.Nil()
	if !v.Null {
		v.Data = d.BytesCopy()
	}
	v.Version, v.Aversion, v.CtimeMS, v.MtimeMS = d.Int(), d.Int(), d.Int(), d.Int()
	v.Kind, v.TTLMS, v.ACL, v.Private, v.Namespaced = znode.Kind(d.Choice()), d.Int(), d.ACL(), d.Bool(), d.Bool()
	if fields > deltaFields && rules.Has(feature.Roles) {
		v.Role = d.role()
		fields--
	}
	if fields >= deltaFields+etcdDeltaFields && rules.Has(feature.MovedLeases) {
		v.Owner = uint64(d.Int())
		v.Origin.Czxid, v.Origin.Mzxid, v.LeftMS = znode.Zxid(d.Uint()), znode.Zxid(d.Uint()), d.Int()
		v.Leased = v.Owner != 0
		fields -= etcdDeltaFields
	}
	d.skipFields(fields - deltaFields)
	return v
}

// AppendMirrorBatch appends b, which is also the result of a Changes request.
func AppendMirrorBatch(dst []byte, b *MirrorBatch) []byte {
	extended := b.Level != 0 || len(b.Keys) > 0 || b.Forgotten != 0
	dst = AppendArray(dst, optional(optional(batchFields, 2, extended), 1, b.Forgotten != 0))
	dst = AppendString(AppendBytes(dst, b.Source[:]), b.Path)
	dst = AppendUint(appendClusters(dst, b.Upstream), uint64(b.Fence))
	dst = appendCheckpoint(appendCheckpoint(dst, b.From), b.To)
	dst = AppendArray(AppendBool(AppendString(dst, b.Listed), b.Current), len(b.Deltas))
	for i := range b.Deltas {
		dst = AppendDelta(dst, &b.Deltas[i])
	}
	if extended {
		dst = AppendArray(AppendUint(dst, b.Level), len(b.Keys))
		for _, k := range b.Keys {
			dst = AppendUint(AppendBytes(AppendArray(dst, 2), k.Hash[:]), k.Sequence)
		}
	}
	if b.Forgotten != 0 {
		dst = AppendUint(dst, uint64(b.Forgotten))
	}
	return dst
}

// DecodeMirrorBatch decodes the result of a Changes request.
func DecodeMirrorBatch(result []byte) (b MirrorBatch, err error) {
	d := NewDecoder(result)
	if err := decodeMirrorBatch(&d, &b, feature.Newest.Rules()); err != nil {
		d.Fail(err.Error())
	}
	return b, d.End()
}

func decodeMirrorBatch(d *Decoder, b *MirrorBatch, rules feature.Rules) error {
	fields := d.Array(batchFields, FieldsMax)
	b.Source, b.Path, b.Upstream, b.Fence = decodeCluster(d), d.String(), decodeClusters(d), znode.Zxid(d.Uint())
	b.From, b.To, b.Listed, b.Current = decodeCheckpoint(d, rules), decodeCheckpoint(d, rules), d.String(), d.Bool()
	n, _ := d.arrayLength()
	if n > MirrorDeltasMax {
		return &Refusal{CodeTooMany, fmt.Sprintf("%d deltas in one batch, the limit is %d", n, MirrorDeltasMax)}
	}
	for range n {
		v := decodeDelta(d, rules)
		if d.Err() != nil {
			return nil
		}
		if have := len(b.Deltas); have == cap(b.Deltas) { // append would grow it by only 25%
			b.Deltas = slices.Grow(b.Deltas, min(7*have, int(n)-have))
		}
		b.Deltas = append(b.Deltas, v)
	}
	if rules.Has(feature.Breaks) && fields >= batchFields+2 {
		b.Level, b.Keys = d.Uint(), decodeMirrorKeys(d)
		fields -= 2
		if fields > batchFields && rules.Has(feature.Failovers) {
			b.Forgotten = znode.Zxid(d.Uint())
			fields--
		}
	}
	d.skipFields(fields - batchFields)
	return nil
}

func decodeMirrorKeys(d *Decoder) (keys []MirrorKey) {
	for range d.Array(0, MirrorKeysMax) {
		d.Array(2, 2)
		hash, sequence := d.Bytes(), d.Uint()
		if len(hash) != len(MirrorKey{}.Hash) {
			d.Fail("a key hash of the wrong length")
			return nil
		}
		keys = append(keys, MirrorKey{[16]byte(hash), sequence})
	}
	return keys
}

func appendChanges(dst []byte, r *Request) []byte {
	dst = AppendArray(dst, optional(optional(3, 1, r.Stamps || r.Leases), 1, r.Leases))
	dst = AppendBytes(AppendString(dst, r.Path), r.Source[:])
	dst = appendCheckpoint(dst, Checkpoint{r.Since, r.After, r.HasLeases})
	if r.Stamps || r.Leases {
		dst = AppendBool(dst, r.Stamps)
	}
	return appendIfTrue(dst, r.Leases)
}

func decodeChanges(d *Decoder, r *Request) {
	fields := d.Array(3, FieldsMax)
	r.Path, r.Source = d.String(), decodeCluster(d)
	from := decodeCheckpoint(d, r.Rules)
	r.Since, r.After, r.HasLeases = from.Zxid, from.Next, from.Leases
	if r.Rules.Has(feature.Progress) && fields > 3 {
		r.Stamps = d.Bool()
		fields--
	}
	r.Leases = d.leasesField(fields-3, r.Rules)
}

// leasesField consumes the last n fields of a message, of which the first is a flag of feature
// level 16.
func (d *Decoder) leasesField(n int, rules feature.Rules) (leases bool) {
	if n > 0 && rules.Has(feature.MovedLeases) {
		leases = d.Bool()
		n--
	}
	d.skipFields(n)
	return leases
}
