//go:build spin

package offers

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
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

// search returns Spin's report on the model without a rule, or with all if without is "0".
func search(t *testing.T, b bounds, without string) string {
	model, err := os.ReadFile("offers.pml")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "offers.pml"), model, 0o600); err != nil {
		t.Fatal(err)
	}
	defines := fmt.Sprintf("#define SERVERS %d\n#define VOTERS %d\n#define TERMS %d\n#define LOG %d\n#define CHANGES %d\n#define FALLBACKS %d\n"+
		"#define CANDIDATES %d\n#define MOVABLE %d\n#define WITHIN %s\n#define WITHOUT %s\n#include \"offers.pml\"\n",
		b.servers, b.voters, b.terms, b.log, b.changes, b.fallbacks, b.candidates, b.movable, cmp.Or(b.within, "true"), without)
	if err := os.WriteFile(filepath.Join(dir, "main.pml"), []byte(defines), 0o600); err != nil {
		t.Fatal(err)
	}
	var report []byte
	for _, command := range []string{"spin -a main.pml", "gcc -O2 -w -DSAFETY -DNOREDUCE -DMEMLIM=4000 -o pan pan.c", "./pan -E -n -w25"} {
		args := strings.Fields(command)
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Dir = dir
		if report, err = cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", command, err, report)
		}
	}
	return string(report)
}

func TestModelIsSafe(t *testing.T) {
	for name, b := range map[string]bounds{"three voters and an observer": withObserver, "shrinking": shrinking, "four terms": figure8, "fallback": fallback} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			report := search(t, b, "0")
			if !strings.Contains(report, "errors: 0") || strings.Contains(report, "not completed") || strings.Contains(report, "too small") {
				t.Fatal(report)
			}
			t.Log(regexp.MustCompile(`\d+ states, stored`).FindString(report))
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
			if report := search(t, b, rule); !strings.Contains(report, "assertion violated") {
				t.Fatal(report)
			}
		})
	}
}
