package recipes

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestSuspectsModel restarts a worker that one job keeps crashing. At each start it claims a random
// part of the jobs together. No other job may use up its attempts.
func TestSuspectsModel(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 2))
	for round := range 5000 {
		maxAttempts := 3 + chance.Int64N(4)
		var jobs []*Delivery
		for i := range 2 + chance.IntN(8) {
			jobs = append(jobs, &Delivery{item: node{path: fmt.Sprintf("/q/items/500-%010d", i)}})
		}
		harmful := jobs[chance.IntN(len(jobs))]
		if harmful.attempt = chance.Int64N(maxAttempts); harmful.attempt > 0 { // it has failed before
			harmful.item.path += fmt.Sprintf("%s%010d", retryInfix, harmful.attempt)
		}
		for len(jobs) > 0 {
			var together, alone []*Delivery
			for _, i := range chance.Perm(len(jobs))[:1+chance.IntN(len(jobs))] {
				job := jobs[i]
				job.attempt++
				if job != harmful && job.attempt > maxAttempts {
					t.Fatalf("round %d: %s has used %d attempts beside %s", round, job.item.path, maxAttempts, harmful.item.path)
				}
				if isSuspect(job, maxAttempts) {
					alone = append(alone, job)
				} else {
					together = append(together, job)
				}
			}
			slices.SortFunc(alone, compareSuspects)
			finished := slices.Concat(together, alone)
			if at := slices.Index(finished, harmful); at >= 0 && harmful.attempt <= maxAttempts {
				if at < len(together) {
					at = 0
				}
				finished = finished[:at]
			}
			jobs = slices.DeleteFunc(jobs, func(job *Delivery) bool { return slices.Contains(finished, job) })
		}
	}
}
