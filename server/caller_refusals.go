package server

import (
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/problem"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Every rejection at a limit is reported through this file or [env.refused], so that each is
// counted, logged and shown in the cluster status.

// refusedInNamespace reports a rejection at a limit of c's namespace.
func (c *caller) refusedInNamespace(limit tenant.Limit, reason string) {
	m := c.principal.Membership()
	m.Account.Refused(limit)
	r := problem.Refusal{Code: health.QuotaReached, Limit: limitTitle("namespace ", limit.String()), Namespace: m.Namespace.Name}
	c.refusals.Add(time.Now(), r, reason)
}

// refusedAtQuota reports a rejection at a limit that applies to one subtree, user or namespace.
// limit is a label of [metric.Refused].
func (c *caller) refusedAtQuota(limit, reason string) {
	c.counters.Inc(metric.Refused.With(limit))
	r := problem.Refusal{Code: health.QuotaReached, Limit: limitTitle("", limit), Namespace: c.namespace()}
	c.refusals.Add(time.Now(), r, reason)
}

// refusedForMemory reports a rejection by the memory budget. If only a namespace's share is
// exhausted, it is reported as a quota rather than as a server limit.
func (c *caller) refusedForMemory(err error) {
	c.resources.rejected.Store(true)
	if full, ok := err.(*budget.Full); ok && full.Namespace != "" {
		c.refusedAtQuota("memory", err.Error())
	} else {
		c.refused("memory", err.Error())
	}
}

func limitTitle(scope, label string) string {
	return scope + strings.ReplaceAll(label, "_", " ") + " limit"
}

// reportWriteRefusal counts and reports c's write if Apply rejected it for exceeding a limit,
// or for sharing a lock unsafely.
func (c *caller) reportWriteRefusal(e *state.Effect) {
	if e.Replayed {
		return
	}
	code, failure := e.Rejection()
	if failure.Reason == znode.ReasonReadOnly {
		return
	}
	if failure.Reason == znode.ReasonLockMix {
		c.replica.lockMix.Store(&lockMix{path: failure.Path, detail: failure.Detail, seen: time.Now()})
	}
	switch code {
	case wire.CodeNoSpace: // the server that is full already reports this problem
		c.counters.Inc(metric.Refused.With("space"))
	case wire.CodeQuotaExceeded:
		c.refusedAtQuota("quota", failure.Detail)
	case wire.CodeThrottled: // for idempotency keys or write outcomes
		c.refusedAtQuota("allowance", failure.Detail)
	}
}

// reportSessionRefusal reports e if Apply rejected or ended c's session at a limit.
func (c *caller) reportSessionRefusal(e *state.Effect) {
	switch {
	case e.Code != wire.CodeTooMany:
	case e.Detail != "":
		c.refusedInNamespace(tenant.Sessions, e.Detail)
	default:
		c.refused("sessions", attachFailure(e))
	}
}
