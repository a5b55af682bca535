package etcdimport

import (
	"errors"
	"testing"
	"time"
)

func TestCheckLeases(t *testing.T) {
	start := time.Now()
	at := func(second, remaining int64) map[int64]Lease {
		return map[int64]Lease{1: {TTL: 60, Remaining: remaining, Asked: start.Add(seconds(second)), Answered: start.Add(seconds(second))}}
	}
	for name, test := range map[string]struct {
		before, after map[int64]Lease
		second        int64
		changed       bool
	}{
		"aged":    {at(0, 30), at(5, 25), 5, false},
		"rounded": {at(0, 30), at(5, 26), 5, false},
		"expired": {at(0, 4), nil, 5, false},
		"overdue": {at(0, 3), at(5, 0), 5, false},
		"renewed": {at(0, 30), at(5, 27), 5, true},
		"revoked": {at(0, 6), nil, 5, true},
		"granted": {nil, at(5, 59), 5, true},
	} {
		if err := checkLeases(test.before, test.after, start.Add(seconds(test.second))); errors.Is(err, ErrChanged) != test.changed {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
