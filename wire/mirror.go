package wire

import (
	"fmt"
	"slices"
	"strings"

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

	// MirrorRevokedMax and MirrorCopiersMax limit the lengths of [MirrorState].Revoked and Copiers.
	MirrorRevokedMax, MirrorCopiersMax = 2048, 64

	// addressBytesMax limits the length of [Successor].Address, which is used only for display.
	addressBytesMax = 200
)

// Error details for writes to a read-only subtree. They appear in recorded replies and must not
// change.
const (
	readOnlyPrefix = "this subtree is a read-only "

	// FollowingDetail is the error detail for a standby without a [Successor].
	FollowingDetail = readOnlyPrefix + "standby; write to its source"

	// PromotingDetail is the error detail for a standby that is being promoted.
	PromotingDetail = readOnlyPrefix + "standby until its promotion finishes"

	// StandbyDetail replaces FollowingDetail and PromotingDetail below feature level 13.
	StandbyDetail = FollowingDetail + ", or run cox mirror promote"

	// MirroredAccessDetail is the error detail for mirrored users, roles, quotas and namespaces.
	MirroredAccessDetail = readOnlyPrefix + "copy, except for revocations; change users, roles, quotas and namespaces in the writable cluster"
)

// ReadOnlyDetail returns an error detail that explains why the subtree rejects writes and where to
// send them.
func (m *MirrorState) ReadOnlyDetail() string {
	switch {
	case m.Successor == Successor{}:
		return StandbyDetail
	case m.Phase == MirrorFrozen:
		return readOnlyPrefix + "source during a switch-over to " + m.Successor.Address
	}
	return readOnlyPrefix + "copy; its data has moved to " + m.Successor.Address
}

// A Successor identifies the standby subtree, in another cluster, that takes over from a mirror's
// source in a switch-over, which is a planned failover that loses no writes.
//
//	successor [b16 cluster, s path, s address, u zxid, t leases]
type Successor struct {
	Cluster Cluster
	Path    string
	Address string     // for error messages
	Zxid    znode.Zxid // Cluster's latest known zxid

	// Leases means that the successor has copied the leased etcd keys, so the switch-over waits only
	// for leases that hold locks. Feature levels below 16 ignore it.
	Leases bool
}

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
//	       u level, [[b16 hash, u sequence]…]]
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
}

// A MirrorKey is an idempotency key that was used in the source of a mirror.
type MirrorKey struct {
	Hash     [16]byte // hash of the user and the key
	Sequence uint64   // see [Idempotency]
}

// MirrorAction is what a [MirrorCommand] does. The values are part of the log format.
type MirrorAction uint8

// The actions, with the fields of [MirrorCommand] that they use.
const (
	MirrorStart MirrorAction = 1 // makes an empty subtree a standby and applies Batch
	MirrorReset MirrorAction = 2 // like MirrorStart, but replaces existing nodes and mirrors
	// MirrorApply applies Batch. It fails with Mismatch unless Batch starts at the checkpoint.
	MirrorApply  MirrorAction = 3
	MirrorReport MirrorAction = 4 // stores Problem until the next batch
	// MirrorPromote starts or continues a promotion. It uses Force, SequenceGap, KeepVersions and
	// Failover.
	MirrorPromote MirrorAction = 5
	MirrorForget  MirrorAction = 6 // removes the record of a promoted mirror
	// MirrorShrink makes space in a standby that is too full to continue copying. It applies only
	// those changes in Batch's listing (see [MirrorBatch].Listed) that delete or shrink nodes. The
	// listed range of paths is copied again afterward.
	MirrorShrink MirrorAction = 7

	// MirrorFreeze, MirrorThaw and MirrorSupersede need feature level 12, and apply to the source
	// of a switch-over.

	// MirrorFreeze makes a writable subtree read-only. It uses Settled, Successor, WaitMS and
	// Force.
	MirrorFreeze MirrorAction = 8
	// MirrorThaw undoes a freeze. It uses Settled.
	MirrorThaw MirrorAction = 9
	// MirrorSupersede makes a freeze final. It fails with NotEmpty while the subtree still has
	// ephemeral nodes whose owner would expire within WaitMS. It uses Settled, WaitMS and Force.
	MirrorSupersede MirrorAction = 10

	// MirrorClaimAccess sets [MirrorState].Access. It needs feature level 12 and an administrator.
	MirrorClaimAccess MirrorAction = 11

	// MirrorReportSplit sets or clears [MirrorState].Problem on a promoted subtree. It is used to
	// report a split brain, in which the former source may still be writable too. It needs feature
	// level 12.
	MirrorReportSplit MirrorAction = 12

	// MirrorConfirm removes one entry from [MirrorState].Revoked. The command's Problem field names
	// the entry. It needs feature level 13 and an administrator.
	MirrorConfirm MirrorAction = 13

	// MirrorClose makes a standby require logins although its cluster is open; see [access.Mode]. It
	// needs feature level 16.
	MirrorClose MirrorAction = 14
)

// String returns the action's name in lower case.
func (a MirrorAction) String() string {
	if a < MirrorStart || a > MirrorClose {
		return fmt.Sprintf("action(%d)", uint8(a))
	}
	return [...]string{
		"start", "reset", "apply", "report", "promote", "forget", "shrink",
		"freeze", "thaw", "supersede", "claim access", "report split", "confirm", "close",
	}[a-MirrorStart]
}

// MirrorCommand is the body of a Mirror request.
//
//	[u action, s path, i requested ms, s problem, t force, i sequence gap, batch,
//	 u settled, successor, i wait ms, t keep versions, u order, t failover]
type MirrorCommand struct {
	Action      MirrorAction
	Path        string // the standby subtree's root
	RequestedMS int64  // when Batch was requested from the source, in milliseconds since 1970
	Problem     string

	// Force lets MirrorPromote promote even an incomplete copy or a former source. In a
	// switch-over, it lets MirrorFreeze proceed even if the owner of an ephemeral node, such as a
	// lock holder, has a timeout or TTL above WaitMS. It also makes MirrorSupersede disconnect the
	// sessions that own ephemeral nodes in the subtree.
	Force bool

	SequenceGap int64
	Batch       MirrorBatch

	// The following fields are absent below feature level 12.

	// Settled keeps a delayed switch-over step from being applied to a newer record than its sender
	// read. It must equal [MirrorState].Settled, or the step fails with Mismatch. It is 0 for a
	// subtree without a MirrorState, and for a reset or promotion outside a switch-over.
	Settled   znode.Zxid
	Successor Successor
	WaitMS    int64 // the longest timeout or TTL of a holder that the switch-over waits for

	// KeepVersions makes a promotion add SequenceGap only to sequence counters, and not to
	// versions. Feature level 12 ignores this field and always advances versions. Lower levels
	// never advance them.
	KeepVersions bool

	// Order is nonzero if a switch-over's MirrorPromote preserves the relative order of the
	// source's zxids. Batch then carries a [znode.DeltaStamp] for each path from Batch.From.Next up
	// to Batch.To.Next. In place of each source zxid, a stamp holds that zxid's position in sorted
	// order, from 1 to Batch.Fence. Order identifies this numbering, and the promotion restarts if
	// Order changes between steps. Feature level 12 ignores this field.
	Order uint64

	// Failover makes MirrorPromote set [MirrorState].Failover, even if the subtree is already
	// promoted. Feature levels below 16 ignore this field.
	Failover bool
}

// MirrorPhase is the phase of a mirrored subtree. The values are stored.
type MirrorPhase uint8

// Mirror phases, in order. The subtree is writable only in MirrorPromoted. A source that was never
// a standby has no [MirrorState] until a switch-over freezes it, so its first phase is
// MirrorFrozen. A superseded source can be reset to MirrorStandby.
const (
	MirrorStandby    MirrorPhase = 1
	MirrorPromoting  MirrorPhase = 2 // accepts no more batches
	MirrorPromoted   MirrorPhase = 3
	MirrorFrozen     MirrorPhase = 4 // a source whose switch-over can still be undone
	MirrorSuperseded MirrorPhase = 5 // a source whose successor may be writable
)

// MirrorState is a target cluster's record of a mirrored subtree. Times are in milliseconds since
// 1970 on the target's clock.
//
//	mirror [s path, u phase, b16 source, s source path, [b16 upstream…], u fence, checkpoint,
//	        u settled, s problem, s unreleased, s rejected path, s rejected user, i synced,
//	        i resyncs, i sequence gap, i rejected, i rejected at, u source level,
//	        i promoted at, successor, t drained, t access, t keep versions,
//	        [s revoked…], [u copier…], u order, t failover]
type MirrorState struct {
	Path       string
	Phase      MirrorPhase
	Source     Cluster
	SourcePath string
	Upstream   []Cluster
	Fence      znode.Zxid // see [MirrorBatch]; after a promotion, the zxid that it advanced to
	Checkpoint Checkpoint
	Settled    znode.Zxid // local zxid when the checkpoint last became complete, or at the freeze
	SyncedMS   int64      // the subtree holds all source writes before this time; 0 if unknown
	Resyncs    int64      // how often a complete checkpoint became incomplete
	Problem    string     // why the mirror last failed, unless it has recovered

	SourceLevel uint64 // see [MirrorBatch].Level; absent if 0
	PromotedMS  int64  // when the promotion began; absent if 0

	// The next three fields are omitted if all are zero.
	Successor Successor // set on a frozen or superseded source, and kept when it becomes a standby
	Drained   bool      // a switch-over has promoted the subtree, and so no write was lost
	Access    bool      // only this mirror copies users, roles, quotas and namespaces

	Unreleased   string // MirrorPromoting: the first node that is still to be promoted
	SequenceGap  int64
	KeepVersions bool   // see [MirrorCommand]; absent if false
	Order        uint64 // see [MirrorCommand]; absent if 0

	// Failover means that the subtree was promoted to replace its source, so a mirror must make the
	// source read-only. It is absent if false, as after a rehearsal and below feature level 16.
	Failover bool

	// The following fields apply to a read-only subtree with Access set, and are absent below
	// feature level 13.
	Revoked []string // the rights that were revoked here, but not yet in the other cluster
	Copiers []uint64 // the mirror sessions; only they may change users other than by revocation

	// Rejected counts rejected direct writes to the subtree. RejectedMS, RejectedPath and
	// RejectedUser describe the most recent one.
	Rejected, RejectedMS       int64
	RejectedPath, RejectedUser string
}

// Outgoing reports whether the subtree is a frozen or superseded source.
func (m *MirrorState) Outgoing() bool { return m.Phase == MirrorFrozen || m.Phase == MirrorSuperseded }

// Moved reports whether the subtree is a superseded source, or was one and is now a standby.
func (m *MirrorState) Moved() bool { return m.Successor != Successor{} && m.Phase != MirrorFrozen }

func appendCheckpoint(dst []byte, c Checkpoint) []byte {
	dst = AppendString(AppendUint(AppendArray(dst, optional(2, 1, c.Leases)), uint64(c.Zxid)), c.Next)
	return appendIfTrue(dst, c.Leases)
}

func decodeCheckpoint(d *Decoder, rules feature.Rules) Checkpoint {
	fields := d.Array(2, FieldsMax)
	return Checkpoint{znode.Zxid(d.Uint()), d.String(), d.leasesField(fields-2, rules)}
}

func appendIfTrue(dst []byte, v bool) []byte {
	if v {
		return AppendBool(dst, true)
	}
	return dst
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

// skipFields skips the n unknown fields at the end of a message.
func (d *Decoder) skipFields(n int) {
	for range n {
		d.Skip()
	}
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

func appendSuccessor(dst []byte, s Successor) []byte {
	dst = AppendBytes(AppendArray(dst, optional(4, 1, s.Leases)), s.Cluster[:])
	dst = AppendString(AppendString(dst, s.Path), cut(s.Address, addressBytesMax))
	return appendIfTrue(AppendUint(dst, uint64(s.Zxid)), s.Leases)
}

func decodeSuccessor(d *Decoder, rules feature.Rules) Successor {
	fields := d.Array(4, FieldsMax)
	s := Successor{Cluster: decodeCluster(d), Path: d.String(), Address: strings.Clone(cut(d.String(), addressBytesMax)), Zxid: znode.Zxid(d.Uint())}
	s.Leases = d.leasesField(fields-4, rules)
	return s
}

const (
	deltaFieldsMin, deltaFields = 3, 13
	etcdDeltaFields             = 4 // after the role
	stampFields                 = 6
	batchFields                 = 9
	mirrorCommandFields         = 7
	mirrorStateFields           = 17
)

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
	extended := b.Level != 0 || len(b.Keys) > 0
	dst = AppendArray(dst, optional(batchFields, 2, extended))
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

func appendMirrorCommand(dst []byte, c *MirrorCommand) []byte {
	ordered := c.Order != 0 || c.Failover
	switches := ordered || c.Settled != 0 || c.Successor != Successor{} || c.WaitMS != 0 || c.KeepVersions
	fields := optional(mirrorCommandFields, 3, switches)
	fields = optional(fields, 1, c.KeepVersions || ordered)
	fields = optional(fields, 1, ordered)
	dst = AppendArray(dst, optional(fields, 1, c.Failover))
	dst = AppendString(AppendUint(dst, uint64(c.Action)), c.Path)
	dst = AppendString(AppendInt(dst, c.RequestedMS), cut(c.Problem, DetailBytesMax))
	dst = AppendMirrorBatch(AppendInt(AppendBool(dst, c.Force), c.SequenceGap), &c.Batch)
	if switches {
		dst = AppendInt(appendSuccessor(AppendUint(dst, uint64(c.Settled)), c.Successor), c.WaitMS)
	}
	if c.KeepVersions || ordered {
		dst = AppendBool(dst, c.KeepVersions)
	}
	if ordered {
		dst = AppendUint(dst, c.Order)
	}
	if c.Failover {
		dst = AppendBool(dst, true)
	}
	return dst
}

func decodeMirrorCommand(d *Decoder, r *Request) error {
	fields := d.Array(mirrorCommandFields, FieldsMax)
	r.Mirror = &MirrorCommand{
		Action: MirrorAction(d.Choice()), Path: d.String(), RequestedMS: d.Int(), Problem: cut(d.String(), DetailBytesMax),
		Force: d.Bool(), SequenceGap: d.Int(),
	}
	if refusal := decodeMirrorBatch(d, &r.Mirror.Batch, r.Rules); refusal != nil {
		return refusal
	}
	if r.Rules.Has(feature.Switch) && fields >= mirrorCommandFields+3 {
		r.Mirror.Settled, r.Mirror.Successor, r.Mirror.WaitMS = znode.Zxid(d.Uint()), decodeSuccessor(d, r.Rules), d.Int()
		fields -= 3
		if r.Rules.Has(feature.Progress) && fields > mirrorCommandFields {
			r.Mirror.KeepVersions = d.Bool()
			fields--
		}
		if r.Rules.Has(feature.Progress) && fields > mirrorCommandFields {
			r.Mirror.Order = d.Uint()
			fields--
		}
		if r.Rules.Has(feature.Failovers) && fields > mirrorCommandFields {
			r.Mirror.Failover = d.Bool()
			fields--
		}
	}
	d.skipFields(fields - mirrorCommandFields)
	return nil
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

// AppendMirrorState appends m, as listed by a Mirrors request and stored in snapshots.
func AppendMirrorState(dst []byte, m *MirrorState) []byte {
	extra := 0 // number of optional fields, through the last one that is set
	switch {
	case m.Failover:
		extra = 10
	case len(m.Revoked)+len(m.Copiers) > 0 || m.Order != 0:
		extra = 9
	case m.KeepVersions:
		extra = 6
	case m.Successor != Successor{} || m.Drained || m.Access:
		extra = 5
	case m.PromotedMS != 0:
		extra = 2
	case m.SourceLevel != 0:
		extra = 1
	}
	dst = AppendArray(dst, mirrorStateFields+extra)
	dst = AppendUint(AppendString(dst, m.Path), uint64(m.Phase))
	dst = appendClusters(AppendString(AppendBytes(dst, m.Source[:]), m.SourcePath), m.Upstream)
	dst = AppendUint(appendCheckpoint(AppendUint(dst, uint64(m.Fence)), m.Checkpoint), uint64(m.Settled))
	for _, s := range [...]string{m.Problem, m.Unreleased, m.RejectedPath, m.RejectedUser} {
		dst = AppendString(dst, s)
	}
	for _, n := range [...]int64{m.SyncedMS, m.Resyncs, m.SequenceGap, m.Rejected, m.RejectedMS} {
		dst = AppendInt(dst, n)
	}
	if extra >= 1 {
		dst = AppendUint(dst, m.SourceLevel)
	}
	if extra >= 2 {
		dst = AppendInt(dst, m.PromotedMS)
	}
	if extra >= 5 {
		dst = AppendBool(AppendBool(appendSuccessor(dst, m.Successor), m.Drained), m.Access)
	}
	if extra >= 6 {
		dst = AppendBool(dst, m.KeepVersions)
	}
	if extra >= 9 {
		dst = AppendArray(dst, len(m.Revoked))
		for _, name := range m.Revoked {
			dst = AppendString(dst, name)
		}
		dst = AppendArray(dst, len(m.Copiers))
		for _, id := range m.Copiers {
			dst = AppendUint(dst, id)
		}
		dst = AppendUint(dst, m.Order)
	}
	if extra >= 10 {
		dst = AppendBool(dst, m.Failover)
	}
	return dst
}

// MirrorState reads a value encoded by [AppendMirrorState].
func (d *Decoder) MirrorState() MirrorState {
	fields := d.Array(mirrorStateFields, FieldsMax)
	m := MirrorState{
		Path: d.String(), Phase: MirrorPhase(d.Choice()), Source: decodeCluster(d), SourcePath: d.String(),
		Upstream: decodeClusters(d), Fence: znode.Zxid(d.Uint()), Checkpoint: decodeCheckpoint(d, feature.Newest.Rules()), Settled: znode.Zxid(d.Uint()),
		Problem: d.String(), Unreleased: d.String(), RejectedPath: d.String(), RejectedUser: d.String(),
		SyncedMS: d.Int(), Resyncs: d.Int(), SequenceGap: d.Int(), Rejected: d.Int(), RejectedMS: d.Int(),
	}
	if fields > mirrorStateFields {
		m.SourceLevel = d.Uint()
		fields--
	}
	if fields > mirrorStateFields {
		m.PromotedMS = d.Int()
		fields--
	}
	if fields >= mirrorStateFields+3 {
		m.Successor, m.Drained, m.Access = decodeSuccessor(d, feature.Newest.Rules()), d.Bool(), d.Bool()
		fields -= 3
		if fields > mirrorStateFields {
			m.KeepVersions = d.Bool()
			fields--
		}
		if fields >= mirrorStateFields+3 {
			for range d.Array(0, MirrorRevokedMax) {
				m.Revoked = append(m.Revoked, d.String())
			}
			for range d.Array(0, MirrorCopiersMax) {
				m.Copiers = append(m.Copiers, d.Uint())
			}
			m.Order = d.Uint()
			fields -= 3
			if fields > mirrorStateFields {
				m.Failover = d.Bool()
				fields--
			}
		}
	}
	d.skipFields(fields - mirrorStateFields)
	return m
}

// DecodeMirrors decodes the result of a Mirrors request and calls visit for each mirror.
func DecodeMirrors(result []byte, visit func(MirrorState)) (more bool, err error) {
	return decodePage(result, (*Decoder).MirrorState, visit)
}
