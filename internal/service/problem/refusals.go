package problem

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/health"
)

// RefusalsFor is how long a problem stays listed after the latest rejected request. It is also the
// minimum interval between two log lines about the same limit and namespace.
const RefusalsFor = time.Minute

// refusalAdvice lists the problems that rejected requests raise, with the advice for each.
var refusalAdvice = []struct {
	code health.Code
	do   string
}{
	{health.HTTPFull, "spread HTTP clients over more servers; raise --memory-limit if it is named, or else the open file limit"},
	{health.LimitReached, "raise the limit or reduce the load; the server log has the details"},
	{health.QuotaReached, "find the limit with cox listquota or cox namespace list, or in the server log; " +
		"then reduce the usage, or raise the limit with cox setquota or cox namespace set"},
}

// A Refusal identifies requests that one limit rejects.
type Refusal struct {
	Code      health.Code // HTTPFull, LimitReached or QuotaReached
	Limit     string      // shown to everyone who can read the cluster status
	Namespace string      // only logged; may be empty
}

// Refusals turns rejected requests into log lines and problems. It is safe for concurrent use.
type Refusals struct {
	list   *List
	server uint64

	mu     sync.Mutex
	recent map[Refusal]*refusalTimes
}

type refusalTimes struct {
	latest, logged time.Time
	unlogged       int
}

// NewRefusals returns a Refusals that reports a server's problems to list.
func NewRefusals(list *List, server uint64) *Refusals {
	return &Refusals{list: list, server: server, recent: map[Refusal]*refusalTimes{}}
}

// Add records a refusal. reason is what the client is told.
func (rs *Refusals) Add(now time.Time, r Refusal, reason string) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	t := rs.recent[r]
	if t == nil {
		t = new(refusalTimes)
		rs.recent[r] = t
	}
	t.latest, t.unlogged = now, t.unlogged+1
	if now.Sub(t.logged) < RefusalsFor {
		return
	}
	event := rs.list.log.Warn().Str("problem", string(r.Code)).Str("limit", r.Limit).Int("rejected", t.unlogged)
	if r.Namespace != "" {
		event.Str("namespace", r.Namespace)
	}
	event.Msg("rejected at a limit: " + reason)
	t.logged, t.unlogged = now, 0
}

// Check adds a problem to the list for each kind of limit that has rejected a request within
// RefusalsFor, and removes the problems for the other kinds.
func (rs *Refusals) Check(now time.Time) {
	limits := map[health.Code][]string{}
	rs.mu.Lock()
	maps.DeleteFunc(rs.recent, func(_ Refusal, t *refusalTimes) bool { return now.Sub(t.latest) >= RefusalsFor })
	for r := range rs.recent {
		limits[r.Code] = append(limits[r.Code], r.Limit)
	}
	rs.mu.Unlock()
	for _, a := range refusalAdvice {
		names := limits[a.code]
		if len(names) == 0 {
			rs.list.End(now, a.code, rs.server, "")
			continue
		}
		slices.Sort(names)
		what := "requests are being rejected: " + strings.Join(slices.Compact(names), ", ")
		rs.list.Follow(health.Problem{Code: a.code, Server: rs.server, Since: now, What: what, Do: a.do})
	}
}
