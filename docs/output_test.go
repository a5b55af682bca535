package docs_test

import (
	"bytes"
	"regexp"
	"strings"
)

var printsComment = regexp.MustCompile(`(?m)(?://|#) prints: (.*)$`)

// statedOutput returns a pattern for matches: the texts of code's "prints:" comments, in order.
func statedOutput(code string) string {
	pattern := "…"
	for _, m := range printsComment.FindAllStringSubmatch(code, -1) {
		pattern += m[1] + "…"
	}
	return pattern
}

// varying is what differs from run to run: ids and transactions, times, durations, and the width of columns.
var varying = regexp.MustCompile(`0x[0-9a-f]+|\d{4}-\d\d-\d\d \d\d:\d\d:\d\d|\b\d+(\.\d+)?m?s\b|\s+`)

// matches compares what varies by its kind only. An ellipsis in what a page shows stands for any text.
func matches(shown, printed string) bool {
	plain := func(text string) string {
		return varying.ReplaceAllStringFunc(strings.TrimSpace(text), func(v string) string {
			switch {
			case len(bytes.TrimSpace([]byte(v))) == 0:
				return " "
			case strings.HasPrefix(v, "0x"):
				return "<id>"
			case strings.Contains(v, "-"):
				return "<time>"
			}
			return "<duration>"
		})
	}
	pattern := strings.ReplaceAll(regexp.QuoteMeta(plain(shown)), "…", ".*")
	return regexp.MustCompile("^" + pattern + "$").MatchString(plain(printed))
}
