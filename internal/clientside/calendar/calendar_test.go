package calendar

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

var zones = []string{
	"UTC", "Europe/Berlin", "Europe/London", "America/New_York", "America/Santiago", "America/Havana",
	"Australia/Lord_Howe", "Africa/Cairo", "Asia/Kathmandu", "Pacific/Chatham", "Antarctica/Troll",
}

func someZones() []string {
	if testing.Short() {
		return []string{"Europe/Berlin", "America/Santiago"}
	}
	return zones
}

func mustParse(t *testing.T, expression, zone string) Calendar {
	t.Helper()
	c, err := Parse(expression, zone)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestNextAcrossClockChanges(t *testing.T) {
	for _, c := range []struct{ expression, zone, after, want string }{
		{"30 2 * * *", "Europe/Berlin", "2027-03-28T01:00:00+01:00", "2027-03-28T03:00:00+02:00"},
		{"30 2 * * *", "Europe/Berlin", "2027-03-28T03:00:00+02:00", "2027-03-29T02:30:00+02:00"},
		{"30 2 * * *", "Europe/Berlin", "2027-10-31T02:00:00+02:00", "2027-10-31T02:30:00+02:00"},
		{"30 2 * * *", "Europe/Berlin", "2027-10-31T02:30:00+02:00", "2027-11-01T02:30:00+01:00"},
		{"30 2 * * *", "Europe/Berlin", "2027-10-31T02:10:00+01:00", "2027-11-01T02:30:00+01:00"},
		{"30 * * * *", "Europe/Berlin", "2027-10-31T02:30:00+02:00", "2027-10-31T02:30:00+01:00"},
		{"30 * * * *", "Europe/Berlin", "2027-03-28T01:30:00+01:00", "2027-03-28T03:30:00+02:00"},
		{"0 * * * 1", "Europe/Berlin", "2027-03-28T01:00:00+01:00", "2027-03-29T00:00:00+02:00"},
		{"@daily", "America/Santiago", "2027-09-04T12:00:00-04:00", "2027-09-05T01:00:00-03:00"},
		{"@daily", "Europe/Berlin", "2040-12-31T12:00:00+01:00", "2041-01-01T00:00:00+01:00"},
		{"*/5 * * * * *", "", "2027-01-01T00:00:04.9Z", "2027-01-01T00:00:05Z"},
		{"0 0 * * 7", "", "2027-01-01T00:00:00Z", "2027-01-03T00:00:00Z"},
		{"0 0 * * 1,5-7", "", "2027-01-02T00:00:00Z", "2027-01-03T00:00:00Z"},
		{"0 0 * * 1-7/2", "", "2027-01-01T00:00:00Z", "2027-01-03T00:00:00Z"},
		{"0 0 * * 2-7/2", "", "2027-01-02T00:00:00Z", "2027-01-05T00:00:00Z"},
		{"0 0 30 2 *", "", "2027-01-01T00:00:00Z", "0001-01-01T00:00:00Z"},
	} {
		after, err := time.Parse(time.RFC3339, c.after)
		if got := mustParse(t, c.expression, c.zone).Next(after).Format(time.RFC3339); got != c.want || err != nil {
			t.Errorf("%q in %s after %s: got %s, want %s (%v)", c.expression, c.zone, c.after, got, c.want, err)
		}
	}
}

func TestNextRunsADailyTimeOncePerDay(t *testing.T) {
	for _, zone := range someZones() {
		for half := range 9 { // clocks change at night
			hour, minute := (half/2+23)%24, half%2*30
			c := mustParse(t, fmt.Sprintf("%d %d * * *", minute, hour), zone)
			at, shifted := time.Date(2026, 12, 31, 23, 59, 59, 0, c.zone), 0
			for day := range 731 {
				at = c.Next(at)
				late := wall(at).Sub(time.Date(2027, 1, 1+day, hour, minute, 0, 0, time.UTC))
				if late > 0 {
					shifted++
				}
				if late < 0 || late > 2*time.Hour || shifted > 2 {
					t.Fatalf("%02d:%02d in %s: run %d is at %v", hour, minute, zone, day, at)
				}
			}
		}
	}
}

func TestNextFollowsElapsedTimeIfDueEveryHour(t *testing.T) {
	for _, zone := range someZones() {
		c, at := mustParse(t, "*/15 * * * *", zone), time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
		for range 365 * 96 {
			next := c.Next(at)
			if next.Sub(at) != 15*time.Minute {
				t.Fatalf("%s: %v follows %v", zone, next, at)
			}
			at = next
		}
	}
}

func TestLatestAgreesWithNext(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 2))
	expressions := []string{"30 2 * * *", "*/20 * * * *", "15,45 1-3 * * *", "0 * * * 0", "@weekly", "*/20 0 2 * * *"}
	for range 1000 {
		c := mustParse(t, expressions[chance.IntN(len(expressions))], zones[chance.IntN(len(zones))])
		_, change := time.Date(2027, time.Month(1+6*chance.IntN(2)), 1, 0, 0, 0, 0, c.zone).ZoneBounds()
		if change.IsZero() {
			change = time.Unix(1_800_000_000, 0)
		}
		first := c.Next(change.Add(-time.Duration(chance.Int64N(int64(72 * time.Hour)))))
		now, want := change.Add(time.Duration(chance.Int64N(int64(4*time.Hour)))), first
		for !c.Next(want).After(now) {
			want = c.Next(want)
		}
		if got := c.Latest(first, now); !got.Equal(want) {
			t.Fatalf("from %v to %v: got %v, want %v", first, now, got, want)
		}
	}
}

func TestParseRejectsBadInput(t *testing.T) {
	for _, c := range [][2]string{
		{"", ""}, {" ", ""}, {"@every 1s", ""}, {"TZ=UTC * * * * *", ""}, {"*/0 * * * *", ""}, {"61 * * * *", ""},
		{"* * * * *", "Local"}, {"* * * * *", "Mars/Base"}, {"* * * * *", "../UTC"},
	} {
		if _, err := Parse(c[0], c[1]); err == nil {
			t.Errorf("%q was accepted", c)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, expression := range []string{"30 2 * * *", "*/5 * * * * *", "@daily", "0 0 L * ?", "0 0 * * 1#2", "0 0 1W JAN-MAR *"} {
		f.Add(expression, uint8(1), uint32(1_800_000_000))
	}
	f.Fuzz(func(t *testing.T, expression string, zone uint8, seconds uint32) {
		c, err := Parse(expression, zones[int(zone)%len(zones)])
		if err != nil {
			return
		}
		after := time.Unix(int64(seconds), 0)
		if next := c.Next(after); !next.IsZero() && !next.After(after) {
			t.Errorf("%v follows %v", next, after)
		}
	})
}
