package gateway

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

const (
	mediaMetrics    = mediaText + "; version=0.0.4; charset=utf-8"
	movedCountedMax = itemsCountedMax / queuesListedMax
)

var queuesFormatParam = param{"format", "prometheus: respond in Prometheus's text format, as for its Accept header", openapi.Enum("json", "prometheus")}

// wantsMetrics reports whether the response must be in Prometheus's text format. Without ?format=,
// it looks for the format's version number in the Accept header, because many other HTTP clients
// accept text/plain too.
func (r *request) wantsMetrics() (bool, error) {
	r.w.Header().Add("Vary", "Accept")
	switch format := r.query.Get(queuesFormatParam.name); {
	case !r.query.Has(queuesFormatParam.name):
		return strings.Contains(strings.Join(r.Header.Values("Accept"), ","), "version=0.0.4"), nil
	case format == "json" || format == "prometheus":
		return format == "prometheus", nil
	default:
		return false, problem.BadRequest("format: want json or prometheus, not %q", format)
	}
}

// countFailed returns the number of failed items in q, however large its backlog. If q was too large
// to count, items that failed in another queue are found only among its first movedCountedMax.
func (r *request) countFailed(q queueSummaryJSON) (int64, error) {
	if q.Counts != nil {
		return q.Counts.Failed + q.Counts.FailedElsewhere, nil
	}
	n, err := queueitem.CountFailed(r.ctx, r.client, q.Queue)
	if err != nil {
		return 0, err
	}
	items := nodepath.Join(q.Queue, layout.ItemsName)
	page, err := r.client.ChildrenPage(r.ctx, items, "", movedCountedMax)
	for _, child := range page.Children {
		if path := nodepath.Join(items, child.Name); layout.IsDeliverable(path) && queueitem.HasFailed(path) {
			n++
		}
	}
	if errors.Is(err, client.ErrNoNode) {
		err = nil
	}
	return n, err
}

// labelEscaper escapes a label value for Prometheus's text format. Go's quoting cannot be used,
// because Prometheus rejects its other escapes, such as \u00a0.
var labelEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// metrics renders the list as Prometheus gauges. Unknown numbers are omitted rather than reported
// as 0.
func (list *queuesJSON) metrics(now time.Time) []byte {
	length := newGauge(metric.QueueLength)
	items := newGauge(metric.QueueItems)
	failed := newGauge(metric.QueueFailedItems)
	attempts := newGauge(metric.QueueAttemptsMax)
	oldest := newGauge(metric.QueueOldestAgeSeconds)
	consumers := newGauge(metric.QueueConsumers)
	paused := newGauge(metric.QueuePaused)
	overdue := newGauge(metric.QueueScheduleOverdueSeconds)
	incomplete := newGauge(metric.QueuesIncomplete)
	missing := list.Partial
	for _, q := range list.Queues {
		missing = missing || q.Counts == nil
		if q.Unreadable {
			continue
		}
		queue := `queue="` + labelEscaper.Replace(q.Queue) + `"`
		length.add(queue, q.Length)
		failed.add(queue, q.failed)
		consumers.add(queue, q.Consumers)
		paused.add(queue, oneIf(q.Paused))
		for _, s := range q.Schedules {
			overdue.add(queue+`,schedule="`+labelEscaper.Replace(s.Name)+`"`, float64(max(now.UnixMilli()-s.NextMS, 0))/1000)
		}
		if q.Counts == nil {
			continue
		}
		state := func(state recipes.ItemState) string { return queue + `,state="` + string(state) + `"` }
		items.add(state(recipes.ItemReady), q.Counts.Ready)
		items.add(state(recipes.ItemClaimed), q.Counts.Claimed)
		items.add(state(recipes.ItemDelayed), q.Counts.Delayed)
		items.add(state(recipes.ItemFailed), q.Counts.Failed)
		items.add(state(recipes.ItemBlocked), q.Counts.Blocked)
		attempts.add(queue, q.Counts.attemptsMax)
		var age time.Duration
		if q.Counts.Ready > 0 {
			// Keep the age from being negative if the leader's clock is ahead of this server's.
			age = max(now.Sub(time.UnixMilli(q.Counts.OldestMS)), 0)
		}
		oldest.add(queue, float64(age.Milliseconds())/1000)
	}
	incomplete.add("", oneIf(missing))
	return slices.Concat(length.text, items.text, failed.text, attempts.text, oldest.text, consumers.text, paused.text, overdue.text, incomplete.text)
}

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// A gauge collects the text of one metric, because the format requires each metric's samples to be
// consecutive.
type gauge struct {
	name string
	text []byte
}

func newGauge(d metric.Description) *gauge {
	return &gauge{d.Name, fmt.Appendf(nil, "# HELP %s %s\n# TYPE %[1]s %[3]s\n", d.Name, d.Help, d.Type)}
}

func (g *gauge) add(labels string, value any) {
	if labels != "" {
		labels = "{" + labels + "}"
	}
	g.text = fmt.Appendf(g.text, "%s%s %v\n", g.name, labels, value)
}
