package calendar

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// untilSeven matches the weekday 7, or a range of weekdays that ends with it and may have a step.
var untilSeven = regexp.MustCompile(`^(?:([0-7])-)?7(?:/([1-9]))?$`)

// withSundayAsZero rewrites the weekday field. In crontab, both 0 and 7 are Sunday, but the parser
// accepts only 0.
func withSundayAsZero(fields []string) []string {
	if len(fields) == 0 {
		return fields
	}
	last := len(fields) - 1
	var days []string
	for part := range strings.SplitSeq(fields[last], ",") {
		match := untilSeven.FindStringSubmatch(part)
		if match == nil {
			days = append(days, part)
			continue
		}
		first, _ := strconv.Atoi(cmp.Or(match[1], "7"))
		step, _ := strconv.Atoi(cmp.Or(match[2], "1"))
		for day := first; day <= 7; day += step {
			days = append(days, strconv.Itoa(day%7))
		}
	}
	return append(slices.Clone(fields[:last]), strings.Join(days, ","))
}
