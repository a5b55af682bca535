package readindex

// Answer is a server's response to a query.
type Answer struct {
	// Term is the server's latest durable term.
	Term uint64
	// Leads is set if the server believes that it leads Term and has committed an entry in it. The
	// remaining fields are valid only then.
	Leads bool
	// Index is the highest commit index that the server has applied or sent, or the index of the
	// latest entry that it has allowed followers to commit early, if that is higher.
	Index uint64
	// Voters are the voters in the server's applied membership.
	Voters []uint64
}

// Index returns the log index that a server must apply before serving the reads that preceded its
// query. answers holds the responses to that query by server, including its own. ok is false if
// they confirm no leader.
func Index(answers map[uint64]Answer) (index uint64, ok bool) {
	p, ok := Confirmed(answers)
	return p.Index, ok
}

// A Position is an index in the log of the leader of Term.
type Position struct{ Term, Index uint64 }

// Confirmed is like [Index], but also returns the leader's term.
func Confirmed(answers map[uint64]Answer) (p Position, ok bool) {
	for leader, a := range answers {
		if !a.Leads {
			continue
		}
		inTerm, among := 0, false
		for _, voter := range a.Voters {
			if other, answered := answers[voter]; answered && other.Term == a.Term {
				inTerm++
				among = among || voter == leader
			}
		}
		if among && 2*inTerm > len(a.Voters) {
			p, ok = Position{max(p.Term, a.Term), max(p.Index, a.Index)}, true
		}
	}
	return p, ok
}
