package gateway

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
)

// Serve lets the external tests use an in-memory network.
var Serve = serve

// LimitUnread lowers the limit on the buffers of waiting HTTP/2 uploads.
func (l *Listener) LimitUnread(bytes int) {
	l.unread.mu.Lock()
	defer l.unread.mu.Unlock()
	l.unread.max = bytes
}

// LimitMultiplexed lowers the HTTP/2 request limit.
func (l *Listener) LimitMultiplexed(requests int) {
	l.multiplexed.mu.Lock()
	defer l.multiplexed.mu.Unlock()
	l.multiplexed.max = requests
}

func TestSlotsAreFreed(t *testing.T) {
	s := slots{active: map[sessionPath]*slot{}}
	a, doneA := s.get(sessionPath{1, "/a"})
	b, doneB := s.get(sessionPath{1, "/a"})
	doneA()
	if a != b || len(s.active) != 1 {
		t.Error("concurrent requests do not share a slot")
	}
	if doneB(); len(s.active) != 0 {
		t.Errorf("%d slots remain", len(s.active))
	}
}

func TestEncodingEndsWithItsLastFollower(t *testing.T) {
	var pool budget.Pool
	s := &snapshots{holder: pool.NewHolder("", nil), followers: map[instanceFilter]int{}, load: func() snapshot {
		return snapshot{value: func(instanceFilter) any { return make([]byte, 4*budget.Quantum) }}
	}}
	follow := func(tag string) (done func()) {
		filter := instanceFilter{tagged: true, tag: tag}
		done = s.use(filter)
		if _, _, _, err := s.latest(filter); err != nil {
			t.Fatal(err)
		}
		return done
	}
	follow("0")
	before := pool.Held(budget.Resident)
	for i := range 10 {
		follow(fmt.Sprint(i))()
	}
	if held := pool.Held(budget.Resident); len(s.encoded) != 1 || len(s.followers) != 1 || held != before {
		t.Errorf("one follower is left, with %d encodings and %d bytes instead of %d", len(s.encoded), held, before)
	}
}

// A guard header that parses must restrict the write.
func FuzzGuardHeaders(f *testing.F) {
	for _, seed := range []string{"/a%20b/lock-1@0x1f", "@1", `"0x1", "2"`, "*", ",", `W/"1"`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if h, err := parseHold(text); err == nil && text != "" {
			if again, err := parseHold(h.String()); err != nil || again != h || len(h.checks()) != 1 {
				t.Errorf("%q parses as %v, then as %v, %v", text, h, again, err)
			}
		}
		if m, err := parseIfMatch(text); err == nil && text != "" && text != "*" && len(m.tags) == 0 {
			t.Errorf("%q matches everything", text)
		}
	})
}

func FuzzBundle(f *testing.F) {
	f.Add([]byte("GET /v1/nodes/a HTTP/1.1\r\nAuthorization: x\r\n\r\nPUT /v1/nodes/a HTTP/1.1\r\nContent-Length: 1\r\n\r\na"))
	f.Add([]byte("PUT http://host/v1/nodes/a HTTP/2.0\nTransfer-Encoding: chunked\n\n1\r\na\r\n0\r\n\r\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		calls, _ := (&request{Request: new(http.Request), body: &body{data: data}}).readBundle()
		bytes := 0
		for _, call := range calls {
			bytes += len(call.request.RequestURI) + len(call.input.data)
		}
		if len(calls) > bundledMax || bytes > min(len(data), smallBodyBytes) {
			t.Errorf("%q has %d requests with %d bytes", data, len(calls), bytes)
		}
	})
}

func TestNamespaceLeavesStreamsForOthers(t *testing.T) {
	l, n := &newLimits(nil, 80).dedicated, 0
	for _, ok := l.add("greedy", 1); ok; _, ok = l.add("greedy", 1) {
		n++
	}
	if _, ok := l.add("other", 1); n != 70 || !ok {
		t.Errorf("one namespace got %d streams; another got one: %t", n, ok)
	}
}

type millionNodePeer struct{ inprocess.Peer }

func (millionNodePeer) SubtreeBytes(string) (nodes, bytes int) { return 1_000_000, 100_000_000 }

func TestExplanationEstimateCoversLargestResponse(t *testing.T) {
	if got, want := explanationBytes(millionNodePeer{}, "/"), explainedMax*(entryBytes+100); got != want {
		t.Errorf("got %d bytes, want %d", got, want)
	}
}
