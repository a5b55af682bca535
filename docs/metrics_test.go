package docs_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/service/measure"
)

// metricRow is a row of a table of metrics: name, type, meaning, and when to alert.
var metricRow = regexp.MustCompile("(?m)^\\| `([a-z_]+)` \\| (counter|gauge|histogram|summary) \\| ([^|]+) \\| [^|]*\\|$")

// libraryMetric is an item in the lists of other modules' metrics, which give only the names.
var libraryMetric = regexp.MustCompile("(?m)`((?:dragonboat|process|go)_[a-z_]+)`(?:,|$)")

// The page has every metric, and each row has the type and the description that servers write.
// Package server tests that they write each one.
func TestMetricsPageIsComplete(t *testing.T) {
	if err := prepare(); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("docs/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	described := map[string]measure.Metric{}
	for _, row := range metricRow.FindAllStringSubmatch(string(page), -1) {
		described[row[1]] = measure.Metric{Name: row[1], Type: row[2], Help: strings.TrimSpace(row[3])}
	}
	listed := map[string]bool{}
	for _, item := range libraryMetric.FindAllStringSubmatch(string(page), -1) {
		listed[item[1]] = true
	}
	for _, m := range measure.Metrics {
		if listed[m.Name] {
			delete(listed, m.Name)
			continue
		}
		if got, ok := described[m.Name]; !ok {
			t.Errorf("docs/metrics.md lacks %s", m.Name)
		} else if got != m {
			t.Errorf("docs/metrics.md describes %+v, and servers %+v", got, m)
		}
		delete(described, m.Name)
	}
	for name := range listed {
		t.Errorf("docs/metrics.md lists %s, which no server writes", name)
	}
	for name := range described {
		t.Errorf("docs/metrics.md has %s, which no server writes", name)
	}
}
