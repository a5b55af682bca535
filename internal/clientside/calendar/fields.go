package calendar

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gdgvda/cron"
)

// fields describes the fields of an expression that starts with seconds.
var fields = []struct {
	name, takes string
	values      int
}{
	{"second", "0 to 59", 60},
	{"minute", "0 to 59", 60},
	{"hour", "0 to 23", 24},
	{"day of the month", "1 to 31, L or 15W", 31},
	{"month", "1 to 12, or JAN to DEC", 12},
	{"weekday", "0 to 7, SUN to SAT, 5L or 5#3", 7},
}

const hourField = 2

// split returns the six fields of an expression, or nil if it has neither five nor six.
func split(expression string) []string {
	switch words := strings.Fields(expression); len(words) {
	case len(fields):
		return words
	case len(fields) - 1:
		return slices.Insert(words, 0, "0")
	}
	return nil
}

func parse(expression string) (*cron.DefaultSchedule, error) {
	parser, err := cron.NewDefaultParser(cron.StandardOptions | cron.SecondOptional)
	if err != nil || strings.Contains(expression, "@every") {
		return nil, errors.Join(err, errors.ErrUnsupported)
	}
	return parser.Parse("TZ=UTC " + strings.Join(withSundayAsZero(strings.Fields(expression)), " "))
}

// explain returns why parse rejects an expression. The library's errors name no field.
func explain(expression string) error {
	if strings.Contains(expression, "@every") {
		return errors.New("@every has no fixed due times; use a step such as */5")
	}
	for i, word := range split(expression) {
		alone := slices.Repeat([]string{"*"}, len(fields))
		alone[i] = word
		if _, err := parse(strings.Join(alone, " ")); err != nil {
			return fmt.Errorf("the %s is %q; use %s, in ascending ranges with positive steps", fields[i].name, word, fields[i].takes)
		}
	}
	return errors.New("use five fields, six if seconds come first, or a descriptor such as @daily")
}

// checkSteps rejects a step such as */90 minutes, which would run every 60.
func checkSteps(expression string) error {
	for i, word := range split(expression) {
		for part := range strings.SplitSeq(word, ",") {
			_, digits, _ := strings.Cut(part, "/")
			if step, _ := strconv.Atoi(digits); step > fields[i].values {
				return fmt.Errorf("the %s has the step %d; use at most %d, because a step restarts with its field", fields[i].name, step, fields[i].values)
			}
		}
	}
	return nil
}

// isHourly reports whether the hour field of a valid expression matches all 24 hours.
func isHourly(expression string) bool {
	words := split(expression)
	if words == nil {
		return strings.TrimSpace(expression) == "@hourly"
	}
	hours, err := parse("0 " + words[hourField] + " * * *")
	for hour := range int64(24) {
		if at := time.Unix(hour*3600, 0).UTC(); err != nil || !hours.Next(at.Add(-time.Second)).Equal(at) {
			return false
		}
	}
	return true
}
