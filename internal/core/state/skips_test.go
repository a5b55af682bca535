package state

import (
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/znode"
)

func yearMS(year int) int64 { return time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli() }

func restart(s *State, nowMS int64) {
	var b Batch
	b.Restarted()
	s.Begin(b.Entry(nil, Header{TimeMS: nowMS}))
	s.Step()
}

func stateAt(level Level, zxid znode.Zxid) *State {
	s := New()
	s.level, s.zxid = level, zxid
	return s
}

func TestRestartSkipsByTheClock(t *testing.T) {
	now := yearMS(2027)
	long := znode.Zxid(now * zxidsPerMS)
	for name, c := range map[string]struct {
		from, want znode.Zxid
		clocks     []int64
	}{
		"correct clock":     {7, shortZxid(now), []int64{now}},
		"repeated entry":    {7, shortZxid(now), []int64{now, now}},
		"unset clock":       {7, 7, []int64{0}},
		"absurd clock":      {7, 7, []int64{yearMS(2200)}},
		"behind":            {shortZxid(now), shortZxid(now), []int64{yearMS(2021)}},
		"behind, corrected": {shortZxid(now), shortZxid(now + 5), []int64{yearMS(2021), now + 5}},
		"ahead, corrected":  {7, shortZxid(yearMS(2040)) + 500, []int64{yearMS(2040), now, now + 5}},
		"long":              {long - 9, long, []int64{now}},
		"long, behind":      {long, long, []int64{now - 5}},
		"later era":         {zxidEra + long - 9, zxidEra + long, []int64{now}},
	} {
		s := stateAt(feature.RestartSkips, c.from)
		for _, clock := range c.clocks {
			restart(s, clock)
		}
		if s.Zxid() != c.want {
			t.Errorf("%s: zxid is %d, want %d", name, s.Zxid(), c.want)
		}
		if skips := s.Skips(); skips.Contains(c.from) || skips.Contains(c.want) || skips.Contains(c.from+1) != (c.want > c.from) {
			t.Errorf("%s: skipped %v", name, skips)
		}
	}
	older := stateAt(feature.RestartSkips-1, 7)
	if restart(older, now); older.Zxid() != 7 {
		t.Errorf("at the previous level, the zxid is %d", older.Zxid())
	}
}

func TestSkipsAreBounded(t *testing.T) {
	s, now := stateAt(feature.RestartSkips, 7), yearMS(2027)
	const restarts = 3 * skipsMax
	for i := range int64(restarts) {
		restart(s, now+i)
	}
	if len(s.Skips()) != skipsMax {
		t.Fatalf("%d ranges are recorded", len(s.Skips()))
	}
	for i := range int64(restarts) {
		if z := shortZxid(now + i); !s.Skips().Contains(z-1) || s.Skips().Contains(z) != (i < restarts-skipsMax) {
			t.Fatalf("restart %d is misjudged", i)
		}
	}
}
