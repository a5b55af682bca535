package readindex

import (
	"flag"
	"iter"
	"math/rand/v2"
	"testing"
)

var (
	schedules = flag.Int("readindex.schedules", 3000, "number of random schedules")
	firstSeed = flag.Uint64("readindex.seed", 1, "seed of the first one")
)

// message is called on its receiver when it arrives.
type message struct {
	from, to int
	arrive   func(*server)
}

// model is a cluster under random faults: messages are lost, doubled, late and out of order, links are cut, servers restart, leaders and members
// change. Questions and their answers pass by Raft's own work, also while that waits for the disk.
type model struct {
	rng             *rand.Rand
	servers         [serversMax + 1]*server // by id, from 1
	messages, reads []message               // under way: Raft's, and questions with their answers
	cut             [serversMax + 1]set     // links that lose everything, by sender

	founders     membership
	membership   membership // the newest that any server has applied
	history      []entry    // as the first server has applied it
	acknowledged int        // index of the last write in it
	questions    int

	omitted  string // the part of the rule that is left out
	answered int
	broken   string
}

func (m *model) fail(what string) { m.broken = what }

func (s *server) others(of set) iter.Seq[int] {
	return func(yield func(int) bool) {
		for id := 1; id <= serversMax; id++ {
			if id != s.id && of.has(id) && !yield(id) {
				return
			}
		}
	}
}

func (m *model) send(queue *[]message, sent message) {
	if len(*queue) < 40 {
		*queue = append(*queue, sent)
	}
}

// deliver lets a message arrive: mostly the oldest, perhaps again later, perhaps never.
func (m *model) deliver(queue *[]message) {
	if len(*queue) == 0 {
		return
	}
	i := 0
	if m.rng.IntN(3) == 0 {
		i = m.rng.IntN(len(*queue))
	}
	next := (*queue)[i]
	if m.rng.IntN(20) > 0 {
		*queue = append((*queue)[:i], (*queue)[i+1:]...)
	}
	if m.rng.IntN(40) == 0 || queue == &m.messages && m.cut[next.from].has(next.to) {
		return
	}
	to := m.servers[next.to]
	if queue == &m.reads {
		next.arrive(to)
		return
	}
	if to.dirty {
		to.save()
	}
	if next.arrive(to); to.dirty && m.rng.IntN(3) > 0 {
		to.save()
	}
}

// run runs one schedule.
func run(seed uint64, omitted string) *model {
	m := &model{rng: rand.New(rand.NewPCG(seed, 17)), omitted: omitted}
	m.founders.voters = 1<<(4+m.rng.IntN(3)) - 2 // 3 to 5
	if m.rng.IntN(3) == 0 {
		m.founders.learners = (m.founders.voters + 2) * 3 & (1<<(serversMax+1) - 1)
	}
	m.membership = m.founders
	for id := 1; id <= serversMax; id++ {
		m.servers[id] = &server{model: m, id: id, members: m.founders, reader: reader{record: new(Record)}}
	}
	grows, slow := m.rng.IntN(2) == 0, 1+m.rng.IntN(2*serversMax)
	// Every schedule has its own mixture of rare events.
	var often [4]int
	for i := range often {
		often[i] = []int{2, 5, 10, 15}[m.rng.IntN(4)]
	}
	m.servers[1+m.rng.IntN(3)].campaign()
	for range 1000 {
		s := m.servers[1+m.rng.IntN(serversMax)]
		if !(m.membership.voters | m.membership.learners).has(s.id) {
			s = m.servers[1+m.rng.IntN(serversMax)]
		}
		switch x := m.rng.IntN(1000); {
		case x < 640:
			for range 1 + m.rng.IntN(6) {
				if x < 520 {
					m.deliver(&m.messages)
				} else {
					m.deliver(&m.reads)
				}
			}
		case x < 680:
			if s.dirty {
				s.save()
			}
		case x < 780:
			for range 1 + m.rng.IntN(9) {
				if s.id != slow || m.rng.IntN(20) == 0 {
					s.apply()
				}
			}
		case x < 840:
			if m.rng.IntN(3) == 0 {
				s.persisted = s.disk.term // matters only if it was not done before
			}
			if s.leads && !s.dirty {
				s.replicate()
			}
		case x < 880:
			m.write()
		case x < 920:
			if s.question == 0 || m.rng.IntN(3) == 0 || omitted == "a read waits for the next question" {
				s.ask()
			}
		case x < 920+often[0]:
			for range 1 + m.rng.IntN(3) {
				s.catchUp()
				s.campaign()
				s = m.servers[1+m.rng.IntN(serversMax)]
			}
		case x >= 935 && x < 935+often[1]/2:
			s.restart()
		case x >= 943 && x < 943+often[2]:
			m.changeMembers(grows)
		case x >= 958 && x < 958+2*often[3]:
			m.cutLinks(s)
		}
		if m.broken != "" {
			break
		}
	}
	return m
}

// catchUp does what a quiet moment does.
func (s *server) catchUp() {
	if s.dirty {
		s.save()
	}
	for s.applied < min(s.commit, s.saved) && s.rng.IntN(20) > 0 {
		s.apply()
	}
}

func (m *model) write() {
	for _, s := range m.servers[1:] {
		if s.leads && m.rng.IntN(3) > 0 {
			if s.dirty {
				s.save()
			}
			m.questions++
			s.propose(entry{kind: write, number: m.questions})
		}
	}
}

// changeMembers has leaders add or remove a server. A removed one never comes back.
func (m *model) changeMembers(grows bool) {
	id := 1 + m.rng.IntN(serversMax)
	for _, s := range m.servers[1:] {
		if s.leads && m.rng.IntN(2) == 0 {
			s.catchUp()
		}
		if !s.leads || s.changing || s.dirty || s.members.removed.has(id) {
			continue
		}
		change := entry{kind: []kind{addVoter, addVoter, addLearner, remove}[m.rng.IntN(4)], server: id}
		if grows && m.rng.IntN(4) > 0 {
			change.kind = addVoter
		}
		votes, learns := s.members.voters.has(id), s.members.learners.has(id)
		if change.kind == remove && (!votes && !learns || s.members.voters == 1<<id) || change.kind != remove && votes {
			continue
		}
		s.propose(change)
	}
}

// cutLinks separates the servers into two sides, or heals all links. The side without a leader may elect one.
func (m *model) cutLinks(s *server) {
	m.cut = [serversMax + 1]set{}
	if m.rng.IntN(5) < 3 {
		return
	}
	side := set(m.rng.IntN(1 << (serversMax + 1)))
	if s.leads || m.rng.IntN(2) == 0 {
		side = 1<<s.id | 1<<(1+m.rng.IntN(serversMax)) | 1<<s.leader
	}
	for id := range m.cut {
		if m.rng.IntN(12) == 0 {
			continue
		} else if m.cut[id] = side; side.has(id) {
			m.cut[id] = ^side
		}
	}
	if other := m.servers[1+m.rng.IntN(serversMax)]; !side.has(other.id) && m.rng.IntN(3) > 0 {
		other.catchUp()
		other.campaign()
	}
}

func TestReadsAreLinearizableWhateverHappens(t *testing.T) {
	answered, entries := 0, 0
	for seed := *firstSeed; seed < *firstSeed+uint64(*schedules); seed++ {
		m := run(seed, "")
		if m.broken != "" {
			t.Fatalf("-readindex.seed %d: %s", seed, m.broken)
		}
		answered, entries = answered+m.answered, entries+len(m.history)
	}
	t.Logf("%d reads answered, %d entries", answered, entries)
	if answered < *schedules {
		t.Errorf("only %d reads were answered in %d schedules", answered, *schedules)
	}
}

func TestEveryPartOfTheRuleIsNecessary(t *testing.T) {
	// By the seed at which the search begins: shortly before one that finds it.
	for omitted, from := range map[string]uint64{
		"a read waits for the next question":             1,
		"numbers are never used again":                   1600,
		"only answers to this question count":            1,
		"a term counts before its vote leaves":           1,
		"the voters are the leader's":                    2600,
		"the leader's voters are those of now":           2600,
		"learners do not count":                          4700,
		"the index is noted before it leaves":            1,
		"the index covers what is applied":               1,
		"the index covers what was sent":                 1,
		"the entry at the index is of the leader's term": 1,
		"a majority confirms the leader":                 1,
		"the server that asks has the leader's term too": 1,
		"the index is applied here":                      1,
	} {
		t.Run(omitted, func(t *testing.T) {
			for seed := from; seed < from+uint64(*schedules); seed++ {
				if m := run(seed, omitted); m.broken != "" {
					t.Logf("seed %d: %s", seed, m.broken)
					return
				}
			}
			t.Errorf("without it nothing was found in %d schedules", *schedules)
		})
	}
}
