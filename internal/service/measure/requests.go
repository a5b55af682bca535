package measure

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/histogram"
	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/wire"
)

var start = time.Now()

// Now returns the monotonic time since the process started. A call takes half as long as one of
// [time.Now].
func Now() time.Duration {
	if d := time.Since(start); d >= 0 {
		return d
	}
	// In a testing/synctest bubble the clock starts in 2000, which is before start. Count from
	// there instead, because rate limits need a positive time.
	return time.Since(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC))
}

// Requests holds the counts and latencies of a server's completed requests. The zero value is ready
// to use, and it is safe for concurrent use.
type Requests struct {
	// The stages of writes, as in the package comment's diagram. All writes in one log entry have
	// the same Commit and Apply times.
	Queue, Commit, Apply histogram.Histogram
	// Answer is the time taken to send all the responses that were ready on a connection.
	Answer histogram.Histogram

	kinds [wire.AddWatches + 1]struct { // index 0 counts unknown kinds
		took histogram.Histogram // time until the response was ready
		ok   atomic.Uint64
	}

	mu     sync.Mutex
	failed map[failure]uint64 // guarded by mu
}

// failure is the key under which failed requests are counted.
type failure struct {
	kind wire.Kind
	code wire.Code
}

// Add counts a completed request. took is the time from its arrival until its response was ready.
func (r *Requests) Add(kind wire.Kind, code wire.Code, took time.Duration) {
	if !kind.Known() || int(kind) >= len(r.kinds) {
		kind = 0
	}
	r.kinds[kind].took.Add(took)
	if code == wire.CodeOK {
		r.kinds[kind].ok.Add(1)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failed == nil {
		r.failed = map[failure]uint64{}
	}
	r.failed[failure{kind, code}]++
}

// Totals returns the number of completed requests and the sum of their latencies.
func (r *Requests) Totals() (requests int64, latency time.Duration) {
	for i := range r.kinds {
		requests += int64(r.kinds[i].took.Count())
		latency += r.kinds[i].took.Sum()
	}
	return requests, latency
}

// Write writes the metrics in the Prometheus text format. It omits the kinds that have had no
// requests.
func (r *Requests) Write(w io.Writer) {
	for _, s := range []struct {
		name  string
		stage *histogram.Histogram
	}{{"queue", &r.Queue}, {"commit", &r.Commit}, {"apply", &r.Apply}, {"answer", &r.Answer}} {
		s.stage.Write(w, string(metric.StageDurationSeconds), fmt.Sprintf("stage=%q", s.name))
	}
	for i := range r.kinds {
		k, name := &r.kinds[i], KindName(wire.Kind(i))
		if k.took.Count() > 0 {
			k.took.Write(w, string(metric.RequestDurationSeconds), fmt.Sprintf("kind=%q", name))
			metric.Requests.With("kind", name).With("code", wire.CodeOK.Name()).WriteUint(w, k.ok.Load())
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for f, n := range r.failed {
		metric.Requests.With("kind", KindName(f.kind)).With("code", f.code.Name()).WriteUint(w, n)
	}
}

// KindName returns the name of a request kind for labels and logs, in lower case with underscores.
func KindName(k wire.Kind) string {
	if !k.Known() {
		return "unknown"
	}
	return strings.NewReplacer(" ", "_", "-", "_").Replace(k.String())
}
