package recipes

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestSuspectsModel restarts a worker that any number of its jobs keep crashing. It may be busy with
// other jobs when they first return, and so claim them together. No healthy job may use up its attempts.
func TestSuspectsModel(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 2))
	for round := range 5000 {
		options := WorkerOptions{Concurrency: 8, MaxAttempts: 3 + chance.IntN(4)}
		var queue []*Delivery
		harmful := map[*Delivery]bool{}
		for i := range 2 + chance.IntN(7) {
			job := &Delivery{item: node{path: fmt.Sprintf("/q/items/500-%010d", i)}, attempt: 1}
			queue = append(queue, job)
			harmful[job] = chance.IntN(3) == 0
		}
		g := newJobGate(options)
		g.window = 1 + chance.IntN(options.Concurrency)
		for len(queue) > 0 {
			var started []*Delivery
			for rest := queue; len(rest) > 0 && len(g.suspects) == 0; {
				claimed := rest[:min(g.window, len(rest))]
				rest = rest[len(claimed):]
				g.takes += len(claimed)
				for _, job := range claimed {
					job.attempt++
					if !harmful[job] && job.attempt > g.maxAttempts {
						t.Fatalf("round %d: %s has used %d attempts", round, job.item.path, g.maxAttempts)
					}
					if g.admit(job) {
						started = append(started, job)
					}
				}
			}
			for _, job := range started {
				g.leave(job)
			}
			if slices.ContainsFunc(started, func(job *Delivery) bool { return harmful[job] && job.attempt <= g.maxAttempts }) {
				g = newJobGate(options)
			} else {
				queue = slices.DeleteFunc(queue, func(job *Delivery) bool { return slices.Contains(started, job) })
			}
		}
	}
}
