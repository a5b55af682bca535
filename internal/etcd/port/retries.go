package port

import (
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/etcd/backend"
)

// A server without a quorum fails calls early, so that their clients try another. etcd's Go client
// makes only 100 attempts, however, and would use them up if it has no other server. Its attempts
// are not numbered, so the port tells them from new calls by three signs:
//
//   - They have the same request and the same deadline.
//   - Each follows a failure, at once or after the client's backoff, and a quarter do back off.
//   - They stop arriving while the port withholds the failures.
//
// The deadline alone proves nothing, because a loop's reads often share one context. A revocation
// needs only the first sign, because a program does not repeat one that succeeded elsewhere.
const (
	// The Go client backs off for 25 ms ± 10% whenever it has tried a majority of its endpoints, so
	// at least every fourth attempt with up to seven. backoffMax allows for two, or a slow network.
	backoffMin, backoffMax = 20 * time.Millisecond, 60 * time.Millisecond
	backoffEvery           = 4

	// holdAfter is the score per call from which attempts are held. It takes three
	// backoffs, by which the deadlines of new calls would have moved by more than backoffMax.
	holdAfter = 3*backoffEvery + 1

	// latePenalty is what a late attempt takes from a single call's score. It may be a retry that
	// has visited many other servers.
	latePenalty = 2

	// guessMax is how long a series is held on the evidence of its timing. A fast polling loop can
	// have the same timing, so this limits both its slowdown and the outage that a call outlasts.
	guessMax = 2 * time.Minute

	// seriesIdleMax is how long a series lasts without an attempt, and seriesMax how many there may
	// be, in a few MiB.
	seriesIdleMax = backend.RequestTimeout + time.Second
	seriesMax     = 1 << 14
)

// A series is the attempts of one connection that have the same request and deadline. They may
// belong to several concurrent calls.
type series struct {
	deadline time.Time   // zero if there is none
	active   int         // attempts that are being served or held
	failed   []time.Time // when the attempts failed that no other has followed yet, oldest first
	joinedAt time.Time   // when an attempt last arrived that followed no failure
	score    int         // attempts that looked like retries
	hurried  int         // attempts for which a backoff is still due
	stranded bool        // the score has reached holdAfter per call, and is still at least holdAfter

	revokes    bool      // the request is a revocation
	strandedAt time.Time // when stranded was first set
}

// calls returns how many calls the series has if its attempts are retries.
func (s *series) calls() int { return s.active + len(s.failed) }

// begin scores an attempt that arrives at now.
func (s *series) begin(now time.Time, state backend.QuorumState) {
	s.active++
	if len(s.failed) == 0 {
		s.joinedAt = now
		return
	}
	pause := now.Sub(s.failed[0])
	s.failed = s.failed[1:]
	if state == backend.QuorumLost { // other servers without a quorum may have delayed it
		pause %= failoverWait
	}
	s.hurried++
	if pause >= backoffMin {
		s.hurried = max(s.hurried-backoffEvery, 0)
	}
	switch {
	case s.revokes:
		s.score++
	case s.hurried >= backoffEvery*s.calls(), pause > backoffMax && s.calls() > 1:
		s.score, s.hurried = 0, 0
	case pause > backoffMax:
		s.score = max(s.score-latePenalty, 0)
	default:
		s.score = min(s.score+1, (holdAfter+2*latePenalty)*s.calls())
	}
	s.stranded = s.score >= holdAfter*s.calls() || s.stranded && s.score >= holdAfter
	if s.stranded && s.strandedAt.IsZero() {
		s.strandedAt = now
	}
}

// retries holds the series of a port that has no quorum. It is safe for concurrent use.
type retries struct {
	mu        sync.Mutex
	byRequest map[uint64][]*series
	count     int
	sweptAt   time.Time
}

// begin adds an attempt to its series, which it returns with its score. request is a hash that
// includes the connection.
func (r *retries) begin(request uint64, revokes bool, deadline time.Time, state backend.QuorumState) (_ *series, score int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if now.Sub(r.sweptAt) >= failoverWait {
		r.sweep(now)
	}
	s, known := &series{deadline: deadline, revokes: revokes}, r.byRequest[request]
	if i := slices.IndexFunc(known, func(s *series) bool { return s.deadline.Sub(deadline).Abs() <= backoffMax }); i >= 0 {
		s = known[i]
	} else if r.count < seriesMax {
		r.byRequest[request] = append(known, s)
		r.count++
	}
	s.begin(now, state)
	return s, s.score
}

// holds reports whether an attempt of s, which arrived at the given time, should wait for a quorum.
func (r *retries) holds(s *series, arrived time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return s.stranded && !s.joinedAt.After(arrived) && (s.revokes || time.Since(s.strandedAt) < guessMax)
}

// end records the outcome of an attempt of s.
func (r *retries) end(s *series, failed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.active--
	if failed {
		s.failed = append(s.failed, time.Now())
	}
}

// sweep forgets the failures that no attempt has followed, and the series that have nothing else.
func (r *retries) sweep(now time.Time) {
	kept := map[uint64][]*series{}
	r.count = 0
	for request, all := range r.byRequest {
		for _, s := range all {
			s.failed = slices.DeleteFunc(s.failed, func(at time.Time) bool { return now.Sub(at) > seriesIdleMax })
			if s.calls() > 0 {
				kept[request] = append(kept[request], s)
				r.count++
			}
		}
	}
	r.byRequest, r.sweptAt = kept, now
}
