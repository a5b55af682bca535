package recipes

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

func named(prefix string, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("%s%d", prefix, i)
	}
	return names
}

func agreeing(members []string) map[string]agreement {
	all := map[string]agreement{}
	for _, m := range members {
		all[m] = agrees
	}
	return all
}

// owners is who owns each partition by what each member computes; it fails if two would own one, or nobody.
func owners(t *testing.T, partitions, members []string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, m := range members {
		for p := range assigned(partitions, agreeing(members), m) {
			if other, taken := all[p]; taken {
				t.Errorf("%s belongs to %s and to %s", p, other, m)
			}
			all[p] = m
		}
	}
	if len(all) != len(partitions) {
		t.Errorf("%d of %d partitions belong to somebody", len(all), len(partitions))
	}
	return all
}

func TestAssignmentMovesFewPartitions(t *testing.T) {
	partitions := named("orders-", 1000)
	for _, m := range []int{1, 2, 3, 10, 50} {
		members := named("member-", m)
		before := owners(t, partitions, members)
		after := owners(t, partitions, append(slices.Clone(members), "newcomer"))
		moved := 0
		for p, owner := range before {
			if after[p] != owner {
				moved++
			}
		}
		t.Logf("%d members and one more: %d have moved", m, moved)
		if fair := len(partitions) / (m + 1); moved < fair || moved > fair+len(partitions)/20 {
			t.Errorf("%d members and one more: %d of %d have moved, %d would be even", m, moved, len(partitions), fair)
		}
	}
}

func TestAssignmentIsBalanced(t *testing.T) {
	for _, n := range []int{0, 1, 7, 24, 100} {
		for m := 1; m <= 30; m++ {
			members, shares := named("member-", m), make([]int, m)
			for _, owner := range owners(t, named("orders-", n), members) {
				shares[slices.Index(members, owner)]++
			}
			if slices.Max(shares)-slices.Min(shares) > 1 {
				t.Errorf("shares of %d partitions: %v", n, shares)
			}
		}
	}
}

func TestAssignmentOfNonMemberIsEmpty(t *testing.T) {
	if own := assigned(named("orders-", 100), agreeing(named("member-", 7)), "nobody"); len(own) > 0 {
		t.Errorf("got %v", own)
	}
}

func TestAssignmentCoversBothSharesIfMemberIsUnreadable(t *testing.T) {
	partitions, members := named("orders-", 24), agreeing(named("member-", 8))
	for member := range members {
		want := map[string]bool{}
		for _, a := range []agreement{agrees, disagrees} {
			members["member-0"] = a
			maps.Copy(want, assigned(partitions, members, member))
		}
		members["member-0"] = mayAgree
		if got := assigned(partitions, members, member); !maps.Equal(got, want) {
			t.Errorf("%s contends for %v, want %v", member, got, want)
		}
	}
}

// Members and partitions may have the same names.
func TestAssignmentOfNamesakes(t *testing.T) {
	names := named("x", 20)
	own := 0
	for p, owner := range owners(t, names, names) {
		if p == owner {
			own++
		}
	}
	if own > 5 {
		t.Errorf("%d of 20 partitions belong to their namesakes", own)
	}
}
