package calendar

import (
	"errors"
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // minimal images have no zone files

	"github.com/gdgvda/cron"
)

// A Calendar is a set of due times, all of which are whole seconds.
type Calendar struct {
	walls  *cron.DefaultSchedule
	zone   *time.Location
	hourly bool // it is due in every hour, and so follows elapsed time
}

// Parse parses a cron expression with five fields, six if seconds come first, or a descriptor such
// as @daily. zone is an IANA name, or empty for UTC.
func Parse(expression, zone string) (Calendar, error) {
	location, err := time.LoadLocation(zone)
	if err != nil || location == time.Local {
		return Calendar{}, fmt.Errorf("unknown time zone %q; use a name such as Europe/Berlin", zone)
	}
	fields := strings.Fields(expression)
	parser, err := cron.NewDefaultParser(cron.StandardOptions | cron.SecondOptional)
	var walls *cron.DefaultSchedule
	switch {
	case err != nil:
	case strings.Contains(expression, "@every"):
		err = errors.New("@every has no fixed due times; use a step such as */5")
	default:
		walls, err = parser.Parse("TZ=UTC " + strings.Join(withSundayAsZero(fields), " "))
	}
	if err != nil {
		return Calendar{}, fmt.Errorf("invalid cron expression %q: %w", expression, err)
	}
	const hourFromEnd = 4
	hourly := len(fields) > hourFromEnd && fields[len(fields)-hourFromEnd] == "*" || fields[0] == "@hourly"
	return Calendar{walls, location, hourly}, nil
}

// wall returns what a clock in t's location shows at t, as a time in UTC.
func wall(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

// Next returns the first due time after t, or zero if there is none in the next five years.
func (c Calendar) Next(t time.Time) time.Time {
	t = t.Truncate(time.Second).In(c.zone)
	passed := wall(t)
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
