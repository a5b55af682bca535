package planted

import "github.com/coxswain-io/coxswain/internal/test/support/overlay"

// simulatedStandby is the simulation of two clusters.
func simulatedStandby(words string) Suite {
	suite := simulated(words)
	suite.Run = "^TestStandby$"
	return suite
}

// modelBugs leave all replicas equal, so only the simulation's independent models can find them.
var modelBugs = []Bug{
	{
		Name:   "promotion-repeats-fences",
		Breaks: "a promoted standby's fences exceed its source's: it continues after the last one that the mirror saw",
		Edits:  []overlay.Replacement{edit("internal/core/state/promotion.go", "s.zxidAfterBreak(last, s.header.TimeMS)", "min(last, m.Fence)+1")},
		Suite:  simulatedStandby(`M4: `).from("15"), // seed 5 fails too, but breaks M8
	},
	{
		Name:   "promotion-inflates-attempts",
		Breaks: "a job's attempt counts its deliveries: a promotion adds the sequence gap",
		Edits:  []overlay.Replacement{edit("znode/release.go", "!layout.IsPlainItem(layout.WithoutDelay(n.at.path))", "true")},
		Suite:  simulatedStandby(`M3: the promotion changes the deliveries`),
	},
	{
		Name:   "break-repeats-job-ids",
		Breaks: "a job's ID is never reused: a restored or promoted cluster continues after the last one that it knows",
		Edits:  []overlay.Replacement{edit("internal/core/state/apply.go", "s.itemNumbering()", "znode.ItemNumbering{TimeMS: clockFloorMS}")},
		Suite:  simulatedStandby(`J1: `),
	},
	{
		Name:   "standby-never-shrinks",
		Breaks: "a standby holds whatever its source holds: the parts of a move must fit beside the old nodes",
		Edits:  []overlay.Replacement{edit("internal/standby/mirror/shrink.go", "began.Before(l.nextShrink)", "true")},
		Suite:  simulatedStandby(`M5: `),
	},
	{
		Name:   "watch-resumes-across-promotion",
		Breaks: "a watch that cannot resume reports a gap: the history ignores breaks",
		Edits:  []overlay.Replacement{edit("internal/core/watch/breaks.go", "first = b.first", "first = 0")},
		Suite:  simulatedStandby(`M8: `),
	},
	{
		Name:   "fail-back-keeps-czxid",
		Breaks: "a superseded holder cannot write: a node that a mirror overwrites keeps its czxid",
		Edits:  []overlay.Replacement{edit("znode/release.go", "n.czxid, n.mzxid = z, z", "n.mzxid = z")},
		Suite:  simulatedStandby(`M7: `),
	},
	{
		Name:   "switch-over-skips-drain",
		Breaks: "a switch-over loses no write: the standby is promoted at any complete checkpoint",
		Edits:  []overlay.Replacement{edit("internal/standby/mirror/switchplan.go", "s.record.Checkpoint.Zxid >= zxid", "true")},
		Suite:  simulatedStandby(`M10: the promoted standby differs`),
	},
	{
		Name:   "switch-over-ignores-holders",
		Breaks: "a lock has one holder across a switch-over: the source is superseded while it has some",
		Edits:  []overlay.Replacement{edit("internal/core/state/switchover.go", "s.expiresWithin(n, m.Path) <= c.WaitMS", "false")},
		Suite:  simulatedStandby(`M10: `),
	},
	{
		Name:   "missing-key-compares-equal",
		Breaks: "an etcd transaction runs the branch that its conditions select: a comparison always holds for a missing key",
		Edits:  []overlay.Replacement{edit("internal/core/kv/eval.go", "return c.Field != FieldValue && accepts(cmp.Compare(0, c.Number))", "return true")},
		Suite:  simulated(`E[12]: `),
	},
	{
		Name:   "etcd-lease-unpadded",
		Breaks: "an etcd lease lasts for its TTL: it is dated by the cluster clock, which lags by up to a step",
		Edits:  []overlay.Replacement{edit("internal/core/state/etcd.go", "txn.Zxid = view.Revision + 1", "txn.Zxid, txn.ClockMS = view.Revision+1, int64(s.sessions.Clock())")},
		Suite:  simulated(`S5: /etcd/leases`),
	},
}
