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
	Quotas  []quotaJSON   `json:"quotas"`  // the quotas and their usage
	Traffic []trafficJSON `json:"traffic"` // recent intervals, oldest first
}

// quotaJSON is a quota and its usage. Each limit is the hard limit if one is set, and otherwise the
// soft limit.
type quotaJSON struct {
	Path  string            `json:"path"`  // the root of the limited subtree
	Nodes nodejson.Resource `json:"nodes"` // the node count, with the hard limit or else the soft one
	Bytes nodejson.Resource `json:"bytes"` // the data size, with the hard limit or else the soft one
}

type trafficJSON struct {
	IntervalMS int64 `json:"interval_ms"`     // the length of the interval
	Requests   int64 `json:"requests"`        // the number of requests in it
	LatencyUS  int64 `json:"mean_latency_us"` // their mean latency in microseconds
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
