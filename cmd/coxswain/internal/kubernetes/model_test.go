package kubernetes

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// badRevision is a pod template whose servers never start.
const badRevision = "bad"

// world models a StatefulSet and its Raft cluster.
type world struct {
	replicas int
	revision string
	pods     map[int]*modelPod
	volumes  map[int]uint64 // server ID by ordinal
	members  map[uint64]*member
	used     map[uint64]bool
	leader   uint64
}

type modelPod struct {
	revision          string
	down, terminating bool
	wasSurplus        bool
}

func newWorld(replicas int) *world {
	w := &world{replicas: replicas, revision: "0", leader: 1,
		pods: map[int]*modelPod{}, volumes: map[int]uint64{}, members: map[uint64]*member{}, used: map[uint64]bool{}}
	for n := 1; n <= replicas; n++ {
		id := uint64(n)
		w.pods[n], w.volumes[n], w.used[id] = &modelPod{revision: "0"}, id, true
		w.members[id] = &member{id: id, ordinal: n, votes: true}
	}
	return w
}

func (w *world) runs(n int) bool {
	return w.pods[n] != nil && !w.pods[n].down && w.pods[n].revision != badRevision
}

func (w *world) up(m *member) bool {
	return m != nil && w.runs(m.ordinal) && w.volumes[m.ordinal] == m.id
}

func (w *world) voters() (all int, up []uint64) {
	for _, id := range slices.Sorted(maps.Keys(w.members)) {
		if m := w.members[id]; m.votes {
			all++
			if w.up(m) {
				up = append(up, id)
			}
		}
	}
	return all, up
}

func (w *world) quorum() bool {
	all, up := w.voters()
	return len(up) > all/2
}

// view elects a leader if necessary and returns what the code under test observes.
func (w *world) view() (all members, pods map[int]podState, candidates map[int]uint64) {
	quorum := w.quorum()
	if _, up := w.voters(); quorum && !slices.Contains(up, w.leader) {
		w.leader = up[len(up)-1]
	}
	for _, id := range slices.Sorted(maps.Keys(w.members)) {
		m := *w.members[id]
		m.leads, m.responds, m.healthy = quorum && id == w.leader, w.up(&m), quorum && w.up(&m)
		all = append(all, m)
	}
	pods, candidates = map[int]podState{}, map[int]uint64{}
	for n, p := range w.pods {
		pods[n] = podState{revision: p.revision, running: w.runs(n), ready: all.at(n).healthy, terminating: p.terminating}
		if id := w.volumes[n]; w.runs(n) && id != 0 && !w.used[id] {
			candidates[n] = id
		}
	}
	return all, pods, candidates
}

// step lets one component act on pod n, and returns its name.
func (w *world) step(r *rand.Rand) string {
	n := 1 + r.IntN(replicasMax)
	all, pods, candidates := w.view()
	p, m := w.pods[n], w.members[w.volumes[n]]
	switch r.IntN(5) {
	case 0:
		if p == nil && n <= w.replicas {
			w.pods[n] = &modelPod{revision: w.revision}
		} else if p != nil && n > w.replicas {
			p.terminating, p.wasSurplus = true, true
		}
		return "StatefulSet controller"
	case 1:
		if p != nil && p.terminating && (!w.up(m) || !p.wasSurplus || n <= w.replicas && mayRestart(n, pods, all)) {
			delete(w.pods, n)
		}
		return "departure"
	case 2:
		if w.runs(n) && w.quorum() && m != nil {
			m.votes = true
		} else if w.runs(n) && w.quorum() && candidates[n] == 0 {
			for w.volumes[n] = uint64(n); w.used[w.volumes[n]]; {
				w.volumes[n] += idStep
			}
		}
		return "join"
	case 3:
		if !w.quorum() {
			return "leader"
		}
		switch c, _ := nextChange(w.replicas, all, candidates); {
		case c.transferTo != 0:
			w.leader = c.transferTo
		case c.remove == w.leader:
			panic("the leader cannot remove itself")
		case c.remove != 0:
			delete(w.members, c.remove)
		case c.addPod != 0:
			id := candidates[c.addPod]
			w.members[id], w.used[id] = &member{id: id, ordinal: c.addPod}, true
		}
		return "leader"
	}
	if !w.quorum() {
		all = nil
	}
	if n, _ := nextReplacement(w.replicas, w.revision, pods, all); n != 0 {
		delete(w.pods, n)
	}
	return "rollout"
}

// TestModel scales, upgrades and rolls back at random while pods fail. Only a failure may end the
// quorum, and the cluster must converge once the failures stop.
func TestModel(t *testing.T) {
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 0))
		w := newWorld(3)
		for i := range 1000 {
			n := 1 + r.IntN(replicasMax)
			switch p := w.pods[n]; r.IntN(100) {
			case 0, 1:
				w.replicas = []int{1, 3, 3, 5, 5, 7}[r.IntN(6)]
			case 2:
				w.revision = []string{fmt.Sprint(i), "0", badRevision}[r.IntN(3)]
			case 3, 4:
				if p != nil {
					p.down = true
				}
			case 5, 6, 7, 8, 9, 10, 11, 12:
				if p != nil {
					p.down = false
				}
			case 13: // a volume is lost, if the cluster can survive that
				if all, up := w.voters(); all > 2 && len(up) == all {
					delete(w.volumes, n)
				}
			}
			voters, _ := w.voters()
			had := w.quorum()
			// One or two voters cannot survive a restart, which the user has accepted by scaling to one.
			if actor := w.step(r); had && !w.quorum() && (voters > 2 || voters == 2 && actor != "departure") {
				t.Fatalf("seed %d, step %d: %s ended the quorum", seed, i, actor)
			}
		}
		// If failures ended the quorum while shrinking, the remedy is to scale back up.
		w.revision = "final"
		for _, replicas := range []int{replicasMax, 3} {
			w.replicas = replicas
			for _, p := range w.pods {
				p.down = false
			}
			for i := 0; ; i++ {
				all, pods, _ := w.view()
				n, err := nextReplacement(w.replicas, w.revision, pods, all)
				if n == 0 && err == nil && len(all) == replicas {
					break
				}
				if i == 5000 {
					t.Fatalf("seed %d: no convergence to %d replicas: %v\n%+v\n%+v", seed, replicas, err, all, pods)
				}
				w.step(r)
			}
		}
	}
}
