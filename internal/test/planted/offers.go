package planted

import "slices"

// offerBugs first remove each rule of package offers, in its order. The rest break a rule only in part.
var offerBugs = []Bug{
	{
		Name:   "offer-unsynced",
		Breaks: "a commit is on a synced majority: a leader offers one entry more than it has synced",
		Edits:  inLog("internal/offers/leader.go", "Index: index}", "Index: index + 1}"),
		Suite:  simulatedLog(`R9: .* unsynced`),
	},
	{
		Name:   "offer-past-change",
		Breaks: "a membership change is committed by the leader: an offer covers it",
		Edits:  inLog("internal/offers/leader.go", " || index > r.CommitLimit()", ""),
		Suite:  simulatedLog(`R[69]: `),
	},
	{
		Name:   "offer-among-five",
		Breaks: "a commit is on a synced majority: two of five voters count as one",
		Edits:  inLog("internal/offers/leader.go", "VotersMax = 3", "VotersMax = 5"),
		Suite:  simulatedLog(`R9: .* no majority`),
	},
	{
		Name:   "offer-to-observer",
		Breaks: "a commit is on a synced majority: a non-voter gets offers",
		Edits:  inLog("internal/offers/leader.go", "	return o, to", "	return o, append(to, to[len(to)-1]+1)"),
		Suite:  simulatedLog(`R9: .* no majority`),
	},
	{
		Name:   "offer-after-term",
		Breaks: "a commit is on a synced majority: an offer relies on the voters of a later leader",
		Edits:  inLog("internal/offers/leader.go", "r.Term() != term", "false"),
		Suite:  simulatedLog(`R9: .* voters of a later term`),
	},
	{
		Name:   "offer-recorded-late",
		Breaks: "a read sees every acknowledged write: an offer is sent before it is recorded",
		Edits:  inLog("internal/offers/leader.go", "	l.latest.Store(&o)", "	l.latest.Store(&Offer{term, first, index - 1})"),
		Suite:  simulatedLog(`R7: .* after it has offered`),
	},
	{
		Name:   "offer-outlives-term",
		Breaks: "a commit is on a synced majority: an acknowledgement of another term meets an offer",
		Edits:  inLog("internal/offers/follower.go", "f.ackTerm != f.offer.Term || ", ""),
		Suite:  simulatedLog(`R9: .* without an offer`),
	},
	{
		Name:   "offer-commits-older-term",
		Breaks: "a committed entry is never lost: a follower counts the replicas of an earlier term's entry",
		Edits:  inLog("internal/offers/follower.go", "index < f.offer.First || ", ""),
		Suite:  simulatedLog(`R9: .* the entry is older`),
	},
	{
		Name:   "query-misses-offer",
		Breaks: "a read sees every acknowledged write: the response to a query leaves out the offer",
		Edits:  inLog("answer.go", "if a.Leads {", "if false {"),
		Suite:  simulatedLog(`R7: .* after it has offered`),
	},
	{
		Name:   "read-index-misses-offer",
		Breaks: "a read sees every acknowledged write: the response to a ReadIndex leaves out the offer",
		Edits:  inLog("transport/offers.go", "t.cfg.Offers != nil", "false"),
		Suite:  simulatedLog(`R7: .* ReadIndex|R10: |P1: `),
	},
	{
		Name:   "leader-reads-before-offer",
		Breaks: "a read sees every acknowledged write: the leader's own ReadIndex does not wait for its offer",
		Edits:  inLog("barrier.go", "b.offerer.settle(b.ctx) != nil", "false"),
		Suite:  simulatedLog(`R10: |P1: `),
	},
	{
		Name:   "lost-offer-covers-reads",
		Breaks: "a read sees every acknowledged write: barriers skip their wait up to the index of a lost offer",
		Edits:  inLog("barrier.go", "at.Term == b.covered.Term && ", ""),
		Suite:  simulatedLog(`R10: |P1: `),
	},
	{
		Name:   "offer-meets-later-term",
		Breaks: "a commit is on a synced majority: a lost offer counts when its leader is elected again",
		Edits:  inLog("internal/offers/follower.go", "f.ackTerm != f.offer.Term", "f.ackTerm < f.offer.Term"),
		Suite:  simulatedLog(`R9: .* without an offer`),
	},
	{
		Name:   "offer-among-four",
		Breaks: "a commit is on a synced majority: offers continue after a fourth voter has joined",
		Edits:  inLog("internal/offers/leader.go", "len(voters) > VotersMax", "len(voters) > VotersMax+1"),
		Suite:  simulatedLog(`R9: .* no majority`),
	},
	{
		Name:   "rounds-merge-after-offer",
		Breaks: "a read sees every acknowledged write: read rounds join a ReadIndex after its wait for the offer",
		Edits: slices.Concat(
			inLog("barrier.go", "b.offerer.settle(b.ctx) != nil", "false"),
			inLog("barrier.go", "		for range len(b.overlapping) {", "		_ = b.offerer.settle(b.ctx)\n		for range len(b.overlapping) {"),
		),
		Suite: simulatedLog(`R10: |P1: `),
	},
	{
		Name:   "lost-offer-covers-later-terms",
		Breaks: "a read sees every acknowledged write: the index of a lost offer covers the reads of later terms",
		Edits:  inLog("barrier.go", "at.Term == b.covered.Term", "at.Term >= b.covered.Term"),
		Suite:  simulatedLog(`R10: |P1: `),
	},
	{
		Name:   "membership-read-before-offer",
		Breaks: "a read sees every acknowledged write: the leader's membership read does not wait for its offer",
		Edits:  inLog("roster.go", "r.offerer.settle(ctx)", "ctx.Err()"),
		Suite:  simulatedLog(`R10: `),
	},
	{
		Name:   "lost-offer-blocks-reads",
		Breaks: "a healthy cluster serves reads: a former leader waits for its lost offer",
		Edits:  inLog("internal/offers/leader.go", " || term > o.Term", ""),
		Suite:  simulatedLog(`P12: `),
	},
	{
		Name:   "rollback-misses-offer",
		Breaks: "a member refuses outdated data: an offer does not count as a promise",
		Edits:  inLog("transport/contacts.go", "raftpb.Heartbeat, isOffer(m):", "raftpb.Heartbeat:"),
		Suite:  simulatedLog(`R5: .* rolled back|V2: `),
	},
}
