package tenant

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// Traffic is sampled every SampleEvery, and samplesKept samples make five minutes of history.
	SampleEvery = 5 * time.Second
	samplesKept = 60
)

// Accounts holds an [Account] for each namespace. The zero value is ready to use, and it is safe
// for concurrent use.
type Accounts struct {
	mu      sync.Mutex
	byName  map[string]*Account
	labeled int    // number of accounts that have their own metric label
	other   series // metrics shared by the accounts without their own label
	server  traffic
	sampled time.Duration
}

// Account is one namespace's usage of this server.
type Account struct {
	Watches watch.Group // guarded by the watch table's lock

	name              string
	series            *series
	requests, latency atomic.Int64 // totals; latency is in nanoseconds
	traffic           traffic      // guarded by Accounts.mu

	mu                        sync.Mutex
	writes, probes, continued bucket
}

// Of returns the account of a namespace, creating it if necessary.
func (as *Accounts) Of(namespace string) *Account {
	as.mu.Lock()
	defer as.mu.Unlock()
	if a := as.byName[namespace]; a != nil {
		return a
	}
	if as.byName == nil {
		as.byName = map[string]*Account{}
	}
	a := &Account{name: namespace, Watches: watch.Group{Namespace: namespace}, series: &as.other}
	if as.labeled < LabelsMax {
		a.series = &series{label: namespace}
		as.labeled++
	}
	as.byName[namespace] = a
	return a
}

// Prune drops the accounts of deleted namespaces, which frees their metric labels.
func (as *Accounts) Prune(exists func(namespace string) bool) {
	as.mu.Lock()
	defer as.mu.Unlock()
	for name, a := range as.byName {
		if exists(name) {
			continue
		}
		delete(as.byName, name)
		if a.series != &as.other {
			as.labeled--
		}
	}
}

// Sample adds a sample to the traffic history of the server and of each namespace. requests and
// latency are the server's running totals.
func (as *Accounts) Sample(now time.Duration, requests int64, latency time.Duration) {
	as.mu.Lock()
	defer as.mu.Unlock()
	interval := SampleEvery
	if as.sampled > 0 {
		interval = max(now-as.sampled, time.Millisecond)
	}
	as.sampled = now
	as.server.sample(interval, requests, latency)
	for _, a := range as.byName {
		a.traffic.sample(interval, a.requests.Load(), time.Duration(a.latency.Load()))
	}
}

// Traffic returns the history of a namespace, or for "" of the whole server.
func (as *Accounts) Traffic(namespace string) []wire.TrafficSample {
	t := &as.server
	if namespace != "" {
		t = &as.Of(namespace).traffic
	}
	as.mu.Lock()
	defer as.mu.Unlock()
	return slices.Clone(t.samples)
}

type traffic struct {
	samples  []wire.TrafficSample
	requests int64 // totals at the latest sample
	latency  time.Duration
}

func (t *traffic) sample(interval time.Duration, requests int64, latency time.Duration) {
	s := wire.TrafficSample{IntervalMS: interval.Milliseconds(), Requests: requests - t.requests}
	if s.Requests > 0 {
		s.LatencyUS = (latency - t.latency).Microseconds() / s.Requests
	}
	if len(t.samples) == samplesKept {
		t.samples = slices.Delete(t.samples, 0, 1)
	}
	t.samples, t.requests, t.latency = append(t.samples, s), requests, latency
}

// Served records a completed request. a may be nil.
func (a *Account) Served(took time.Duration) {
	if a != nil {
		a.requests.Add(1)
		a.latency.Add(int64(took))
		a.series.duration.Add(took)
	}
}

// Refused counts a request that was rejected because of limit l. a may be nil.
func (a *Account) Refused(l Limit) {
	if a != nil {
		a.series.refused[l].Add(1)
	}
}

// Throttle charges operations to the namespace's write rate, which must be positive. It returns why
// the write is rejected, or "".
func (a *Account) Throttle(now time.Duration, rate int64, operations int) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.writes.take(now, rate, operations) {
		return ""
	}
	return fmt.Sprintf("namespace %s exceeded its write-rate limit (%d per second and server)", a.name, rate)
}

// Probe charges a write to a separate rate limit, which covers writes that change nothing (see
// [Probes]) and large exempt writes. It reports whether the write was within that limit. If not,
// the caller treats it as an ordinary write.
func (a *Account) Probe(now time.Duration, rate int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.probes.take(now, rate, 1)
}

// Continue charges a write that [Continues] earlier work to the separate rate limit for such
// writes, and reports whether it was within the limit. Such a write consists of a few operations.
// Every four are charged as one, so that these writes can keep up with the writes that start the
// work.
func (a *Account) Continue(now time.Duration, rate int64, operations int) bool {
	const stepOperations = 4
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.continued.take(now, rate, operations/stepOperations)
}
