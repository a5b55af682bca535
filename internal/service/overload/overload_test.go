package overload

import (
	"strings"
	"testing"
)

func TestStagesOfWork(t *testing.T) {
	const requests, bytes = "has %d requests in flight, and its limit is 8 (--max-requests-in-flight)", "bytes of requests in flight, and its limit is 800 (--max-bytes-in-flight)"
	for _, c := range []struct {
		requests, bytes         int
		oneByOne, crowded, full bool
		why                     string
	}{
		{3, 399, false, false, false, ""},
		{4, 0, true, false, false, ""}, {0, 400, true, false, false, ""},
		{6, 0, true, true, false, "6 requests"}, {0, 600, true, true, false, "600 bytes"},
		{8, 0, true, true, true, strings.ReplaceAll(requests, "%d", "8")}, {1, 801, true, true, true, "801 " + bytes},
	} {
		w := NewWork(8, 800)
		w.Add(c.requests+5, c.bytes+50)
		w.Add(-5, -50)
		if w.OneByOne() != c.oneByOne || (w.ConnectionRefusal() != "") != c.crowded || (w.Full() != "") != c.full || !strings.Contains(w.ConnectionRefusal(), c.why) {
			t.Errorf("%d requests, %d bytes: %v, %q, %q", c.requests, c.bytes, w.OneByOne(), w.ConnectionRefusal(), w.Full())
		}
	}
	if w := (*Work)(nil); w.OneByOne() || w.Full() != "" {
		t.Error("no Work has a limit")
	}
}

func TestTally(t *testing.T) {
	var tally Tally[string]
	for i := range 2 {
		if n, ok := tally.Add("a", 2); n != i+1 || !ok {
			t.Errorf("number %d: %d, %v", i+1, n, ok)
		}
	}
	if n, ok := tally.Add("a", 2); n != 2 || ok {
		t.Errorf("one too many: %d, %v", n, ok)
	}
	if _, ok := tally.Add("", 1); !ok || tally.Most() != 2 {
		t.Error("nobody was counted")
	}
	tally.Remove("a")
	if _, ok := tally.Add("a", 2); !ok {
		t.Error("there is room again")
	}
	tally.Remove("a")
	tally.Remove("a")
	tally.Remove("")
	if tally.Most() != 0 || len(tally.by) != 0 {
		t.Errorf("left: %v", tally.by)
	}
}
