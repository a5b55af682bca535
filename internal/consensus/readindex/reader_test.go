package readindex

// reader is the part of a server that confirms reads. It uses the rule of this package; each omission leaves out a part of that.
type reader struct {
	record    *Record
	persisted uint64 // the newest term on disk, as questions see it

	asked    int // questions since the start
	question int // the open one; 0: none
	needs    int // acknowledged when the read arrived
	answers  map[uint64]Answer
	index    int  // to be applied before the read is answered
	known    bool // index is

	before, elected membership // one change ago, and at the election
}

func (s *server) noteSent() {
	first := len(s.log)
	for first > 1 && s.termAt(first-1) == s.term {
		first--
	}
	s.record.Lead(s.term, uint64(first))
	if s.omitted != "the index is noted before it leaves" {
		s.record.Publish(uint64(s.commit))
	}
}

func (s *server) noteSaved() {
	if s.omitted != "a term counts before its vote leaves" {
		s.persisted = s.disk.term
	}
	if s.omitted == "the index is noted before it leaves" {
		s.record.Publish(uint64(s.commit))
	}
}

func (s *server) noteApplying(index int) {
	if s.omitted != "the index covers what is applied" {
		s.record.Publish(uint64(index))
	}
}

func (s *server) answer() Answer {
	members := s.members
	switch s.omitted {
	case "the leader's voters are those of now":
		members = s.elected
	case "learners do not count":
		members.voters |= members.learners
	}
	a := s.record.Answer(func() uint64 { return s.persisted }, func() (uint64, map[uint64]string) {
		voters := map[uint64]string{}
		for _, id := range ids(members.voters) {
			voters[id] = "an address"
		}
		return uint64(members.change), voters
	})
	switch s.omitted {
	case "the entry at the index is of the leader's term":
		a.Leads, a.Index, a.Voters = s.leads, s.record.published.Load(), ids(members.voters)
	case "the index covers what was sent":
		a.Index = uint64(s.applied)
	}
	return a
}

func ids(of set) (list []uint64) {
	for id := range serversMax + 1 {
		if of.has(id) {
			list = append(list, uint64(id))
		}
	}
	return list
}

// ask begins a question for a read that arrives now.
func (s *server) ask() {
	if s.question != 0 && s.omitted == "a read waits for the next question" {
		s.needs = s.acknowledged
		return
	}
	s.questions++
	s.asked++
	number := s.questions
	if s.omitted == "numbers are never used again" {
		number = s.asked
	}
	s.question, s.needs, s.known = number, s.acknowledged, false
	if s.answers == nil || s.omitted != "only answers to this question count" {
		s.answers = map[uint64]Answer{}
	}
	from := s.id
	for to := range s.others(s.members.voters | s.members.learners | 1<<s.leader&^1) {
		s.send(&s.reads, message{from, to, func(s *server) {
			a := s.answer()
			s.send(&s.reads, message{to, from, func(s *server) { s.collect(number, to, a) }})
		}})
	}
	s.collect(number, from, s.answer())
}

func (s *server) collect(number, from int, a Answer) {
	if s.question == 0 || s.known || number != s.question && s.omitted != "only answers to this question count" {
		return
	}
	s.answers[uint64(from)] = a
	answers := s.answers
	switch s.omitted {
	case "a majority confirms the leader":
		if a.Leads {
			answers = map[uint64]Answer{uint64(from): {Term: a.Term, Leads: true, Index: a.Index, Voters: []uint64{uint64(from)}}}
		}
	case "the server that asks has the leader's term too":
		if mine := s.answers[uint64(s.id)]; a.Leads {
			mine.Term = a.Term
			answers[uint64(s.id)] = mine
		}
	case "the voters are the leader's":
		if a.Leads {
			a.Voters = ids(s.members.voters)
			answers[uint64(from)] = a
		}
	}
	if index, ok := Index(answers); ok {
		s.index, s.known = int(index), true
		s.finish()
	}
}

// finish answers the read when it may.
func (s *server) finish() {
	applied := s.applied
	if s.omitted == "the index is applied here" {
		applied = len(s.log)
	}
	if s.question == 0 || !s.known || applied < s.index {
		return
	}
	s.question = 0
	s.answered++
	if applied < s.needs || s.needs > 0 && s.log[s.needs-1] != s.history[s.needs-1] {
		s.fail("a read was answered from a state that lacks an acknowledged write")
	}
}
