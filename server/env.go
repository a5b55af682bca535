package server

import (
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/network/clientcerts"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/overload"
	"github.com/coxswain-io/coxswain/internal/service/problem"
	"github.com/coxswain-io/coxswain/server/internal/admit"
	"github.com/coxswain-io/coxswain/session"
)

// env is what all components of a server share: configuration, time and diagnostics.
type env struct {
	config  Config
	me      session.Server
	started time.Duration          // start time, from config.Clock
	limits  atomic.Pointer[limits] // supersedes the limits in config
	work    *overload.Work         // the requests in flight
	budget  budget.Pool            // memory budget for clients

	log      zerolog.Logger
	warned   sync.Map // messages logged by warnOnce
	counters metric.Counters
	problems *problem.List
	refusals *problem.Refusals

	certificates *clientcerts.Tracker
	exposure     admit.Exposure // set once the ports are open
}

// newEnv returns the environment for a validated configuration.
func newEnv(config Config) *env {
	e := &env{
		config: config, me: session.Server(config.ID), started: config.Clock.Now(),
		work: overload.NewWork(config.RequestsInFlightMax, config.BytesInFlightMax),
		log:  *config.Log, counters: metric.NewCounters(), problems: problem.New(*config.Log),
	}
	e.refusals = problem.NewRefusals(e.problems, config.ID)
	e.certificates = clientcerts.NewTracker(e.log, func() { e.counters.Inc(metric.TLSHandshakesFailed) })
	e.limits.Store(config.limits())
	return e
}

// now returns the monotonic time since startup, including time spent suspended.
func (e *env) now() session.Mono {
	return session.Mono((e.config.Clock.Now() - e.started).Milliseconds())
}

// fatal exits the process, because continuing could produce wrong results.
func (e *env) fatal(err error) {
	if e.config.Fatal != nil {
		e.config.Fatal(err)
	}
	e.log.Error().Err(err).Msg("fatal error; exiting")
	os.Exit(1)
}

// warnOnce logs each distinct warning once, because rejected clients keep reconnecting.
func (e *env) warnOnce(peer net.Addr, text string) {
	_, logged := e.warned.LoadOrStore(text, true)
	if !logged {
		e.log.Warn().Stringer("peer", peer).Msg(text)
	}
}

// refused reports a rejection at a server limit. limit is a label of [metric.Refused].
func (e *env) refused(limit, reason string) {
	e.counters.Inc(metric.Refused.With(limit))
	e.refusals.Add(time.Now(), problem.Refusal{Code: health.LimitReached, Limit: limitTitle("", limit)}, reason)
}
