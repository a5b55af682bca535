package validate

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"sigs.k8s.io/yaml"
)

// queueSamples maps a metric without its prefix, and any label besides queue, to its value.
type queueSamples map[string]float64

// scrapeQueue adds a scrape of three servers, the first down of which do not respond. The others
// report an idle queue, with the given changes.
func (p *prometheus) scrapeQueue(t *testing.T, down int, incomplete float64, changes queueSamples) {
	samples := queueSamples{
		"length": 0, "paused": 0, "failed_items": 0, "attempts_max": 0, "oldest_age_seconds": 0,
		`items state="claimed"`: 0, `items state="failed"`: 0, `items state="delayed"`: 0,
	}
	maps.Copy(samples, changes)
	text := fmt.Appendf(nil, "coxswain_queues_incomplete %v\n", incomplete)
	for key, value := range samples {
		name, label, _ := strings.Cut(key, " ")
		text = fmt.Appendf(text, "coxswain_queue_%s{queue=\"/queues/q\",%s} %v\n", name, label, value)
	}
	p.now = p.now.Add(scrapeEvery)
	for i, pod := range []string{"coxswain-1", "coxswain-2", "coxswain-3"} {
		p.add(target("shop", pod), "up", 1)
		own := labels.FromStrings("job", "coxswain-queues", "instance", pod, "pod", pod)
		if i < down {
			p.add(own, "up", 0)
			continue
		}
		p.add(own, "up", 1)
		p.parse(t, text, own)
	}
}

func TestQueueAlerts(t *testing.T) {
	const age, overdue = "oldest_age_seconds", `schedule_overdue_seconds schedule="s"`
	for name, c := range map[string]struct {
		down       int
		incomplete float64
		samples    queueSamples
		want       string
	}{
		"idle":            {},
		"one server down": {down: 1},
		"delayed":         {samples: queueSamples{"length": 9, `items state="delayed"`: 9}},
		"busy":            {samples: queueSamples{age: 900, `items state="claimed"`: 1}},
		"retried":         {samples: queueSamples{"attempts_max": 9}},
		"paused":          {samples: queueSamples{"paused": 1, age: 900, overdue: 900, "attempts_max": 10}},
		"down":            {down: 3, want: "CoxswainQueueScrapeDown"},
		"incomplete":      {incomplete: 1, want: "CoxswainQueueScrapeIncomplete"},
		"failed":          {samples: queueSamples{"failed_items": 1, `items state="failed"`: 1}, want: "CoxswainJobsFailed"},
		"failed queue":    {samples: queueSamples{"failed_items": 1, age: 900}, want: "CoxswainJobsFailed"},
		"keeps failing":   {samples: queueSamples{"attempts_max": 10}, want: "CoxswainJobKeepsFailing"},
		"not taken":       {samples: queueSamples{age: 900}, want: "CoxswainJobsNotTaken"},
		"overdue":         {samples: queueSamples{overdue: 900}, want: "CoxswainScheduleOverdue"},
	} {
		p := newPrometheus(t, nil)
		var alerts []string
		for range 6 * time.Minute / scrapeEvery {
			p.scrapeQueue(t, c.down, c.incomplete, c.samples)
			alerts = p.firing(t)
		}
		if got := strings.Fields(strings.Join(alerts, " ")); !slices.Equal(got, strings.Fields(c.want)) {
			t.Errorf("%s: firing %q, want %q", name, got, c.want)
		}
	}
}

func TestDashboardShowsQueues(t *testing.T) {
	p := newPrometheus(t, nil)
	p.scrapeQueue(t, 0, 0, nil)
	checkDashboard(t, p, true)
}

func TestChartScrapesQueuesOnRequest(t *testing.T) {
	for values, want := range map[string]bool{everything: true, everything + ",monitoring.queues=false": false} {
		manifest, stderr, err := helm(t, "template", "coxswain", "--set", values)
		if err != nil {
			t.Fatal(err, stderr)
		}
		text, err := yaml.Marshal(decode(t, manifest)["PodMonitor/coxswain"])
		if err != nil || strings.Contains(string(text), "replacement: coxswain-queues") != want {
			t.Errorf("want a scrape of the queues: %t; got %v:\n%s", want, err, text)
		}
	}
}
