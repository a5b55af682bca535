package port

import (
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/etcd/backend"
)

// A server without a quorum fails calls early, so that their clients try another server. etcd's Go
// client makes only 100 attempts, however, and would use them up if it has no other server. The
// port therefore holds (delays) retries. Attempts are not numbered, so it tells retries from new
// calls by three signs:
//
//   - They have the same request and the same deadline.
//   - Each follows a failure, either at once or after the client's backoff, and at least a quarter
//     follow a backoff.
//   - No new ones arrive while the port delays its responses to the earlier ones.
//
// The deadline alone proves nothing, because the reads of a loop often share one context. For a
// lease revocation the first sign is enough, because a program does not repeat a revocation that
// has succeeded elsewhere.
const (
	// The Go client backs off for 25 ms ± 10% whenever it has tried a majority of its endpoints.
	// With up to seven endpoints, that is at least every fourth attempt. backoffMax allows for two
	// backoffs in a row, or for a slow network.
	backoffMin, backoffMax = 20 * time.Millisecond, 60 * time.Millisecond
	backoffEvery           = 4

	// holdAfter is the score, per concurrent call, at which the port starts to delay the attempts
	// of a series. That many attempts include three backoffs. Over that time, the deadlines of
	// independent calls would drift apart by more than backoffMax, which would put those calls in
	// different series.
	holdAfter = 3*backoffEvery + 1

	// latePenalty is subtracted from the score of a single call if an attempt arrives too late to
	// look like a retry. The score is not reset, because the attempt may be a retry that has
	// visited many other servers.
	latePenalty = 2

	// guessMax is how long the attempts of a series are held if only their timing suggests that
	// they are retries. A fast polling loop can have the same timing, so this limits how long such
	// a loop is slowed down. It also limits the length of an outage that a retried call survives.
	guessMax = 2 * time.Minute

	// seriesIdleMax is how long a series is remembered without a new attempt. seriesMax limits the
	// number of series, so that they take only a few MiB.
	seriesIdleMax = backend.RequestTimeout + time.Second
	seriesMax     = 1 << 14
)

// A series is the attempts of one connection that have the same request and deadline. They may
// belong to several concurrent calls.
type series struct {
	deadline time.Time   // zero if there is none
	active   int         // attempts that are being served or held
	failed   []time.Time // times of the failures that no retry has followed yet, oldest first
	joinedAt time.Time   // arrival of the latest attempt that did not follow a failure
	score    int         // attempts that looked like retries
	// hurried counts the recent attempts that followed a failure. Each backoff reduces it by
	// backoffEvery, so it grows only if the client backs off less often than the Go client does.
	hurried int
	// stranded means that the client seems to have no other server. It is set when the score
	// reaches holdAfter per call, and stays set while the score is at least holdAfter.
	stranded bool

	revokes    bool      // the request is a revocation
	strandedAt time.Time // when stranded was first set
}

// calls returns the number of concurrent calls in the series, assuming that its attempts are
// retries.
func (s *series) calls() int { return s.active + len(s.failed) }

// begin records an attempt that arrives at now, and updates the score according to how long after
// the previous failure it came.
func (s *series) begin(now time.Time, state backend.QuorumState) {
	s.active++
	if len(s.failed) == 0 {
		s.joinedAt = now
		return
	}
	pause := now.Sub(s.failed[0])
	s.failed = s.failed[1:]
	// Other servers without a quorum may each have delayed the attempt by failoverWait. Leave those
	// delays out of the pause.
	if state == backend.QuorumLost {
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

// retries tracks each [series] of attempts while the port's server has no quorum. It is safe for
// concurrent use.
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

// sweep forgets failures that are older than seriesIdleMax, and then the series that have neither
// failures nor active attempts.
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
