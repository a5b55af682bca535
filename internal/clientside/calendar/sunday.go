package calendar

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// untilSeven matches the weekday 7, or a range of weekdays that ends with it and may have a step.
var untilSeven = regexp.MustCompile(`^(?:([0-7])-)?7(?:/([1-9]))?$`)

// untilSunday matches a range of weekdays that ends with Sunday, and starts with another day.
var untilSunday = regexp.MustCompile(`(?i)^(mon|tue|wed|thu|fri|sat|[1-6])-(?:sun|7)(/[1-9])?$`)

// withPortableSunday rewrites SAT-SUN in the weekday field as 6-7, and 7L or 7#1 with 0.
func withPortableSunday(expression string) string {
	start := strings.LastIndexFunc(strings.TrimRightFunc(expression, unicode.IsSpace), unicode.IsSpace) + 1
	parts := strings.Split(expression[start:], ",")
	for i, part := range parts {
		if strings.HasPrefix(part, "7L") || strings.HasPrefix(part, "7#") {
			parts[i] = "0" + part[1:]
		} else if match := untilSunday.FindStringSubmatch(strings.TrimSpace(part)); match != nil {
			if day := slices.Index([]string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}, strings.ToLower(match[1])); day > 0 {
				match[1] = strconv.Itoa(day)
			}
			parts[i] = match[1] + "-7" + match[2]
		}
	}
	return expression[:start] + strings.Join(parts, ",")
}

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
