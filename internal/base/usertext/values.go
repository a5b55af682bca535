package usertext

import (
	"fmt"
	"math"
	"math/bits"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// givenMax is the maximum number of input characters that an error quotes.
const givenMax = 60

// unwanted returns the error for invalid input. want describes the expected format.
func unwanted(given, want string) error {
	if short := []rune(given); len(short) > givenMax {
		given = string(short[:givenMax]) + "…"
	}
	return fmt.Errorf("want %s, not %q", want, given)
}

// Invisible reports whether r is an invisible character that is often pasted from web pages and
// documents.
func Invisible(r rune) bool { return strings.ContainsRune("\u00ad\u200b\u200e\u200f\u2060\ufeff", r) }

// trim removes white space and invisible characters around a value, which are often copied with it.
func trim(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return unicode.IsSpace(r) || Invisible(r) })
}

// Bool parses true and false, yes and no, on and off, 1 and 0, in any letter case.
func Bool(s string) (bool, error) {
	switch strings.ToLower(trim(s)) {
	case "true", "t", "yes", "y", "on", "1":
		return true, nil
	case "false", "f", "no", "n", "off", "0":
		return false, nil
	}
	return false, unwanted(s, "true or false")
}

var (
	decimal   = regexp.MustCompile(`^[0-9]+(_[0-9]+)*$`)
	prefixed  = regexp.MustCompile(`^0[xXoObB]_?[0-9a-fA-F]+(_[0-9a-fA-F]+)*$`)
	separated = regexp.MustCompile(`^[0-9]{1,3}([.,' \x{a0}\x{2009}\x{202f}’][0-9]{3})+$`)
)

// Uint parses a non-negative integer. Leading zeros do not make it octal, but the prefixes 0x, 0o
// and 0b select a base, and 20_000 is 20000. Other thousands separators are errors, because 1.000
// and 1,000 mean 1 in some countries.
func Uint(s string) (uint64, error) {
	const want = "a whole number"
	text := strings.TrimPrefix(trim(s), "+")
	var n uint64
	var err error
	switch {
	case decimal.MatchString(text):
		n, err = strconv.ParseUint(strings.ReplaceAll(text, "_", ""), 10, 64)
	case prefixed.MatchString(text):
		n, err = strconv.ParseUint(text, 0, 64)
	case separated.MatchString(text):
		return 0, unwanted(s, want+" without separators")
	case strings.HasPrefix(text, "-") && decimal.MatchString(text[1:]):
		return 0, unwanted(s, want+" from 0")
	default:
		return 0, unwanted(s, want)
	}
	if err != nil {
		return 0, unwanted(s, fmt.Sprintf("%s up to %d", want, uint64(math.MaxUint64)))
	}
	return n, nil
}

// Int is like [Uint], but also accepts negative numbers.
func Int(s string) (int64, error) {
	text := trim(s)
	digits, negative := strings.CutPrefix(text, "-")
	if negative && strings.HasPrefix(digits, "+") {
		return 0, unwanted(s, "a whole number")
	}
	n, err := Uint(digits)
	switch {
	case err != nil && !negative:
		return 0, err
	case err != nil:
		return 0, unwanted(s, "a whole number")
	case negative && n <= 1<<63:
		return -int64(n), nil
	case n <= math.MaxInt64:
		return int64(n), nil
	}
	return 0, unwanted(s, fmt.Sprintf("a whole number from %d to %d", int64(math.MinInt64), int64(math.MaxInt64)))
}

var (
	size      = regexp.MustCompile(`^\+?([0-9][0-9_]*(?:\.[0-9]+)?(?:[eE]\+?[0-9]+)?)\s*([a-zA-Z]*)$`)
	sizeUnits = map[string]uint64{
		"": 1, "b": 1, "byte": 1, "bytes": 1,
		"k": 1 << 10, "m": 1 << 20, "g": 1 << 30, "t": 1 << 40, "p": 1 << 50,
		"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40, "pib": 1 << 50,
		"ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30, "ti": 1 << 40, "pi": 1 << 50,
		"kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12, "pb": 1e15,
	}
)

// Size parses a number of bytes, such as 536870912, 512MiB, 512 MB or 0.5G. Units are those of dd
// and df, in any letter case: MB is 1,000,000 bytes, and M and MiB are 1,048,576.
func Size(s string) (uint64, error) {
	const want = "a number of bytes or a size such as 512MB or 1.5GiB"
	if n, err := Uint(s); err == nil {
		return n, nil
	}
	part := size.FindStringSubmatch(trim(s))
	if part == nil {
		return 0, unwanted(s, want)
	}
	unit, known := sizeUnits[strings.ToLower(part[2])]
	switch {
	case !known:
		return 0, unwanted(s, want)
	case separated.MatchString(part[1]) && !strings.HasPrefix(part[1], "0."):
		return 0, unwanted(s, want+", without separators")
	}
	if n, err := Uint(part[1]); err == nil {
		if high, low := bits.Mul64(n, unit); high == 0 {
			return low, nil
		}
		return 0, unwanted(s, want+" below 16 EiB")
	}
	n, err := strconv.ParseFloat(part[1], 64)
	n *= float64(unit)
	switch {
	case err != nil || n >= 1<<64:
		return 0, unwanted(s, want+" below 16 EiB")
	case unit == 1 && n != math.Trunc(n):
		return 0, unwanted(s, want) // a fraction of a byte
	}
	return uint64(math.Round(n)), nil
}

var (
	timePart  = regexp.MustCompile(`\s*([0-9.]+)\s*([a-zµμ]+)\s*`)
	timeUnits = map[string]string{
		"msec": "ms", "msecs": "ms", "millisecond": "ms", "milliseconds": "ms",
		"sec": "s", "secs": "s", "second": "s", "seconds": "s",
		"min": "m", "mins": "m", "minute": "m", "minutes": "m",
		"hr": "h", "hrs": "h", "hour": "h", "hours": "h",
	}
)

// Duration parses a non-negative duration such as 500ms, 10s, 1h30m or 5 min. A unit is required
// except for 0.
func Duration(s string) (time.Duration, error) {
	const want = "a duration with a unit, such as 500ms, 10s or 1h30m"
	text := timePart.ReplaceAllStringFunc(strings.ToLower(trim(s)), func(part string) string {
		p := timePart.FindStringSubmatch(part)
		if unit, long := timeUnits[p[2]]; long {
			p[2] = unit
		}
		return p[1] + p[2]
	})
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return 0, unwanted(s, want)
	}
	return d, nil
}
