package calendar

import (
	"fmt"
	"time"
	_ "time/tzdata" // minimal images have no zone files
	"unicode"

	"github.com/gdgvda/cron"
)

// A Calendar is a set of due times, all of which are whole seconds.
type Calendar struct {
	walls  *cron.DefaultSchedule
	zone   *time.Location
	hourly bool // it is due in every hour, and so follows elapsed time
}

// Zone returns the zone with the given IANA name, or UTC if the name is empty.
func Zone(name string) (*time.Location, error) {
	zone, err := time.LoadLocation(name)
	if err != nil || zone == time.Local {
		return nil, unknownZone(name)
	}
	return zone, nil
}

func unknownZone(name string) error {
	return fmt.Errorf("unknown time zone %q; use a name such as Europe/Berlin", name)
}

// New parses the rule of a new schedule. It also returns the expression to store, which every
// release can parse. Unlike [Parse], it rejects what would not run as written on every host.
func New(expression, zoneName string) (c Calendar, stored string, _ error) {
	zone, err := Zone(zoneName)
	if err != nil {
		return c, "", err
	}
	// Names such as localtime and posix/CET are files of this host only.
	if zoneName != "" && !unicode.IsUpper(rune(zoneName[0])) {
		return c, "", unknownZone(zoneName)
	}
	stored = withPortableSunday(expression)
	c, err = Parse(stored, zone)
	if err == nil {
		err = checkSteps(stored)
	}
	if err != nil {
		return c, "", fmt.Errorf("invalid cron expression %q: %w", expression, err)
	}
	return c, stored, nil
}

// Parse parses a cron expression with five fields, six if seconds come first, or a descriptor such
// as @daily.
func Parse(expression string, zone *time.Location) (Calendar, error) {
	walls, err := parse(expression)
	if err != nil {
		return Calendar{}, explain(expression)
	}
	return Calendar{walls, zone, isHourly(expression)}, nil
}

// wall returns what a clock in t's location shows at t, as a time in UTC.
func wall(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

// Next returns the first due time after t, or zero if there is none in the next five years.
func (c Calendar) Next(t time.Time) time.Time {
	t = t.Truncate(time.Second).In(c.zone)
	return c.next(t, wall(t))
}

// Following returns the due time after due, which a host with other zone data may have computed.
// Unless due is in UTC, its offset is that host's. A difference is treated like a change of the
// clocks, so each wall time runs once.
func (c Calendar) Following(due time.Time) time.Time {
	here := due.In(c.zone)
	if c.hourly || due.Location() == time.UTC || wall(due).Equal(wall(here)) {
		return c.Next(due)
	}
	return c.next(here.Add(time.Second), wall(due))
}

// next returns the first due time that is not before t, and whose wall time is after passed.
func (c Calendar) next(t, passed time.Time) time.Time {
	if start, _ := t.ZoneBounds(); !c.hourly && !start.IsZero() {
		if beforeChange := wall(start.Add(-time.Second)); beforeChange.After(passed) {
			passed = beforeChange
		}
	}
	for { // once per period with a constant offset
		next := c.walls.Next(passed)
		if next.IsZero() {
			return next
		}
		due := t.Add(max(next.Sub(wall(t)), 0))
		_, end := t.ZoneBounds()
		if !end.IsZero() && !end.After(t) { // package time ends a leap year one day early
			end = end.Add(24 * time.Hour)
		}
		if end.IsZero() || due.Before(end) {
			return due
		}
		t = end
		if c.hourly {
			passed = wall(t).Add(-time.Second)
		}
	}
}

// Latest returns the last due time that is after first and not after now, or first if there is
// none. It bisects the interval, which may contain millions of due times.
func (c Calendar) Latest(first, now time.Time) time.Time {
	for limit := now; first.Before(limit); {
		middle := first.Add(limit.Sub(first) / 2).Truncate(time.Second)
		if due := c.Next(middle); !due.IsZero() && !due.After(now) {
			first = due
		} else {
			limit = middle
		}
	}
	return first
}
