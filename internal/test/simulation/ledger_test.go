package simulation

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/consensus"
)

func TestLedgerComparesReplicas(t *testing.T) {
	entry := func(index uint64, cmd string) consensus.Entry { return consensus.Entry{Index: index, Cmd: []byte(cmd)} }
	first := []consensus.Entry{entry(2, "a"), entry(5, "b"), entry(5, "packed with b")}
	for _, c := range []struct {
		name     string
		position int
		entries  []consensus.Entry
		want     string
	}{
		{"the same and more", 0, append(first[:3:3], entry(6, "c")), ""},
		{"after a snapshot", -1, first[1:], ""},
		{"another command", 0, []consensus.Entry{entry(2, "x")}, `where another applied "a"`},
		{"a skipped command", 0, first[1:], `where another applied "a"`},
		{"an extra entry after a snapshot", -1, []consensus.Entry{entry(3, "x")}, "where others have none"},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := ledger{positions: map[uint64]int{}}
			for i, e := range first {
				l.record(i, e)
			}
			got, position := "", c.position
			for _, e := range c.entries {
				at, _, err := l.record(position, e)
				if position = at + 1; err != nil && got == "" {
					got = err.Error()
				}
			}
			if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
