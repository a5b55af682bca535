package planted

// offerRules is the unit tests of package offers. They stand in where Raft's own checks make a bug
// harmless, or where it needs a sequence of faults that the simulation does not reach.
func offerRules(words string) Suite {
	return Suite{Package: "./server/consensus/internal/offers", Run: "^Test(Leader|Follower)", Words: words}
}

// offerBugs each remove one rule of package offers, in its order.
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
		Suite:  offerRules(`a later leader's voters`),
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
		Suite:  offerRules(`acknowledged in a`),
	},
	{
		Name:   "offer-commits-older-term",
		Breaks: "a committed entry is never lost: a follower counts the replicas of an earlier term's entry",
		Edits:  inLog("internal/offers/follower.go", "index < f.offer.First || ", ""),
		Suite:  offerRules(`entry of an earlier term`),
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
		Suite:  simulatedLog(`R7: .* ReadIndex|P1: `),
	},
	{
		Name:   "leader-reads-before-offer",
		Breaks: "a read sees every acknowledged write: the leader's own ReadIndex does not wait for its offer",
		Edits:  inLog("barrier.go", "b.offerer.settle(b.ctx) != nil", "false"),
		Suite:  simulatedLog(`P1: `),
	},
	{
		Name:   "lost-offer-covers-reads",
		Breaks: "a read sees every acknowledged write: barriers skip their wait up to the index of a lost offer",
		Edits:  inLog("barrier.go", "at.Term == b.covered.Term && ", ""),
		Suite:  simulatedLog(`P1: `),
	},
}
