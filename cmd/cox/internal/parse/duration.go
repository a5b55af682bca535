package parse

import (
	"fmt"
	"math"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// Duration parses a duration. A bare number means milliseconds, as in zkCli, but is rejected if it
// is so small that the user probably meant seconds.
func Duration(text string) (time.Duration, error) {
	if ms, err := usertext.Uint(text); err == nil && ms > 0 {
		switch {
		case ms < bareMillisecondsMin:
			return 0, fmt.Errorf("%q has no unit: %ds, or %dms", text, ms, ms)
		case ms > math.MaxInt64/uint64(time.Millisecond):
			return 0, fmt.Errorf("%q is out of range", text)
		}
		return time.Duration(ms) * time.Millisecond, nil
	}
	return durationWithUnit(text)
}

// HasNoUnit reports whether [Duration] reads text as milliseconds.
func HasNoUnit(text string) bool {
	_, err := usertext.Uint(text)
	return err == nil
}

func durationWithUnit(text string) (time.Duration, error) {
	d, err := usertext.Duration(text)
	if err == nil && d < durationMin {
		err = fmt.Errorf("want at least %v, not %q", durationMin, text)
	}
	return d, err
}
