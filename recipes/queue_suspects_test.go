package recipes

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
)

// TestSuspectsModel restarts a worker that any number of its jobs keep crashing. It fills its slots in
// batches of any size until it has claimed a suspect. No healthy job may use up its attempts.
func TestSuspectsModel(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 2))
	for round := range 5000 {
		policy := queueitem.Policy{MaxAttempts: 3 + chance.Int64N(4)}
		worker := new(Queue).newTaker(8, policy)
		var queue []freeItem
		harmful := map[string]bool{}
		for i := range 2 + chance.IntN(7) {
			job := freeItem{node: node{path: fmt.Sprintf("/q/items/500-%010d", i)}, attempt: 2}
			queue = append(queue, job)
			harmful[job.path] = chance.IntN(3) == 0
		}
		for len(queue) > 0 {
			started, crashes := 0, false
			for suspect := false; started < len(queue) && !suspect; {
				free := queue[started:]
				for _, job := range worker.batch(free[:1+chance.IntN(len(free))]) {
					if !harmful[job.path] && policy.IsExhausted(job.attempt) {
						t.Fatalf("round %d: %s has used %d attempts", round, job.path, policy.MaxAttempts)
					}
					suspect = suspect || policy.IsSuspect(job.path, job.attempt)
					crashes = crashes || harmful[job.path] && !policy.IsExhausted(job.attempt)
					started++
				}
			}
			if !crashes {
				queue = slices.Delete(queue, 0, started)
				continue
			}
			for i := range started {
				queue[i].attempt++
			}
		}
	}
}
