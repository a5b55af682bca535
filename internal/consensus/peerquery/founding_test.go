package peerquery

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// modelServer is a server that takes part in a first start. What is on its disk is recorded.
type modelServer struct {
	up       bool
	recorded map[uint64]string // nil until its list is on disk
	ran      bool
	founding Founding
	seen     map[uint64]bool // members that have got as far as this one
}

// foundingModel starts, stops and connects servers in random order. Servers are known by their addresses.
type foundingModel struct {
	random  *rand.Rand
	servers map[string]*modelServer
	// runAt is the stage in which a server runs as soon as it has seen all others there.
	runAt Stage
}

func (m *foundingModel) start(addr string, lists []map[uint64]string) {
	s := m.servers[addr]
	list := s.recorded
	for list == nil {
		list = lists[m.random.IntN(len(lists))]
		if !slices.Contains(slices.Collect(maps.Values(list)), addr) {
			list = nil
		}
	}
	*s = modelServer{up: true, recorded: s.recorded, ran: s.ran, seen: map[uint64]bool{}}
	s.founding = Founding{Members: list, Same: func(a, b string) bool { return a == b }}
	for id, at := range list {
		if at == addr {
			s.founding.Replica = id
		}
	}
	switch {
	case s.ran:
		s.founding.Stage = StageRunning
	case s.recorded != nil:
		s.founding.Stage = StageRecorded
	}
}

// ask lets a server put one question to one member of its list, and go on if that was the last one of its stage.
func (m *foundingModel) ask(s *modelServer) {
	f := &s.founding
	if !s.up || f.Stage == StageRunning {
		return
	}
	ids := slices.Sorted(maps.Keys(f.Members))
	id := ids[m.random.IntN(len(ids))]
	if peer := m.servers[f.Members[id]]; id != f.Replica {
		if !peer.up {
			return
		}
		said := &Info{Founders: peer.founding.Members, Stage: peer.founding.Stage}
		again, dispute := f.Compare(id, said)
		if dispute != nil || peer.founding.Replica != id {
			s.up = false // refused
			return
		}
		if again != "" {
			return
		}
		if f.MayFollow(said) {
			f.Stage, s.ran = StageRunning, true
			return
		}
	}
	if s.seen[id] = true; len(s.seen) < len(ids) {
		return
	}
	clear(s.seen)
	if f.Stage == m.runAt {
		f.Stage = StageRunning
	} else {
		f.Stage++
	}
	if f.Stage >= StageRecorded {
		s.recorded = f.Members
	}
	s.ran = f.Stage == StageRunning
}

// split reports whether two lists with which servers run have majorities without a common server.
func (m *foundingModel) split() bool {
	for _, a := range m.servers {
		for _, b := range m.servers {
			if !a.ran || !b.ran {
				continue
			}
			all := map[string]bool{}
			for _, list := range []map[uint64]string{a.recorded, b.recorded} {
				for _, addr := range list {
					all[addr] = true
				}
			}
			if len(a.recorded)/2+1+len(b.recorded)/2+1 <= len(all) {
				return true
			}
		}
	}
	return false
}

// run plays one random history and reports whether it ended with a split.
func (m *foundingModel) run(seed uint64, lists []map[uint64]string) bool {
	m.random = rand.New(rand.NewPCG(seed, 1))
	m.servers = map[string]*modelServer{}
	for _, list := range lists {
		for _, addr := range list {
			m.servers[addr] = &modelServer{}
		}
	}
	addrs := slices.Sorted(maps.Keys(m.servers))
	for range 600 {
		addr := addrs[m.random.IntN(len(addrs))]
		s := m.servers[addr]
		switch {
		case !s.up:
			m.start(addr, lists)
		case m.random.IntN(40) == 0:
			s.up = false
		default:
			m.ask(s)
		}
		if m.split() {
			return true
		}
	}
	return false
}

// Servers are started in any order with any of several lists, killed, and started again with another list while none is on
// their disk. Never do two majorities without a common server run.
func TestTheRuleOfTheFirstStart(t *testing.T) {
	testkit.SkipSlow(t)
	for name, lists := range map[string][]map[uint64]string{
		"three and five":  {{1: "a", 2: "b", 3: "c"}, {1: "a", 2: "b", 3: "c", 4: "d", 5: "e"}},
		"another address": {{1: "a", 2: "b", 3: "c"}, {1: "a", 2: "d", 3: "e"}},
		"one left out":    {{1: "a", 2: "b", 3: "c", 4: "d", 5: "e"}, {2: "b", 3: "c", 4: "d"}},
		"other ids":       {{1: "a", 2: "b", 3: "c"}, {2: "a", 1: "b", 4: "d"}},
	} {
		t.Run(name, func(t *testing.T) {
			running := 0
			for seed := range uint64(100) {
				m := foundingModel{runAt: StageRecorded}
				if m.run(seed, lists) {
					t.Fatalf("seed %d: two majorities", seed)
				}
				for _, s := range m.servers {
					if s.ran {
						running++
					}
				}
			}
			if running == 0 {
				t.Error("no server ever ran")
			}
		})
	}
	t.Run("one stage fewer is not enough", func(t *testing.T) {
		lists := []map[uint64]string{{1: "a", 2: "b", 3: "c", 4: "d", 5: "e"}, {2: "b", 3: "c", 4: "d"}}
		for seed := range uint64(20000) {
			if m := (foundingModel{runAt: StageFound}); m.run(seed, lists) {
				return
			}
		}
		t.Error("the model finds nothing")
	})
}

func TestComparingListsOfMembers(t *testing.T) {
	mine := map[uint64]string{1: "a:1", 2: "b:1", 3: "c:1"}
	four := map[uint64]string{1: "a:1", 2: "b:1", 3: "c:1", 4: "d:1"}
	moved := map[uint64]string{1: "a:1", 2: "b:1", 3: "x:1"}
	f := Founding{Replica: 1, Members: mine, Stage: StageFound, Same: func(a, b string) bool { return a == b }}
	for name, c := range map[string]struct {
		says    *Info
		again   bool
		dispute *Dispute
	}{
		"the same list":          {&Info{Founders: mine, Stage: StageFound}, false, nil},
		"it runs":                {&Info{Founders: mine, Stage: StageRunning}, false, nil},
		"not all found yet":      {&Info{Founders: moved, Stage: StageAsking}, true, nil},
		"waits to be added":      {&Info{}, true, nil},
		"added later":            {&Info{Stage: StageRunning}, false, nil},
		"one more":               {&Info{Founders: four}, false, &Dispute{Replica: 2, Founders: four}},
		"it runs with one more":  {&Info{Founders: four, Stage: StageRunning}, false, &Dispute{Replica: 2, Founders: four}},
		"another address":        {&Info{Founders: moved, Stage: StageFound}, false, &Dispute{Replica: 2, Founders: moved}},
		"has seen another list":  {&Info{Founders: mine, Dispute: &Dispute{Replica: 3, Founders: four}}, false, &Dispute{Replica: 3, Founders: four, Reported: true}},
		"has heard of one":       {&Info{Founders: mine, Stage: StageFound, Dispute: &Dispute{Replica: 3, Founders: four, Reported: true}}, false, nil},
		"takes this one's as it": {&Info{Founders: moved, Dispute: &Dispute{Replica: 1, Founders: mine}}, false, &Dispute{Replica: 2, Founders: moved}},
	} {
		t.Run(name, func(t *testing.T) {
			again, dispute := f.Compare(2, c.says)
			if (again != "") != c.again || !reflect.DeepEqual(dispute, c.dispute) {
				t.Errorf("%q, %+v", again, dispute)
			}
		})
	}
}
