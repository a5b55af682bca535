package peerquery

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// logModel is a cluster of replicas that vote, replicate and restart, without a network: a message arrives at once or never. Copies of
// the replicas' disks are taken at any moment.
type logModel struct {
	rng      *rand.Rand
	replicas []*replicaModel
	copies   []copyModel
	entries  uint64 // number of entries ever made
	now      uint64 // grows with each step
}

type diskModel struct {
	starts     Starts
	boot       uint64
	term, vote uint64
	log        []entryModel
}

type entryModel struct{ id, term uint64 }

type replicaModel struct {
	diskModel
	leads  bool
	own    uint64            // where its first entry as the leader of this term is
	acked  map[uint64]uint64 // how much the others have acknowledged to it as leader
	past   map[uint64]Past   // as the product remembers it
	events []eventModel      // everything that it has got, and has not forgotten at a restart

	saved   map[uint64]Past // what it knew when it was last saved; starts are always saved
	savedAt uint64
}

// eventModel is something that a replica must not forget.
type eventModel struct {
	at, from uint64
	start    uint64 // a start, or
	term     uint64
	vote     uint64     // a vote in term, or
	index    uint64     // an entry that was acknowledged in term, or that its leader has called committed
	entry    entryModel // which is this one
}

type copyModel struct {
	diskModel
	of, at uint64
}

func (d *diskModel) clone() diskModel {
	c := *d
	c.starts, c.log = slices.Clone(d.starts), slices.Clone(d.log)
	return c
}

func (d *diskModel) held() Held {
	h := Held{Term: d.term, Vote: d.vote, LastIndex: uint64(len(d.log))}
	if n := len(d.log); n > 0 {
		h.LastTerm = d.log[n-1].term
	}
	return h
}

// begin counts a start. A release without marks takes the next number and leaves the list alone.
func (d *diskModel) begin(rng *rand.Rand, marks bool) {
	if !marks {
		d.boot++
		return
	}
	next := d.boot + 1 + rng.Uint64N(1<<40)
	d.starts, d.boot = d.starts.Add(d.boot, next), next
}

// honours reports whether the disk has what the event is about. It looks at the entries themselves, which the rule cannot.
func (d *diskModel) honours(e eventModel) bool {
	switch {
	case e.start != 0:
		return d.boot >= e.start
	case d.term != e.term:
		return d.term > e.term
	case e.vote != 0:
		return d.vote == e.vote
	}
	return uint64(len(d.log)) >= e.index && d.log[e.index-1] == e.entry
}

// accepts reports whether the rule lets a replica start on a disk, given what some members know.
func (m *logModel) accepts(d *diskModel, of uint64, asked []uint64) bool {
	for _, id := range asked {
		if past := m.replicas[id-1].past[of]; id != of && !(d.starts.Include(past.Start) && past.Promise.KeptBy(d.held())) {
			return false
		}
	}
	return true
}

func (m *logModel) note(at, from uint64, p Promise, entry entryModel) {
	r := m.replicas[at-1]
	past := r.past[from]
	past.Promise.Add(p)
	r.past[from] = past
	if p.Vote != 0 || p.Index != 0 || p.Committed != 0 {
		r.events = append(r.events, eventModel{at: m.now, from: from, term: p.Term, vote: p.Vote, index: max(p.Index, p.Committed), entry: entry})
	}
}

func (r *replicaModel) adopt(term uint64) {
	if term > r.term {
		r.term, r.vote, r.leads = term, 0, false
	}
}

func (m *logModel) elect(id uint64) {
	r := m.replicas[id-1]
	r.adopt(r.term + 1)
	r.vote = id
	votes, own := 1, r.held()
	for other := range m.replicas {
		v, to := m.replicas[other], uint64(other+1)
		if to == id || m.rng.IntN(3) == 0 {
			continue
		}
		m.note(to, id, Promise{Term: r.term, Vote: id}, entryModel{}) // the request says for whom the candidate votes
		v.adopt(r.term)
		has := v.held()
		upToDate := own.LastTerm > has.LastTerm || own.LastTerm == has.LastTerm && own.LastIndex >= has.LastIndex
		if v.term == r.term && (v.vote == 0 || v.vote == id) && upToDate {
			v.vote = id
			if m.rng.IntN(4) > 0 {
				votes++
				m.note(id, to, Promise{Term: r.term, Vote: id}, entryModel{})
			}
		}
	}
	if votes > len(m.replicas)/2 {
		r.leads, r.own, r.acked = true, uint64(len(r.log))+1, map[uint64]uint64{}
		m.write(r)
	}
}

func (m *logModel) write(r *replicaModel) {
	m.entries++
	r.log = append(r.log, entryModel{m.entries, r.term})
}

// replicate sends some entries to a follower, which perhaps has others there.
func (m *logModel) replicate(from, to uint64) {
	leader, f := m.replicas[from-1], m.replicas[to-1]
	if from == to || !leader.leads || f.term > leader.term {
		return
	}
	f.adopt(leader.term)
	if committed := m.rng.IntN(len(leader.log) + 1); committed > 0 && m.rng.IntN(2) == 0 {
		m.note(to, from, Promise{Term: leader.term, Committed: uint64(committed)}, leader.log[committed-1])
	}
	prev := uint64(m.rng.IntN(len(leader.log) + 1))
	if prev > 0 && (prev > uint64(len(f.log)) || f.log[prev-1] != leader.log[prev-1]) {
		return
	}
	last := prev + uint64(m.rng.IntN(len(leader.log)-int(prev)+1))
	for i := prev; i < last; i++ {
		if i < uint64(len(f.log)) && f.log[i] != leader.log[i] {
			f.log = f.log[:i]
		}
		if i == uint64(len(f.log)) {
			f.log = append(f.log, leader.log[i])
		}
	}
	if m.rng.IntN(4) == 0 {
		return // the answer is lost
	}
	p := Promise{Term: leader.term}
	if last >= leader.own {
		p.Index = last
		m.note(from, to, p, leader.log[last-1])
		return
	}
	m.note(from, to, p, entryModel{})
}

// restart starts a replica again on its own disk. What it has got since its knowledge was last saved is lost, except starts.
func (m *logModel) restart(id uint64) {
	r := m.replicas[id-1]
	r.begin(m.rng, m.rng.IntN(5) > 0)
	r.leads = false
	r.events = slices.DeleteFunc(r.events, func(e eventModel) bool { return e.start == 0 && e.at > r.savedAt })
	for other, past := range r.past {
		r.past[other] = Past{Start: past.Start, Promise: r.saved[other].Promise}
	}
}

// register lets some members learn of a replica's newest start from the log.
func (m *logModel) register(id uint64) {
	for i, r := range m.replicas {
		if m.rng.IntN(2) == 0 || uint64(i+1) == id {
			continue
		}
		past := r.past[id]
		past.Start = m.replicas[id-1].boot
		r.past[id] = past
		r.events = append(r.events, eventModel{at: m.now, from: id, start: past.Start})
	}
}

func (m *logModel) step() {
	m.now++
	id := func() uint64 { return 1 + m.rng.Uint64N(uint64(len(m.replicas))) }
	switch a, b := id(), id(); m.rng.IntN(20) {
	case 0, 1:
		m.elect(a)
	case 2:
		m.restart(a)
	case 3:
		m.register(a)
	case 4:
		m.replicas[a-1].saved, m.replicas[a-1].savedAt = maps.Clone(m.replicas[a-1].past), m.now
	case 5:
		m.copies = append(m.copies, copyModel{m.replicas[a-1].clone(), a, m.now})
	case 6, 7, 8, 9:
		if m.replicas[a-1].leads {
			m.write(m.replicas[a-1])
		}
	default:
		m.replicate(a, b)
	}
}

// A directory that was not put back from a copy is never refused, whoever is asked, and whichever releases have run on it. A copy is refused
// if it lacks anything that an asked member remembers, also when it is started again.
func TestACopyThatLacksAPromiseIsRefusedAndNothingElse(t *testing.T) {
	testkit.SkipSlow(t)
	refused, harmless := 0, 0
	for seed := range uint64(3000) {
		m := &logModel{rng: rand.New(rand.NewPCG(seed, 0))}
		for range 3 + 2*m.rng.IntN(2) {
			r := &replicaModel{past: map[uint64]Past{}}
			r.begin(m.rng, m.rng.IntN(2) > 0)
			m.replicas = append(m.replicas, r)
		}
		everybody := make([]uint64, len(m.replicas))
		for i := range everybody {
			everybody[i] = uint64(i + 1)
		}
		for range 150 {
			m.step()
			for i, r := range m.replicas {
				begun := r.clone()
				begun.begin(m.rng, true)
				if of := uint64(i + 1); !m.accepts(&begun, of, everybody) {
					t.Fatalf("seed %d, step %d: the intact directory of replica %d is refused: %+v", seed, m.now, of, begun)
				}
			}
		}
		for _, c := range m.copies {
			asked := slices.DeleteFunc(slices.Clone(everybody), func(id uint64) bool { return id == c.of || m.rng.IntN(2) == 0 })
			lacks := map[string]bool{}
			for _, id := range asked {
				for _, e := range m.replicas[id-1].events {
					if e.from == c.of && e.at > c.at && !c.honours(e) && (e.start == 0 || e.start == m.replicas[id-1].past[c.of].Start) {
						lacks[fmt.Sprintf("replica %d remembers %+v", id, e)] = true
					}
				}
			}
			for range 2 {
				c.begin(m.rng, true)
				if len(lacks) > 0 && m.accepts(&c.diskModel, c.of, asked) {
					t.Fatalf("seed %d: a copy of replica %d, made at step %d, is accepted: %+v; %v", seed, c.of, c.at, c.diskModel, slices.Collect(maps.Keys(lacks)))
				}
			}
			if len(lacks) > 0 {
				refused++
			} else {
				harmless++
			}
		}
	}
	if refused < 1000 || harmless < 1000 {
		t.Errorf("%d copies were refused and %d accepted: the model does too little", refused, harmless)
	}
}
