package calendar

import (
	"fmt"
	"math/rand/v2"
	"strings"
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
	c, _, err := New(expression, zone)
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
		{"0 0 * * SAT-SUN", "", "2027-01-02T00:00:00Z", "2027-01-03T00:00:00Z"},
		{"0 0 * * sat-sun", "", "2027-01-03T00:00:00Z", "2027-01-09T00:00:00Z"},
		{"0 0 * * tue,fri-7/2 ", "", "2027-01-01T00:00:00Z", "2027-01-03T00:00:00Z"},
		{"0 0 * * 7#2,7L", "", "2027-01-10T00:00:00Z", "2027-01-31T00:00:00Z"},
		{"0 0 * * SUN-SUN", "", "2027-01-03T00:00:00Z", "2027-01-10T00:00:00Z"},
		{"*/60 */24 */31 */12 *", "", "2027-01-01T00:00:00Z", "2028-01-01T00:00:00Z"},
		{"*/20 */1 * * *", "Europe/Berlin", "2027-10-31T02:40:00+02:00", "2027-10-31T02:00:00+01:00"},
		{"*/20 0-11,12-23 * * *", "Europe/Berlin", "2027-10-31T02:40:00+02:00", "2027-10-31T02:00:00+01:00"},
		{"*/20 1-23 * * *", "Europe/Berlin", "2027-10-31T02:40:00+02:00", "2027-10-31T03:00:00+01:00"},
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

func TestNewNamesWhatItRejects(t *testing.T) {
	for _, c := range []struct{ expression, zone, want string }{
		{"", "", "five fields"},
		{" ", "", "five fields"},
		{"@often", "", "descriptor"},
		{"@every 1s", "", "@every"},
		{"TZ=UTC * * * * *", "", `the second is "TZ=UTC"`},
		{"*/0 * * * *", "", `the minute is "*/0"`},
		{"61 * * * *", "", `the minute is "61"; use 0 to 59`},
		{"0 x * * *", "", `the hour is "x"`},
		{"0 0 0 * *", "", `the day of the month is "0"`},
		{"0 0 * JUNE *", "", `the month is "JUNE"`},
		{"0 0 * * FRI-MON", "", `the weekday is "FRI-MON"`},
		{"*/61 * * * * *", "", "the second has the step 61"},
		{"5,*/90 * * * *", "", "the minute has the step 90"},
		{"0 */25 * * *", "", "the hour has the step 25"},
		{"0 0 */32 * *", "", "the day of the month has the step 32"},
		{"0 0 * */13 *", "", "the month has the step 13"},
		{"0 0 * * 1-7/8", "", "the weekday has the step 8"},
		{"* * * * *", "Local", "unknown time zone"},
		{"* * * * *", "localtime", "unknown time zone"},
		{"* * * * *", "posix/CET", "unknown time zone"},
		{"* * * * *", "Mars/Base", "unknown time zone"},
		{"* * * * *", "../UTC", "unknown time zone"},
	} {
		if _, _, err := New(c.expression, c.zone); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q in %q: got %v, want %s", c.expression, c.zone, err, c.want)
		}
	}
}

// Hosts whose data differs by an offset, or by daylight saving time, take turns at random.
func TestFollowingRunsADailyTimeOncePerDay(t *testing.T) {
	chance := rand.New(rand.NewPCG(3, 4))
	berlin := mustParse(t, "@daily", "Europe/Berlin").zone
	hosts := []*time.Location{berlin, time.FixedZone("", 3600), time.FixedZone("", 7200), time.FixedZone("", 3605)}
	for _, expression := range []string{"30 2 * * *", "0 0 * * *", "45 23 * * *", "0 3 * * *"} {
		c := mustParse(t, expression, "Europe/Berlin")
		for range 5 {
			c.zone = berlin
			due := c.Next(time.Date(2026, 12, 31, 23, 59, 59, 0, berlin))
			for day := range 365 {
				if due.YearDay() != day+1 {
					t.Fatalf("%q: run %d is at %v", expression, day+1, due)
				}
				c.zone = hosts[chance.IntN(len(hosts))]
				_, offset := due.Zone()
				due = c.Following(due.In(time.FixedZone("", offset)))
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, expression := range []string{"30 2 * * *", "*/5 * * * * *", "@daily", "0 0 L * ?", "0 0 * * 1#2", "0 0 1W JAN-MAR *"} {
		f.Add(expression, uint8(1), uint32(1_800_000_000))
	}
	f.Fuzz(func(t *testing.T, expression string, zone uint8, seconds uint32) {
		c, _, err := New(expression, zones[int(zone)%len(zones)])
		if err != nil {
			return
		}
		after := time.Unix(int64(seconds), 0)
		if next := c.Next(after); !next.IsZero() && !next.After(after) {
			t.Errorf("%v follows %v", next, after)
		}
	})
}
