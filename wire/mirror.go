package wire

import (
	"strings"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/znode"
)

const (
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

// UnconfirmedProblem is the [MirrorState].Problem of a failover until its source is known to be
// read-only or is declared gone. It is stored, and must not change.
const UnconfirmedProblem = "the former source may still accept writes"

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

const mirrorStateFields = 17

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
