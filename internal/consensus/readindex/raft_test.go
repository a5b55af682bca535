package readindex

import "math/bits"

// This file is a model of Raft as the log has it: a step changes memory, messages with entries leave before the disk has them, all others after
// that, and the membership changes when the entry is applied, one change at a time. A write counts as acknowledged when any server has applied it.

const serversMax = 7

type kind uint8 // of an entry

const (
	noop kind = iota
	write
	addVoter
	addLearner
	remove
)

type entry struct {
	term   uint64
	kind   kind
	server int // whose membership changes
	number int // of a write
}

// set is a set of server ids.
type set uint16

func (s set) has(id int) bool { return s>>id&1 == 1 }

type membership struct {
	voters, learners, removed set
	change                    int // index of the newest change
}

func (m membership) majority(of set) bool {
	return 2*bits.OnesCount16(uint16(m.voters&of)) > bits.OnesCount16(uint16(m.voters))
}

func (m membership) with(e entry, index int) membership {
	one := set(1) << e.server
	m.voters, m.learners, m.change = m.voters&^one, m.learners&^one, index
	switch e.kind {
	case addVoter:
		m.voters |= one
	case addLearner:
		m.learners |= one
	case remove:
		m.removed |= one
	}
	return m
}

// server is one server. A crash takes everything but its disk.
type server struct {
	*model
	id int

	term, votedFor  uint64
	log             []entry // the entry of index i is log[i-1]
	saved           int     // entries on disk
	commit, applied int
	members         membership

	candidate, leads bool
	leader           int // 0: unknown
	votes            set
	matched, next    [serversMax + 1]int // by follower
	changing         bool                // a membership change is in the log and not applied
	dirty            bool                // memory has something that the disk lacks
	outbox           []message           // messages that leave when it has

	disk struct {
		term, votedFor uint64
		log            []entry
		commit         int
	}

	reader
}

func (s *server) termAt(index int) uint64 {
	if index <= 0 || index > len(s.log) {
		return 0
	}
	return s.log[index-1].term
}

// enter begins a newer term as a follower.
func (s *server) enter(term uint64) {
	if term > s.term {
		s.term, s.votedFor, s.dirty = term, 0, true
		s.candidate, s.leads, s.leader = false, false, 0
	}
}

func (s *server) campaign() {
	if s.leads || !s.members.voters.has(s.id) || s.commit > s.applied || s.dirty {
		return
	}
	s.enter(s.term + 1)
	s.votedFor, s.votes, s.candidate = uint64(s.id), 1<<s.id, true
	term, last, lastTerm, from := s.term, len(s.log), s.termAt(len(s.log)), s.id
	for to := range s.others(s.members.voters) {
		s.outbox = append(s.outbox, message{from, to, func(s *server) { s.vote(from, term, last, lastTerm) }})
	}
}

func (s *server) vote(candidate int, term uint64, last int, lastTerm uint64) {
	s.enter(term)
	mine := s.termAt(len(s.log))
	complete := lastTerm > mine || lastTerm == mine && last >= len(s.log)
	if s.term != term || !complete || s.votedFor != 0 && s.votedFor != uint64(candidate) {
		return
	}
	s.votedFor, s.dirty = uint64(candidate), true
	voter := s.id
	s.outbox = append(s.outbox, message{voter, candidate, func(s *server) {
		if s.candidate && s.term == term {
			if s.votes |= 1 << voter; s.members.majority(s.votes) {
				s.lead()
			}
		}
	}})
}

func (s *server) lead() {
	s.leads, s.candidate, s.leader, s.changing, s.dirty = true, false, s.id, false, true
	for _, e := range s.log[s.commit:] {
		s.changing = s.changing || e.kind > write
	}
	for i := range s.next {
		s.matched[i], s.next[i] = 0, len(s.log)
	}
	s.elected = s.members
	s.propose(entry{kind: noop})
}

func (s *server) propose(e entry) {
	e.term = s.term
	s.log, s.dirty = append(s.log, e), true
	s.changing = s.changing || e.kind > write
	s.replicate()
}

// replicate sends entries and the commit index. It does not wait for the disk.
func (s *server) replicate() {
	s.noteSent()
	for to := range s.others(s.members.voters | s.members.learners) {
		from, term, commit, previous := s.id, s.term, s.commit, s.next[to]
		previousTerm := s.termAt(previous)
		entries := append([]entry(nil), s.log[previous:min(len(s.log), previous+3)]...)
		s.send(&s.messages, message{from, to, func(s *server) { s.take(from, term, commit, previous, previousTerm, entries) }})
	}
}

func (s *server) take(leader int, term uint64, commit, previous int, previousTerm uint64, entries []entry) {
	s.enter(term)
	if s.term != term {
		return
	}
	s.candidate, s.leader, s.dirty = false, leader, true
	from, fits, end := s.id, previous <= len(s.log) && s.termAt(previous) == previousTerm, previous+len(entries)
	if fits {
		for i, e := range entries {
			if at := previous + i; at >= len(s.log) || s.log[at].term != e.term {
				if at < s.commit {
					s.fail("a committed entry was replaced")
				}
				s.log, s.saved = append(s.log[:at:at], e), min(s.saved, at)
			}
		}
		s.commit = max(s.commit, min(commit, end))
	} else {
		end = max(s.commit, min(len(s.log), previous-1))
	}
	s.outbox = append(s.outbox, message{from, leader, func(s *server) {
		if s.leads && s.term == term {
			if s.next[from] = end; fits {
				s.matched[from] = max(s.matched[from], end)
			}
			s.advance()
		}
	}})
}

// advance commits what a majority has on disk, if it ends in this term.
func (s *server) advance() {
	for index := len(s.log); index > s.commit && s.termAt(index) == s.term; index-- {
		var have set
		for id, matched := range s.matched {
			if matched >= index || id == s.id && s.saved >= index {
				have |= 1 << id
			}
		}
		if s.members.majority(have) {
			s.commit = index
			if s.rng.IntN(2) == 0 {
				s.replicate()
			}
			return
		}
	}
}

func (s *server) save() {
	// As the log's disk has it: a commit index is saved only along with something else.
	if s.saved < len(s.log) || s.disk.term != s.term || s.disk.votedFor != s.votedFor {
		s.disk.term, s.disk.votedFor, s.disk.commit, s.disk.log = s.term, s.votedFor, s.commit, append(s.disk.log[:0], s.log...)
	}
	s.saved, s.dirty = len(s.log), false
	s.noteSaved()
	for _, m := range s.outbox {
		s.send(&s.messages, m)
	}
	s.outbox = s.outbox[:0]
	if s.candidate && s.members.majority(s.votes) {
		s.lead()
	} else if s.leads {
		s.advance()
	}
}

// apply applies one entry, if there is one.
func (s *server) apply() {
	if s.applied >= min(s.commit, s.saved) {
		return
	}
	e, index := s.log[s.applied], s.applied+1
	s.noteApplying(index)
	s.applied = index
	if index > len(s.history) {
		s.history, s.membership = append(s.history, e), s.members
		if e.kind == write {
			s.acknowledged = index
		}
	} else if s.history[index-1] != e {
		s.fail("two servers have applied different entries")
	}
	if e.kind > write {
		s.before, s.members, s.changing = s.members, s.members.with(e, index), false
		if index == len(s.history) {
			s.membership = s.members
		}
		if !s.members.voters.has(s.id) {
			s.leads, s.candidate = false, false
		}
	}
	s.finish()
}

// restart is a crash and the next start.
func (s *server) restart() {
	disk := s.disk
	*s = server{model: s.model, id: s.id, disk: disk, reader: reader{record: new(Record)}}
	s.term, s.votedFor, s.commit = disk.term, disk.votedFor, disk.commit
	s.log = append(s.log, disk.log...)
	s.saved, s.members = len(s.log), s.founders
	s.noteSaved()
}
