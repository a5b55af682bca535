package server

import (
	"bytes"
	"strings"
	"testing"
)

func TestRuntimeHistogramsHaveOneCount(t *testing.T) {
	var out bytes.Buffer
	writeProcessMetrics(&out)
	for _, name := range []string{"go_gc_pauses_seconds", "go_sched_latencies_seconds"} {
		if n := strings.Count(out.String(), "\n"+name+"_count "); n != 1 {
			t.Errorf("%s has %d counts", name, n)
		}
	}
}
