//go:build spin

package offers

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/spin"
)

// bounds are the parameters of offers.pml.
type bounds struct {
	servers, voters, terms, log, changes, fallbacks int
	candidates, movable                             int    // bit sets
	within                                          string // narrows the search for a counterexample
}

var (
	withObserver = bounds{servers: 4, voters: 3, terms: 2, log: 3, changes: 1, candidates: 0b1111, movable: 0b1111}
	figure8      = bounds{servers: 3, voters: 3, terms: 4, log: 3, candidates: 0b111}
	fallback     = bounds{servers: 3, voters: 3, terms: 2, log: 3, fallbacks: 1, candidates: 0b111}
	fiveVoters   = bounds{servers: 5, voters: 5, terms: 2, log: 3, candidates: 0b11111}

	// Servers 0 and 1 have an entry that the others lack. Server 2 then leads without server 1, and
	// removes two voters.
	shrinking = bounds{
		servers: 5, voters: 5, terms: 2, log: 4, changes: 2, candidates: 0b101, movable: 0b11000,
		within: "(newestTerm==1&&changes==0&&last[0]<=2&&last[2]+last[3]+last[4]==0||newestTerm==2&&term[1]==1&&acked[1]==2&&offering!=Idle&&leads[2])",
	}
)

// defines configures the model without a rule, or with all if without is "0".
func (b bounds) defines(without string) string {
	return fmt.Sprintf("#define SERVERS %d\n#define VOTERS %d\n#define TERMS %d\n#define LOG %d\n#define CHANGES %d\n#define FALLBACKS %d\n"+
		"#define CANDIDATES %d\n#define MOVABLE %d\n#define WITHIN %s\n#define WITHOUT %s",
		b.servers, b.voters, b.terms, b.log, b.changes, b.fallbacks, b.candidates, b.movable, cmp.Or(b.within, "true"), without)
}

func TestModelIsSafe(t *testing.T) {
	for name, b := range map[string]bounds{"three voters and an observer": withObserver, "shrinking": shrinking, "four terms": figure8, "fallback": fallback} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			spin.WantSafe(t, "offers.pml", b.defines("0"))
		})
	}
}

func TestModelNeedsEachRule(t *testing.T) {
	for rule, b := range map[string]bounds{
		"SYNCED": fallback, "CHANGE": withObserver, "FEW_VOTERS": fiveVoters, "ONLY_VOTERS": withObserver,
		"SAME_TERM": shrinking, "RECORD_FIRST": fallback, "ACKNOWLEDGED": figure8, "OWN_TERM": figure8,
		"RAISE_QUERY": fallback, "RAISE_READ_INDEX": fallback, "LOCAL_WAIT": fallback, "COVERED_TERM": fallback,
	} {
		t.Run(rule, func(t *testing.T) {
			t.Parallel()
			spin.WantViolation(t, "offers.pml", b.defines(rule))
		})
	}
}
