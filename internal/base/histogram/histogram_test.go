package histogram

import (
	"strings"
	"testing"
	"time"
)

func TestEachDurationIsInItsBucket(t *testing.T) {
	for i, bound := range bounds {
		for d, want := range map[time.Duration]int{bound - 1: i, bound: i, bound + 1: i + 1} {
			var h Histogram
			h.Add(d)
			for got := range h.buckets {
				if n := h.buckets[got].Load(); (n == 1) != (got == want) {
					t.Errorf("%v: bucket %d has %d, and bucket %d should have it", d, got, n, want)
				}
			}
		}
	}
}

func TestPrometheusFormat(t *testing.T) {
	var h Histogram
	h.Add(-time.Second) // a clock that went back
	h.AddN(time.Millisecond, 3)
	h.Add(time.Hour)
	var text strings.Builder
	h.Write(&text, "work_seconds", `kind="set"`)
	for _, want := range []string{
		`work_seconds_bucket{kind="set",le="5e-05"} 1`, `work_seconds_bucket{kind="set",le="0.0005"} 1`, `work_seconds_bucket{kind="set",le="0.001"} 4`,
		`work_seconds_bucket{kind="set",le="10"} 4`, `work_seconds_bucket{kind="set",le="+Inf"} 5`,
		`work_seconds_sum{kind="set"} 3600.003`, `work_seconds_count{kind="set"} 5`,
	} {
		if !strings.Contains(text.String(), want+"\n") {
			t.Errorf("%s is missing in\n%s", want, &text)
		}
	}
	text.Reset()
	h.Write(&text, "work_seconds", "")
	if !strings.Contains(text.String(), "work_seconds_bucket{le=\"10\"} 4\n") || !strings.Contains(text.String(), "work_seconds_count 5\n") {
		t.Errorf("without labels:\n%s", &text)
	}
	if h.Count() != 5 {
		t.Errorf("%d durations", h.Count())
	}
}

func BenchmarkAdd(b *testing.B) {
	var h Histogram
	for i := range b.N {
		h.Add(time.Duration(i))
	}
}
