package docs_test

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/test/support/generated"
)

var update = flag.Bool("update", false, "regenerate the tables of metrics and error codes")

// nameInHelp matches the metrics and flags that a help text mentions.
var nameInHelp = regexp.MustCompile(`\b[a-z]+_[a-z_]+|--[a-z-]+`)

// The page has every metric, with the type and the description that servers write. Package server
// tests that they write each one.
func TestMetricsPage(t *testing.T) {
	if err := prepare(); err != nil {
		t.Fatal(err)
	}
	all := slices.Concat(metric.Descriptions(), metric.QueueDescriptions())
	tables := map[string]string{}
	for _, m := range all {
		header := "| Metric | Type | Meaning |\n|---|---|---|\n"
		row := fmt.Sprintf("| `%s` | %s | %s |", m.Name, m.Type, nameInHelp.ReplaceAllString(m.Help, "`$0`"))
		if slices.ContainsFunc(all, func(other metric.Description) bool { return other.Group == m.Group && other.Alert != "" }) {
			header = "| Metric | Type | Meaning | Alert if |\n|---|---|---|---|\n"
			row += " " + nameInHelp.ReplaceAllString(m.Alert, "`$0`") + " |"
		}
		if tables[m.Group] == "" {
			tables[m.Group] = header
		}
		tables[m.Group] += row + "\n"
	}
	generated.Regions(t, "docs/metrics.md", tables, *update)
}
