package gateway

import (
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

var prometheusRoutes = []route{{
	method: "GET", path: "/v1/prometheus/targets", summary: "list service instances in Prometheus's HTTP service discovery format",
	params: []param{{"service", "return only instances of this service", openapi.String}, passingParam, tagParam},
	id:     "listPrometheusTargets", answer: getTargets, stale: true,
	returns: []response{{http.StatusOK, mediaJSON, []targetGroupJSON{}}},
}}

// targetGroupJSON is one instance as a Prometheus target group.
type targetGroupJSON struct {
	Targets []string          `json:"targets"` // the instance's address
	Labels  map[string]string `json:"labels"`  // labels that start with `__meta_coxswain_`
}

// getTargets lists service instances as Prometheus targets. It fails if any selected service is
// unreadable, because Prometheus keeps its targets after an error, but would drop those missing
// from a partial list.
func getTargets(r *request) error {
	filter, err := r.instanceFilter()
	if err != nil {
		return err
	}
	var instances []recipes.ServiceInstance
	if name := r.query.Get("service"); r.query.Has("service") {
		instances, err = r.lookup(name)
	} else if err = r.expectSubtree(layout.ServicesRoot); err == nil {
		instances, err = registry(r.client).LookupAll(r.ctx)
	}
	if err != nil {
		return err
	}
	groups := []targetGroupJSON{}
	for i := range instances {
		if filter.matches(&instances[i]) {
			groups = append(groups, targetGroupJSON{[]string{instances[i].Address}, targetLabels(&instances[i])})
		}
	}
	return r.reply(http.StatusOK, groups)
}

// notInLabelName matches the characters that Prometheus 2 rejects in label names.
var notInLabelName = regexp.MustCompile(`[^a-zA-Z0-9_]`)

func targetLabels(instance *recipes.ServiceInstance) map[string]string {
	const prefix = "__meta_coxswain_"
	labels := map[string]string{prefix + "service": instance.Name, prefix + "id": instance.ID, prefix + "health": string(instance.Health)}
	// Join the tags with a comma at both ends too, so that one regular expression can match a tag
	// in any position.
	if len(instance.Tags) > 0 {
		labels[prefix+"tags"] = "," + strings.Join(instance.Tags, ",") + ","
	}
	for _, key := range slices.Sorted(maps.Keys(instance.Metadata)) {
		name := notInLabelName.ReplaceAllString(key, "_")
		if _, taken := instance.Metadata[name]; name == key || !taken {
			labels[prefix+"metadata_"+name] = instance.Metadata[key]
		}
	}
	return labels
}
