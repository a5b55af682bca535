package validate

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/model/textparse"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/util/annotations"
)

// scrapeEvery is the time between two scrapes on the clock of prometheus, which runs ahead, so that nobody waits for the minutes for which a
// problem must last.
const scrapeEvery = 15 * time.Second

// prometheus scrapes servers and evaluates the alert rules with the code of Prometheus.
type prometheus struct {
	engine  *promql.Engine
	rules   []rulefmt.Rule
	targets []string // admin ports
	now     time.Time
	series  map[string]*series
	since   map[string]time.Time // since when the condition of an alert has held without a pause
}

type series struct {
	labels  labels.Labels
	samples []chunks.Sample
}

type sample struct {
	at    int64
	value float64
}

func (s sample) T() int64                      { return s.at }
func (s sample) ST() int64                     { return 0 }
func (s sample) F() float64                    { return s.value }
func (s sample) H() *histogram.Histogram       { return nil }
func (s sample) FH() *histogram.FloatHistogram { return nil }
func (s sample) Type() chunkenc.ValueType      { return chunkenc.ValFloat }
func (s sample) Copy() chunks.Sample           { return s }

func newPrometheus(t *testing.T, targets []string) *prometheus {
	t.Helper()
	groups, errs := rulefmt.ParseFile(deployed(t, "alerts.yml"), false, model.UTF8Validation, parser.NewParser(parser.Options{}), slog.Default())
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	p := &prometheus{
		engine:  promql.NewEngine(promql.EngineOpts{MaxSamples: 1e6, Timeout: time.Minute, LookbackDelta: 5 * time.Minute}),
		targets: targets, now: time.Now(), series: map[string]*series{}, since: map[string]time.Time{},
	}
	for _, g := range groups.Groups {
		p.rules = append(p.rules, g.Rules...)
	}
	t.Cleanup(func() { _ = p.engine.Close() })
	return p
}

// scrape asks all servers for their metrics.
func (p *prometheus) scrape(t *testing.T) {
	t.Helper()
	p.now = p.now.Add(scrapeEvery)
	for _, target := range p.targets {
		own := labels.FromStrings("job", "coxswain", "instance", target)
		up := 0.0
		if response, err := http.Get("http://" + target + "/metrics"); err == nil {
			text, err := io.ReadAll(response.Body)
			_ = response.Body.Close()
			if err == nil && response.StatusCode == http.StatusOK {
				up = 1
				p.parse(t, text, own)
			}
		}
		p.add(own, "up", up)
	}
}

func (p *prometheus) parse(t *testing.T, text []byte, own labels.Labels) {
	t.Helper()
	metrics := textparse.NewPromParser(text, labels.NewSymbolTable(), false)
	for {
		kind, err := metrics.Next()
		if err == io.EOF {
			return
		}
		if err != nil {
			t.Fatalf("Prometheus cannot read the metrics: %v", err)
		}
		if kind != textparse.EntrySeries {
			continue
		}
		_, _, value := metrics.Series()
		var l labels.Labels
		metrics.Labels(&l)
		b := labels.NewBuilder(l)
		own.Range(func(o labels.Label) { b.Set(o.Name, o.Value) })
		p.add(b.Labels(), l.Get(model.MetricNameLabel), value)
	}
}

func (p *prometheus) add(l labels.Labels, name string, value float64) {
	l = labels.NewBuilder(l).Set(model.MetricNameLabel, name).Labels()
	s := p.series[l.String()]
	if s == nil {
		s = &series{labels: l}
		p.series[l.String()] = s
	}
	s.samples = append(s.samples, sample{p.now.UnixMilli(), value})
}

// Querier implements storage.Queryable. A series that is missing in the newest scrape has ended.
func (p *prometheus) Querier(from, to int64) (storage.Querier, error) {
	return &storage.MockQuerier{SelectMockFunction: func(_ bool, _ *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
		var found []storage.Series
		for _, name := range slices.Sorted(maps.Keys(p.series)) {
			s := p.series[name]
			if s.samples[len(s.samples)-1].T() < p.now.UnixMilli() || slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches(s.labels.Get(m.Name)) }) {
				continue
			}
			within := slices.DeleteFunc(slices.Clone(s.samples), func(s chunks.Sample) bool { return s.T() < from || s.T() > to })
			found = append(found, storage.NewListSeries(s.labels, within))
		}
		return &seriesSet{all: found, at: -1}
	}}, nil
}

type seriesSet struct {
	all []storage.Series
	at  int
}

func (s *seriesSet) Next() bool                        { s.at++; return s.at < len(s.all) }
func (s *seriesSet) At() storage.Series                { return s.all[s.at] }
func (s *seriesSet) Err() error                        { return nil }
func (s *seriesSet) Warnings() annotations.Annotations { return nil }

// query evaluates an expression now.
func (p *prometheus) query(t *testing.T, text string) promql.Vector {
	t.Helper()
	q, err := p.engine.NewInstantQuery(context.Background(), p, nil, text, p.now)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	defer q.Close()
	result := q.Exec(context.Background())
	if result.Err != nil {
		t.Fatalf("%s: %v", text, result.Err)
	}
	if scalar, ok := result.Value.(promql.Scalar); ok {
		return promql.Vector{{T: scalar.T, F: scalar.V}}
	}
	return result.Value.(promql.Vector)
}

// firing returns the alerts that are sent now, each as its name, or its name and the code of the problem.
func (p *prometheus) firing(t *testing.T) (alerts []string) {
	t.Helper()
	holds := map[string]time.Time{}
	for _, rule := range p.rules {
		for _, s := range p.query(t, rule.Expr) {
			key := rule.Alert + s.Metric.String()
			since, before := p.since[key]
			if !before {
				since = p.now
			}
			holds[key] = since
			if p.now.Sub(since) >= time.Duration(rule.For) {
				alerts = append(alerts, rule.Alert+" "+s.Metric.Get("code"))
			}
		}
	}
	p.since = holds
	return alerts
}

// checkDashboard evaluates the dashboard's panels for either the queues or the servers. All but that
// of the problems show something while all is well.
func checkDashboard(t *testing.T, p *prometheus, queues bool) {
	t.Helper()
	text, err := os.ReadFile(deployed(t, "grafana.json"))
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(text, &dashboard); err != nil || len(dashboard.Panels) == 0 {
		t.Fatalf("the dashboard has %d panels: %v", len(dashboard.Panels), err)
	}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			if strings.Contains(target.Expr, "coxswain_queue_") != queues {
				continue
			}
			shown := p.query(t, strings.ReplaceAll(target.Expr, "$instance", ".*"))
			if (len(shown) == 0) != strings.HasPrefix(target.Expr, "coxswain_problem") {
				t.Errorf("the panel %q shows %d series of %s", panel.Title, len(shown), target.Expr)
			}
		}
	}
}
