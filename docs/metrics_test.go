package docs_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/test/support/generated"
)

var update = flag.Bool("update", false, "regenerate the table of error codes")

// docsDir is the working directory before prepare changes it.
var docsDir, _ = os.Getwd()

// nameInHelp matches the metrics and flags that a help text mentions.
var nameInHelp = regexp.MustCompile(`\b[a-z]+_[a-z_]+|--[a-z-]+`)

// The site's page has every metric, with the type and the description that servers write. Package server
// tests that they write each one.
func TestMetricsPage(t *testing.T) {
	all := slices.Concat(metric.Descriptions(), metric.QueueDescriptions())
	tables := map[string]string{}
	for _, m := range all {
		if m.Help == "" {
			t.Errorf("%s has no description", m.Name)
		}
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
	generated.SitePage(t, filepath.Join(docsDir, "metrics.md"), tables)
}

func TestMetricDescriptionsCiteWhatExists(t *testing.T) {
	if err := prepare(); err != nil {
		t.Fatal(err)
	}
	known := helpTexts(t)
	for _, m := range slices.Concat(metric.Descriptions(), metric.QueueDescriptions()) {
		for _, cited := range nameInHelp.FindAllString(m.Help+" "+m.Alert, -1) {
			if names.MatchString(cited) && !strings.Contains(known, cited) {
				t.Errorf("the description of %s cites %s, which does not exist", m.Name, cited)
			}
		}
	}
}
