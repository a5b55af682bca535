package wire

import (
	"fmt"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/znode"
)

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

const mirrorCommandFields = 7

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
