package tenant

import (
	"cmp"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/internal/base/histogram"
	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// LabelsMax is the number of namespaces that get their own metric label. Each label adds 31
	// time series.
	LabelsMax = 100

	// otherLabel aggregates the remaining namespaces. It is not a valid namespace name.
	otherLabel = "_other"
)

// Limit identifies a namespace limit in metrics.
type Limit int

// The namespace limits.
const (
	WriteRate Limit = iota
	Watches
	Sessions
)

var (
	limitNames    = [...]string{WriteRate: "write_rate", Watches: "watches", Sessions: "sessions"}
	resourceNames = [...]string{"nodes", "bytes", "sessions", "watches"}
)

// String returns the metric label of l.
func (l Limit) String() string { return limitNames[l] }

// series holds the counters of one namespace label.
type series struct {
	label    string // empty for otherLabel
	duration histogram.Histogram
	refused  [len(limitNames)]atomic.Uint64
}

// gauges holds, for each resource, the total usage of the namespaces that share a metric label, and
// the highest ratio of usage to limit among them.
type gauges [len(resourceNames)]struct{ used, ratio float64 }

func (g *gauges) add(n *wire.NamespaceEntry) {
	limits := [...]int64{n.Nodes, n.Bytes, n.Sessions, n.Watches}
	for i, used := range [...]int64{n.UsedNodes, n.UsedBytes, n.UsedSessions, n.UsedWatches} {
		g[i].used += float64(used)
		if limits[i] > 0 {
			g[i].ratio = max(g[i].ratio, float64(used)/float64(limits[i]))
		}
	}
}

// WriteMetrics writes the metrics of the given namespaces in the Prometheus text format.
func (as *Accounts) WriteMetrics(w io.Writer, namespaces []wire.NamespaceEntry) {
	metric.Namespaces.Write(w, float64(len(namespaces)))
	var order []*series
	usage := map[*series]*gauges{}
	for i := range namespaces {
		s := as.Of(namespaces[i].Name).series
		if usage[s] == nil {
			usage[s], order = new(gauges), append(order, s)
		}
		usage[s].add(&namespaces[i])
	}
	for _, s := range order {
		label := cmp.Or(s.label, otherLabel)
		s.duration.Write(w, string(metric.NamespaceRequestDurationSeconds), fmt.Sprintf("namespace=%q", label))
		for i, limit := range limitNames {
			metric.NamespaceRefused.With("namespace", label).With("limit", limit).WriteUint(w, s.refused[i].Load())
		}
		for i, resource := range resourceNames {
			metric.NamespaceUsed.With("namespace", label).With("resource", resource).Write(w, usage[s][i].used)
			metric.NamespaceUsedRatio.With("namespace", label).With("resource", resource).Write(w, usage[s][i].ratio)
		}
	}
}
