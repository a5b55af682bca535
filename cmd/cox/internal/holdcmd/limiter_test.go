package holdcmd

import (
	"math"
	"testing"
)

func FuzzParseRate(f *testing.F) {
	for _, text := range []string{"5/s", "0.5/m", "1/h", "5", "0/s", "-1/s", "NaN/s", "Inf/h", "5/d", "5/s/s"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if rate, ok := parseRate(text); ok && !(rate > 0 && rate <= math.MaxFloat64) {
			t.Errorf("%q is accepted as %v", text, rate)
		}
	})
}
