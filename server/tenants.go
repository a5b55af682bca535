package server

import (
	"context"
	"io"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/service/measure"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
	"github.com/coxswain-io/coxswain/wire"
)

// tenants joins the replicated namespaces with their accounts on this server.
type tenants struct {
	tenant.Accounts
	replica  *replica
	watches  *watchTable
	requests *measure.Requests
}

// Describe returns the limits and usage of n. The caller holds the state lock.
func (t *tenants) Describe(st *state.State, n access.Namespace) wire.NamespaceEntry {
	quota, account := st.Tree().Quota(access.NamespacePath(n.Name)), t.Of(n.Name)
	e := wire.NamespaceEntry{
		Namespace: n, Nodes: quota.Nodes.Hard, Bytes: quota.Bytes.Hard,
		UsedNodes: quota.UsedNodes, UsedBytes: quota.UsedBytes, UsedSessions: st.SessionsIn(n),
	}
	t.watches.with(func(*watch.Table[*conn]) { e.UsedWatches = account.Watches.Len() })
	return e
}

func (t *tenants) writeMetrics(w io.Writer) {
	var entries []wire.NamespaceEntry
	t.replica.read(func(st *store) {
		for n := range st.Namespaces("") {
			entries = append(entries, t.Describe(st.State, n))
		}
	})
	t.WriteMetrics(w, entries)
}

// run samples traffic and drops the accounts of deleted namespaces until ctx is canceled.
func (t *tenants) run(ctx context.Context) {
	repeat(ctx, machineClock{}, tenant.SampleEvery, func(time.Time) {
		t.replica.read(func(st *store) {
			t.Prune(func(name string) bool {
				_, exists := st.Access().Namespace(name)
				return exists || st.emptied
			})
		})
		requests, latency := t.requests.Totals()
		t.Sample(measure.Now(), requests, latency)
	})
}
