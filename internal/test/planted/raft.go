package planted

import (
	"slices"

	"github.com/coxswain-io/coxswain/internal/test/support/overlay"
)

// simulatedLog is the simulation of the log alone.
func simulatedLog(words string) Suite {
	return Suite{Package: "./internal/test/simulation", Run: "^TestLog$", Deterministic: true,
		Args: []string{"-simulation.failfast", "-simulation.runs", "2000", "-simulation.seed", "1"}, Words: words}
}

func simulatedHalfFailure(words string) Suite {
	suite := simulatedLog(words)
	suite.Run = "^TestHalfFailures$"
	return suite
}

func inLog(file, before, after string) []overlay.Replacement {
	return []overlay.Replacement{edit("internal/consensus/"+file, before, after)}
}

// raftBugs each undo one entry in internal/consensus/doc.go. The simulation must find them.
var raftBugs = []Bug{
	{
		Name:   "unsaved-term-sent",
		Breaks: "a term has one log: a sole voter sends entries before it has saved its term",
		Edits:  inLog("transport/messagelink.go", "m.Term > saved {", "m.Term > saved+1 {"),
		Suite:  simulatedLog(`R1: .* in the unsynced term`),
	},
	{
		Name:   "unsaved-commit-sent",
		Breaks: "a commit is on a synced majority: a sole voter declares it before its own sync",
		Edits:  inLog("disk/durableindex.go", "limit := d.index.Load()", "limit := d.index.Load() + 1"),
		Suite:  simulatedLog(`R1: .* sends commit index`),
	},
	{
		Name:   "change-forgotten",
		Breaks: "a membership change survives a restart: its commit is not synced",
		Edits:  inLog("disk/membership.go", "updates[0].EntriesToSave = last", "_ = last"),
		Suite:  simulatedLog(`R6: `),
	},
	{
		Name:   "change-announced-early",
		Breaks: "a removed server exits only if the others can continue: it hears of the commit before the leader syncs it",
		Edits:  inLog("disk/durableindex.go", "return min(limit, change-1)", "return limit"),
		Suite:  simulatedLog(`R6: .* makes it exit|R9: .* membership change`),
	},
	{
		Name:   "change-unconfirmed",
		Breaks: "an acknowledged change survives the leader's failure: only the leader knows of its commit",
		Edits:  inLog("members.go", "for len(m.voters) > 1 {", "for len(m.voters) < 1 {"),
		Suite:  simulatedLog(`R6: .* is acknowledged`),
	},
	{
		Name:   "repeated-removal-unconfirmed",
		Breaks: "an acknowledged change survives the leader's failure: a repeated removal does not wait for a majority",
		Edits:  inLog("members.go", "if _, removed := m.removed[id]; removed {", "if _, removed := m.removed[id]; removed && proposed {"),
		Suite:  simulatedLog(`R6: .* is acknowledged`),
	},
	{
		Name:   "own-removal-committed",
		Breaks: "a removed server exits only if the others can continue: it commits its own removal",
		Edits:  inLog("transport/leadership.go", "if removal == 0 || ack.Reject", "if true || ack.Reject"),
		Suite:  simulatedLog(`R6: `),
	},
	{
		Name:   "own-removal-unguarded",
		Breaks: "a removed server exits only if the others can continue: a descheduled leader sends its own removal before it notes it",
		Edits:  inLog("transport/messagelink.go", "batch.Requests = l.t.withoutUnguardedRemoval(batch.Requests)", ""),
		Suite:  simulatedLog(`R6: `),
	},
	{
		Name:   "non-voter-starved",
		Breaks: "a member with a working link catches up: a non-voter gets no heartbeats while a ReadIndex is pending",
		Edits:  inLog("transport/probe.go", "t.supplyHeartbeat(id, p)", ""),
		Suite:  simulatedLog(`L4: the new server|P12: `),
	},
	{
		Name:   "read-pending-for-ever",
		Breaks: "a server can join a sole voter: a ReadIndex from before the last removal stays pending",
		Edits:  inLog("succession.go", "voters == 1 && s.voters > 1", "voters == 0 && s.voters > 1"),
		Suite:  simulatedLog(`P12: server \d+ (is not ready|is not a voter|cannot)`),
	},
	{
		Name:   "compacted-under-follower",
		Breaks: "a follower catches up: the leader compacts the entries that follow its snapshot",
		Edits:  inLog("snapshotwriter.go", "option.CompactionOverhead); index > 0 {", "option.CompactionOverhead); index < 1 && index > 0 {"),
		Suite:  simulatedLog(`L4: `).from("6"), // the first narrow catch-up; seed 4 fails too, but breaks L3
	},
	{
		Name:   "snapshot-sent-twice",
		Breaks: "a follower catches up: a snapshot counts as delivered while it is in socket buffers",
		Edits:  inLog("transport/link.go", "err != nil || !chunk.IsLastChunk() {", "err != nil || true {"),
		Suite:  simulatedLog(`L4: `),
	},
	{
		Name:   "timeout-now-once",
		Breaks: "a transfer takes a few round trips: the successor ignores it while it has entries to apply",
		Edits:  inLog("transport/leadership.go", "leadership.Campaign(m.From, m.Term)", "continue"),
		Suite:  simulatedLog(`L[12]: `),
	},
	{
		Name:   "observer-cannot-transfer",
		Breaks: "any member can request a transfer: Raft does not forward an observer's request",
		Edits:  inLog("transfer.go", "l.transport.RequestTransfer(v.leader, to)", "l.raft.transfer(to)"),
		Suite:  simulatedLog(`P12: (leadership|server \d+) cannot`),
	},
	{
		Name:   "stuck-leader-stays",
		Breaks: "a leader that cannot replicate gives way: its heartbeats keep it in office",
		Edits:  inLog("progress.go", "a.transport.Resign(term)", ""),
		Suite:  simulatedHalfFailure(`L7: `),
	},
	{
		Name:   "slow-leader-resigns",
		Breaks: "a leader on a narrow link stays: a partly received entry does not count as progress",
		Edits:  inLog("transport/inbound.go", "c.t.bulkSteps.Add(1)", ""),
		Suite:  simulatedHalfFailure(`L8: `),
	},
	{
		Name:   "slow-member-stops-writes",
		Breaks: "a member outside the quorum cannot stop it: its backlog makes the leader stop proposing",
		Edits: slices.Concat(inLog("transport/messagelink.go", "if m.Type == raftpb.RateLimit {", "if false {"),
			inLog("transport/peer.go", "			m.Hint = 0\n", "			continue\n"),
			inLog("log.go", "l.durable.Backlog() > l.cfg.QueueBytes/backlogShare", "false")),
		Suite: simulatedLog(`L3: writes paused`),
	},
	{
		Name:   "backlog-unbounded",
		Breaks: "a slow member's memory is bounded: it accepts entries faster than it applies them",
		Edits:  inLog("log.go", "l.durable.Backlog() > l.cfg.QueueBytes/backlogShare", "false"),
		Suite:  simulatedLog(`L3: .* has not applied`),
	},
	{
		Name:   "stale-tail-returns",
		Breaks: "an intact server restarts: entries that a snapshot replaced come back",
		Edits:  inLog("disk/staletail.go", "first[0].Term < snapshot.Term", "first[0].Term == 0"),
		Suite:  simulatedLog(`is an older copy`),
	},
	{
		Name:   "late-read-abandoned",
		Breaks: "a lagging server becomes ready: each ReadIndex is abandoned for a later one",
		Edits:  inLog("barrier.go", "				trySend(completed, struct{}{})\n", "				_ = completed\n"),
		Suite:  simulatedLog(`L5: `),
	},
	{
		Name:   "lost-ack-not-repeated",
		Breaks: "the log advances after a lost acknowledgement: the follower drops every repetition of it",
		Edits:  inLog("transport/controllane.go", "now.Sub(a.at) < within", "within > 0"),
		Suite:  simulatedLog(`(P12|L\d): `),
	},
	{
		Name:   "early-campaign-repeated",
		Breaks: "a leader stays in office: the timeout that was shortened for the first campaign stays short",
		Edits:  inLog("electiontimer.go", "(*t.randomized*timeout+old/2)/old", "1"),
		Suite:  simulatedLog(`(P12|L\d): `),
	},
	{
		Name:   "failed-sync-trusted",
		Breaks: "an acknowledged entry is on disk: after a failed fsync, a restart finds it in the page cache",
		Edits:  inLog("disk/segment_tail.go", "file.WriteAt(record, start)", "file.WriteAt(record[:0], start)"),
		Suite:  simulatedLog(`R[15]: |zeroed chunk`),
	},
	{
		Name:   "background-ack-early",
		Breaks: "a majority syncs before a write is acknowledged: a follower acknowledges during its sync",
		Edits:  inLog("transport/messagelink.go", "index = max(index, m.LogIndex)", "continue"),
		Suite:  simulatedLog(`R1: .* acknowledges the unsynced entry|R9: .* before it has synced it`),
	},
	{
		Name:   "background-apply-early",
		Breaks: "a majority syncs before a write is acknowledged: the leader applies it during its sync",
		Edits:  inLog("replica.go", "l.durable.Await(committed[n-1].Index)", "l.durable.Await(0)"),
		Suite:  simulatedLog(`R1: .* applies entry`),
	},
	{
		Name:   "background-new-term",
		Breaks: "a committed entry survives: a new leader commits older entries before its own first entry is synced",
		Edits:  inLog("disk/background.go", " && last.Term == l.term", ""),
		Suite:  simulatedLog(`R4: `),
	},
	{
		Name:   "term-skipped",
		Breaks: "a message carries a synced term: a new term is saved with the next entries only",
		Edits:  inLog("disk/commitskipping.go", "u.Term != known.Term || u.Vote != known.Vote", "u.Vote != known.Vote"),
		Suite:  simulatedLog(`R1: .* in the unsynced term`),
	},
	{
		Name:   "leader-of-the-past",
		Breaks: "a read is linearizable on both sides of a partition: the old leader is believed without a majority",
		Edits:  inLog("readindex/answer.go", "if among && 2*inTerm > len(a.Voters) {", "if among && inTerm > 0 {"),
		Suite:  simulatedLog(`R10: |P1: `),
	},
	{
		Name:   "non-voter-confirms-read",
		Breaks: "a read on an observer is linearizable: its own response counts toward the old leader's majority",
		Edits:  inLog("readindex/answer.go", "for _, voter := range a.Voters {", "for voter := range answers {"),
		Suite:  simulatedLog(`R10: |P1: `),
	},
	{
		Name:   "stripped-append-misplaced",
		Breaks: "logs match: an append that has lost its first entries keeps their predecessor's term",
		Edits:  inLog("transport/window.go", "m.LogIndex+sent, m.Entries[sent-1].Term,", "m.LogIndex+sent, m.LogTerm,"),
		Suite:  simulatedLog(`R3: `),
	},
}
