package planted

import (
	"slices"

	"github.com/coxswain-io/coxswain/internal/test/support/overlay"
)

// edit replaces text in a file of this module.
func edit(file, before, after string) overlay.Replacement {
	return overlay.Replacement{File: file, Old: before, New: after}
}

// simulated is the simulation, for as many runs as fit into the time.
func simulated(words string) Suite {
	return Suite{Package: "./internal/test/simulation", Run: "^TestHistories$", Deterministic: true,
		Args: []string{"-simulation.failfast", "-simulation.runs", "400", "-simulation.operations", "400", "-simulation.seed", "1"}, Words: words}
}

// from starts a simulated suite at another seed. Of repeated flags, the last one counts.
func (s Suite) from(seed string) Suite {
	s.Args = append(s.Args, "-simulation.seed", seed)
	return s
}

// Bugs is the set.
var Bugs = slices.Concat(coreBugs, raftBugs, offerBugs, modelBugs, pipelineBugs, deliveryBugs, programBugs, protocolBugs, identityBugs, accountBugs, contextBugs, recoveryBugs, largeWriteBugs)

var coreBugs = []Bug{
	{
		Name:   "moved-session-writes",
		Breaks: "what a client of ZooKeeper has sent before it attached its session again is void: a late write takes the number of a new one",
		Edits: []overlay.Replacement{edit("internal/core/state/apply.go",
			"if d.Err() == nil && !s.overtaken(id, attempt) {\n			s.writeJoined(joined, id, refusal, request, true, fingerprint{})",
			"if d.Err() == nil && attempt > 0 {\n			s.writeJoined(joined, id, refusal, request, true, fingerprint{})")},
		Suite: Suite{Package: "./internal/core/state", Run: "^TestABriefWriteFromBefore", Words: `the write of the (old|new) connection`},
	},
	{
		Name:   "skip-fsync",
		Breaks: "an acknowledged write is on disk: the log's newest segment is written and never synced",
		Edits: []overlay.Replacement{edit("internal/consensus/disk/segment.go",
			"err := s.SyncData()", "err := error(nil)")},
		Suite: Suite{Package: "./internal/consensus", Run: "^TestPowerLossOfOneServer$", Words: `power lost in sync .*|acknowledged .* is lost`},
	},
	{
		Name:   "forgotten-vote",
		Breaks: "a vote is on disk before it is given: it is saved with the next entries only",
		Edits: []overlay.Replacement{edit("internal/consensus/disk/commitskipping.go",
			`u.Term != known.Term || u.Vote != known.Vote`,
			`u.Term != known.Term`)},
		Suite: Suite{Package: "./internal/consensus/disk", Run: "Saved|Crash", Words: `vote`},
	},
	{
		Name:   "proposal-forgotten",
		Breaks: "a server's writes go on when it finds its leader again: one that was dropped meanwhile is proposed to a new leader only",
		Edits: []overlay.Replacement{edit("internal/consensus/proposal.go",
			"	return leader != 0 && (p.state == proposalIdle",
			"	if leader == 0 && p.state == proposalIdle {\n		p.state = proposalUnderWay\n	}\n	return leader != 0 && (p.state == proposalIdle")},
		Suite: Suite{Package: "./internal/consensus", Run: "^TestProposal", Words: `is not due`},
	},
	{
		Name:   "handed-over-is-done",
		Breaks: "an acknowledged write is in the log: one that was handed over to a leader that died counts as applied",
		Edits: []overlay.Replacement{edit("internal/consensus/pipeline.go",
			"	case <-s.sentIn.changed:\n		return false, nil", "	case <-s.sentIn.changed:\n		return true, nil")},
		Suite: Suite{Package: "./internal/consensus", Run: "^TestWhenAnEntryThatWasHandedOverIsProposed$", Words: `applied true, .* want false`},
	},
	{
		Name:   "dead-links-kept",
		Breaks: "after an outage the servers reach each other at once: connections that nobody answers on are kept",
		Edits: []overlay.Replacement{edit("internal/consensus/transport/usertimeout_linux.go",
			"unix.TCP_USER_TIMEOUT, int(limit.Milliseconds())", "unix.TCP_USER_TIMEOUT, 0*int(limit.Milliseconds())")},
		Suite: Suite{Package: "./internal/test/chaos", Run: "^TestDeadLinksAreGivenUp$", Words: `still waits for answers`},
	},
	{
		Name:   "lists-not-compared",
		Breaks: "a cluster has one majority: servers begin without comparing their lists of members",
		Edits: []overlay.Replacement{
			edit("internal/consensus/peerquery/founding.go", "case !maps.EqualFunc(f.Members, info.Founders, func(string, string) bool { return true }):", "case f == nil:"),
			edit("internal/consensus/peerquery/founding.go", "case !maps.EqualFunc(f.Members, info.Founders, f.Same):", "case id == 0:"),
		},
		Suite: Suite{Package: "./internal/consensus/peerquery", Run: "^TestTheRuleOfTheFirstStart$", Words: `two majorities`},
	},
	{
		Name:   "full-for-ever",
		Breaks: "a full disk recovers: when its own log has filled it, the log is not made shorter",
		Edits:  []overlay.Replacement{edit("internal/consensus/snapshotwriter.go", "w.snapshots.due(), w.cfg.DiskLow()", "w.snapshots.due(), false")},
		Suite:  Suite{Package: "./internal/consensus", Run: "^TestANearlyFullDiskMakesTheLogShorter$", Words: `removal of the old log file`},
	},
	{
		Name:   "apply-twice",
		Breaks: "a write is applied exactly once: one that comes again is carried out again, and its reply not kept twice",
		Edits: []overlay.Replacement{
			edit("session/sequence.go", "return Replay, e.replies.at(int(seq - e.acked - 1)), CodeOK", "return Apply, nil, CodeOK"),
			edit("session/sequence.go", `if seq != e.last+1 {
		panic(`, `if seq <= e.last {
		return
	}
	if seq != e.last+1 {
		panic(`),
		},
		Suite: simulated(`\bP[123]\b`),
	},
	{
		Name:   "gap-accepted",
		Breaks: "a session's writes take effect in their order: one that comes before its time is carried out",
		Edits: []overlay.Replacement{
			edit("session/sequence.go", `	case seq != e.last+1:
		return Refuse, nil, CodeGap
`, ""),
			edit("session/sequence.go", "if seq != e.last+1 {", "if seq <= e.last {"),
		},
		Suite: Suite{Package: "./session", Run: "Sequence|Model", Args: []string{"-rapid.nofailfile"}, Words: `gap|order|twice|write`},
	},
	{
		Name:   "late-write-of-zookeeper",
		Breaks: "when a client of ZooKeeper has connected again, its writes before are decided: one that was still under way is applied",
		Edits: []overlay.Replacement{edit("internal/core/state/callers.go",
			"return s.has(feature.Access) && ok && a != current", "return s.has(feature.Access) && ok && a > current")},
		Suite: Suite{Package: "./internal/core/state", Run: "^TestABriefWriteFromBeforeAnAttachmentHasNoEffect$", Words: `the write of the old connection`},
	},
	{
		Name:   "event-dropped",
		Breaks: "a watch tells every change: now and then one is not told",
		Edits: []overlay.Replacement{edit("server/replica_events.go",
			"r.firing = append(r.firing, fired{c, n})",
			"if n.Event.Zxid%32 != 0 { r.firing = append(r.firing, fired{c, n}) }")},
		Suite: simulated(`\bP6`),
	},
	{
		Name:   "resume-off-by-one",
		Breaks: "a persistent watch goes on exactly behind the last event: on a new connection it leaves out the next transaction",
		Edits: []overlay.Replacement{edit("internal/core/watch/replay.go",
			"from := max(s.spec.Since, r.done)", "from := max(s.spec.Since, r.done)\n\t\tif r.done == 0 && s.spec.Since < now {\n\t\t\tfrom++\n\t\t}")},
		Suite: simulated(`\bP6`),
	},
	{
		Name:   "local-read",
		Breaks: "a read is linearizable by default: it is answered from the server's own state, however old that is",
		Edits: []overlay.Replacement{edit("server/conn_read.go",
			"if c.queue.len() == 0 && req.Level == wire.Session && c.outSpace() > 0 {",
			"if c.queue.len() == 0 && c.outSpace() > 0 {")},
		Suite: simulated(`\bP1\b`),
	},
	{
		Name:   "barrier-of-another",
		Breaks: "a read waits for a barrier that began behind it: one that was under way already counts for it too",
		Edits: []overlay.Replacement{edit("server/conn_barrier.go",
			"c.barrier.confirmed = c.barrier.armed[0]", "c.barrier.confirmed = c.barrier.wanted")},
		Suite: simulated(`\bP1\b`),
	},
	{
		Name:   "commit-sent-first",
		Breaks: "a read sees what another server has acknowledged: the leader does not remember which commit index it has sent to that server",
		Edits: []overlay.Replacement{edit("internal/consensus/transport/contacts.go",
			"c.reads.Publish(m.Commit)", "c.reads.Publish(0)")},
		Suite: Suite{Package: "./internal/consensus/transport", Run: "BeforeItLeaves$", Words: `has left with commit index`},
	},
	{
		Name:   "map-order",
		Breaks: "replicas are equal: which of several sessions ends first is left to the order of a map",
		Edits: []overlay.Replacement{
			edit("session/clock.go", "	for nodes := 0; len(a.Expired) < ExpirePerAdvance && nodes < ExpireNodes; {\n		e, ok := t.deadlines.Min()",
				"	for nodes := 0; len(a.Expired) < 1 && nodes < ExpireNodes; {\n		e, ok := t.deadlines.Min()\n		for _, other := range t.sessions {\n			if !other.attached && other.deadline <= t.clock {\n				e, ok = other, true\n				break\n			}\n		}"),
		},
		Suite: simulated(`\bP9\b|state differs`),
	},
	{
		Name:   "early-expiry",
		Breaks: "a session outlives its timeout of silence: its server ends it after half of it",
		Edits: []overlay.Replacement{edit("session/silence.go",
			"if due := heardAt + Mono(s.timeoutMS); due > now {", "if due := heardAt + Mono(s.timeoutMS/2); due > now {"),
			edit("session/host.go", "due: heardAt + Mono(timeoutMS)}", "due: heardAt + Mono(timeoutMS/2)}")},
		Suite: simulated(`\b(P5|S[34])\b`),
	},
	{
		Name:   "clock-runs-twice",
		Breaks: "the cluster clock never runs faster than time: steps that two servers have measured of the same time both count",
		Edits: []overlay.Replacement{
			edit("session/clock.go", "if from != t.clock || to <= from || from >= ClockMax {", "if to <= from || from >= ClockMax {"),
			edit("session/clock.go", "t.clock = from + step", "t.clock += step"),
		},
		Suite: Suite{Package: "./session", Run: "Model|Script|Clock|Lease", Args: []string{"-rapid.nofailfile"}, Words: `clock|believe|expired`},
	},
	{
		Name:   "lease-ignored",
		Breaks: "a server that is cut off answers nobody: its sessions are answered as long as they like",
		Edits: []overlay.Replacement{edit("session/host.go",
			"func (h *Host) Covered(now Mono) bool { return h.covered && now < h.coverUntil }",
			"func (h *Host) Covered(now Mono) bool { return h.covered }")},
		Suite: simulated(`\b(P5|S[34])\b`),
	},
	{
		Name:   "belief-from-the-answer",
		Breaks: "a client believes in its session no longer than the service: it counts from the answer and not from the question",
		Edits: []overlay.Replacement{edit("session/belief.go",
			"b.sent = request\n", "b.sent = request\n\tnow += Mono(b.timeoutMS / 2)\n")},
		Suite: simulated(`\b(P5|S[34])\b`),
	},
	{
		Name:   "ephemeral-left",
		Breaks: "ephemeral nodes end with their session: of several one is left behind",
		Edits: []overlay.Replacement{edit("znode/close.go",
			"set.all()...", "set.all()[:max(1, set.len()-1)]...")},
		Suite: simulated(`\bP(1|4)\b`),
	},
	{
		Name:   "etcd-write-twice",
		Breaks: "an etcd write is applied at most once: a resent entry applies it again",
		Edits:  []overlay.Replacement{edit("internal/core/state/etcd.go", "case !s.etcd.writes.advance(", "case false && !s.etcd.writes.advance(")},
		Suite:  simulated(`E1: `),
	},
	{
		Name:   "etcd-renewal-lost",
		Breaks: "an etcd lease lasts for its TTL: a renewal is acknowledged but changes nothing",
		Edits:  []overlay.Replacement{edit("internal/core/kv/lease.go", "if op.Kind == Renew {", "if op.Kind == Renew && false {")},
		Suite:  simulated(`E2: .*KeepAlive`),
	},
	{
		Name:   "abandoned-for-ever",
		Breaks: "a session without a client ends: its server finds it silent, and asks the others to end it only if there are more",
		Edits: []overlay.Replacement{edit("server/housekeeper_expiry.go",
			"	if len(expiries) > 0 {\n", "	if len(expiries) > 1 {\n")},
		Suite: simulated(`P4: .* after all clients have gone`),
	},
	{
		Name:   "torn-transaction",
		Breaks: "a transaction happens as a whole or not at all: what was done before the operation that failed is kept",
		Edits: []overlay.Replacement{edit("znode/apply.go",
			"		if err != nil {\n			t.rollBack()\n", "		if err != nil {\n			t.keep()\n")},
		Suite: simulated(`\bP\d+: `), // whichever promise is looked at first: it breaks most
	},
	{
		Name:   "fence-ignored",
		Breaks: "a lock can be enforced: the gate lets an older token in behind a newer one",
		Edits: []overlay.Replacement{edit("recipes/fencegate_memory.go",
			"	after, err := r.marks.admit(resource, token, shared)\n	if err != nil {\n",
			"	after, err := r.marks.admit(resource, token, shared)\n	if err != nil {\n		err, after = nil, r.marks\n	}\n	if err != nil {\n")},
		Suite: Suite{Package: "./recipes", Run: "^TestLockCheck$", Args: []string{"-locks.cycles", "20"}, Words: `fence|token|admitted`},
	},
	{
		Name:   "sequence-reused",
		Breaks: "a sequence number is given once: it is the number of children that are there",
		Edits: []overlay.Replacement{edit("znode/create.go",
			"path, taken = withSuffix(op.Path, t.nextSuffix(&txn, op, parent))", "path, taken = withSuffix(op.Path, parent.children())")},
		Suite: simulated(`\bP(1|10)\b|somebody chose the name`),
	},
	{
		Name:   "suspension-ignored",
		Breaks: "a client gives up its session before the service does: the time of a suspended machine does not count",
		Edits:  []overlay.Replacement{edit("client/internal/session/validity.go", "ahead > suspendMin", "ahead > suspendMin && false")},
		Suite:  Suite{Package: "./client/internal/session", Run: "^TestRandomStories$", Words: `the client believes in it`},
	},
	{
		Name:   "resume-repeats",
		Breaks: "a persistent watch delivers each event once: after a reconnect it begins its last transaction again",
		Edits:  []overlay.Replacement{edit("client/internal/session/position.go", "p.skip = p.count", "p.skip = 0")},
		Suite:  Suite{Package: "./client/internal/session", Run: "^TestRandomStories$", Words: `is not the next`},
	},
}
