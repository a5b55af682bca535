package gateway

import (
	"cmp"
	"net/http"

	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
)

var usageRoutes = []route{{
	method: "GET", path: "/v1/usage", summary: "get the 100 fullest quotas, and five minutes of this server's request rate and latency",
	id: "getUsage", answer: getUsage, params: levelParams,
	returns: []response{{http.StatusOK, mediaJSON, usageJSON{}}},
}}

type usageJSON struct {
	Quotas  []quotaJSON   `json:"quotas"`
	Traffic []trafficJSON `json:"traffic"` // oldest first
}

// quotaJSON is a quota and its usage. Each limit is the hard limit if one is set, and otherwise the
// soft limit.
type quotaJSON struct {
	Path  string            `json:"path"`
	Nodes nodejson.Resource `json:"nodes"`
	Bytes nodejson.Resource `json:"bytes"`
}

type trafficJSON struct {
	IntervalMS int64 `json:"interval_ms"`
	Requests   int64 `json:"requests"`
	LatencyUS  int64 `json:"mean_latency_us"`
}

func getUsage(r *request) error {
	options, err := r.freshness()
	if err != nil {
		return err
	}
	report, err := r.client.Usage(r.ctx, options...)
	if err != nil {
		return err
	}
	usage := usageJSON{[]quotaJSON{}, []trafficJSON{}}
	for _, q := range report.Quotas {
		usage.Quotas = append(usage.Quotas, quotaJSON{
			Path:  q.Path,
			Nodes: nodejson.Resource{Used: q.UsedNodes, Limit: cmp.Or(q.Nodes.Hard, q.Nodes.Soft)},
			Bytes: nodejson.Resource{Used: q.UsedBytes, Limit: cmp.Or(q.Bytes.Hard, q.Bytes.Soft)},
		})
	}
	for _, sample := range report.Traffic {
		usage.Traffic = append(usage.Traffic, trafficJSON(sample))
	}
	return r.reply(http.StatusOK, usage)
}
