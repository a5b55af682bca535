package recipes_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

// However a long line is mixed and thinned out, a sample of it has the same first contender,
// predecessor and nearest writer as the whole line.
func TestSampleLineAgreesWithFullListing(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := dial(t)
		for seed := range uint64(12) {
			random, line := rand.New(rand.NewPCG(seed, 0)), tree(t)
			var ops []client.Op
			var names []string
			for n := int64(seed%4/3) * (1e10 - 500); len(names) < 250; n += random.Int64N(2) * random.Int64N(300) {
				prefix := []string{"lock-", "read-", "read-", "candidate-", "_c_%d-lock-", "coxswain__lock__"}[random.IntN(6)]
				for range 1 + random.IntN(70) {
					n += 1 + random.Int64N(2)
					name := fmt.Sprintf("%s%010d", prefix, n)
					if prefix[0] == '_' {
						name = fmt.Sprintf(prefix+"%010d", random.Uint32(), n)
					}
					ops = append(ops, client.CreateOp(line+"/"+name, nil, client.Parents()))
					if prefix != "coxswain__lock__" {
						names = append(names, name)
					}
				}
			}
			must(t, errorOf(c.Multi(within(t), ops...)))
			ends := func(names []string) []string {
				writers := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name[0] == 'r' })
				return slices.Concat(names[:min(1, len(names))], names[max(0, len(names)-1):], writers[max(0, len(writers)-1):])
			}
			for i := 0; i < len(names); i += 1 + random.IntN(30) {
				got, err := recipes.SampleLine(within(t), c, line, names[i])
				if err != nil || !slices.Equal(ends(got), ends(names[:i])) {
					t.Fatalf("seed %d, ahead of %s: got %v, want %v, error %v", seed, names[i], ends(got), ends(names[:i]), err)
				}
			}
		}
	})
}

func TestSampleLineFindsEndOfLongRunBeforeGap(t *testing.T) {
	c, line := dial(t), tree(t)
	writer := client.CreateOp(line+"/lock-", nil, client.Sequential(), client.Parents())
	must(t, errorOf(c.Multi(within(t), slices.Repeat([]client.Op{writer}, 200)...)))
	for position := 200; position < 400; position += 11 {
		got, err := recipes.SampleLine(within(t), c, line, fmt.Sprintf("read-%010d", position))
		if err != nil || !slices.Contains(got, "lock-0000000199") {
			t.Errorf("ahead of %d: got %v: %v", position, got, err)
		}
	}
}

func TestSampleLineReadsTwoEndsOfBusyLine(t *testing.T) {
	c, line := dial(t, suspendable), tree(t)
	writer := client.CreateOp(line+"/lock-", nil, client.Sequential(), client.Parents())
	must(t, errorOf(c.Multi(within(t), slices.Repeat([]client.Op{writer}, 200)...)))
	s := newSuspension(t, firstWrite)
	must(t, errorOf(recipes.SampleLine(s.ctx, c, line, "read-0000000220")))
	if n := s.requests.Load(); n != 3 {
		t.Errorf("%d requests, want one for each end and one for other prefixes", n)
	}
}
