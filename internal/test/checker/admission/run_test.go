package admission

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
)

var scale = flag.Int("admission.scale", 1, "multiplies the number of seeds")

// run is the test of one seed.
type run struct {
	*testing.T
	*rand.Rand
	situations map[string]int // of all seeds
}

// overSeeds runs test for each seed, and checks that the situations in want have occurred.
func overSeeds(t *testing.T, seeds int, test func(run), want ...string) {
	situations := map[string]int{}
	for seed := range seeds * *scale {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) { test(run{t, random, situations}) }) {
			return
		}
	}
	t.Log(situations)
	for _, situation := range want {
		if situations[situation] == 0 {
			t.Errorf("the situation %q has not occurred", situation)
		}
	}
}

func (r run) countIf(occurred bool, situation string) {
	if occurred {
		r.situations[situation]++
	}
}

func (r run) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r run) oneOf[T any](choices ...T) T { return choices[r.IntN(len(choices))] }
