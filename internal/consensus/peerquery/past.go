package peerquery

import "slices"

// Past is what a server remembers of the replica named in a [Question]. That replica compares it
// with its data directory to detect that the directory is an older copy.
type Past struct {
	// Start is the replica's latest boot number in the replicated state, or 0.
	Start uint64 `json:"start,omitempty"`
	// Promise is the replica's latest promise that this server remembers receiving.
	Promise Promise `json:"promise,omitzero"`
}

// Promise is what a replica has told a peer in one term and must never forget: the term itself, its
// vote, and the entries that it has.
type Promise struct {
	Term uint64 `json:"term"`
	Vote uint64 `json:"vote,omitempty"` // the replica that it voted for, or 0 if unknown
	// Index is the last entry of Term that the replica acknowledged, or 0. Acknowledgements of
	// entries from earlier terms are not recorded, because a leader commits nothing until an entry
	// of its own term is acknowledged.
	Index uint64 `json:"index,omitempty"`
	// Committed is the last entry that the replica, as the leader of Term, declared committed or
	// reported as synced. It takes the place of Index for a leader, which counts toward the quorum
	// but sends no acknowledgements.
	Committed uint64 `json:"committed,omitempty"`
}

// Add merges another promise from the same replica. Only the latest term is kept.
func (p *Promise) Add(other Promise) {
	if other.Term > p.Term {
		*p = other
	} else if other.Term == p.Term {
		p.Index, p.Committed = max(p.Index, other.Index), max(p.Committed, other.Committed)
		if other.Vote != 0 {
			p.Vote = other.Vote
		}
	}
}

// Held describes a replica's durable log.
type Held struct {
	Term, Vote          uint64
	LastTerm, LastIndex uint64 // term and index of the last entry
}

// KeptBy reports whether the log described by h is consistent with the promise. The checks rely on
// three rules of Raft: the durable term never decreases, a vote lasts for its whole term, and a log
// only grows during a term once it contains an entry of that term or belongs to that term's leader.
func (p Promise) KeptBy(h Held) bool {
	switch {
	case h.Term != p.Term:
		return h.Term > p.Term
	case p.Vote != 0 && p.Vote != h.Vote:
		return false
	}
	return h.LastIndex >= p.Committed && (p.Index == 0 || h.LastTerm == p.Term && h.LastIndex >= p.Index)
}

// startsMax bounds the number of boots that a data directory records.
const startsMax = 100

// Starts lists the recent boot numbers that a data directory records, in ascending order. They have
// random gaps, so a copy of the directory boots with a different number than the original.
type Starts []uint64

// Last returns the latest boot number, or 0 if there is none.
func (s Starts) Last() uint64 {
	if len(s) == 0 {
		return 0
	}
	return s[len(s)-1]
}

// Include reports whether the boot number start may belong to this data directory. Besides the
// listed numbers, it accepts any number below the oldest one, which can no longer be checked.
func (s Starts) Include(start uint64) bool {
	return len(s) == 0 || start <= s[0] || slices.Contains(s, start)
}

// Add returns s with start appended. last is the previous boot number, or 0. If s does not end with
// last, a release that keeps no history ran in between, and earlier boots are discarded.
func (s Starts) Add(last, start uint64) Starts {
	if len(s) == 0 || s.Last() != last {
		s = Starts{last}
	}
	s = append(slices.Clone(s), start)
	return s[max(0, len(s)-startsMax):]
}
