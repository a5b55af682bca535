package deploy_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/health"
)

// One alert rule has all critical problems, and another all others.
func TestCriticalProblemsHaveAnAlertOfTheirOwn(t *testing.T) {
	rules, err := os.ReadFile("alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	var critical []string
	for _, code := range health.Codes {
		if code.Critical() {
			critical = append(critical, string(code))
		}
	}
	for _, matches := range []string{`=~"`, `!~"`} {
		if want := `coxswain_problem{code` + matches + strings.Join(critical, "|") + `"} > 0`; !strings.Contains(string(rules), want) {
			t.Errorf("no alert for %s", want)
		}
	}
}

// TestAlertsLinkToProcedures checks that each rule, including those that the chart adds, links to
// its own section of docs/alerts.md, and that each section belongs to a rule.
func TestAlertsLinkToProcedures(t *testing.T) {
	const page = "https://github.com/coxswain-io/coxswain/blob/main/docs/alerts.md#"
	// split returns the text that follows each match of start in file, up to the next match.
	split := func(file, start string) []string {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		parts := regexp.MustCompile(start).Split(string(text), -1)[1:]
		if len(parts) == 0 {
			t.Fatalf("%s has no match for %q", file, start)
		}
		return parts
	}
	name := regexp.MustCompile(`^\w+`).FindString

	var alerts, procedures []string
	for _, rule := range slices.Concat(split("alerts.yml", `- alert: `), split("chart/templates/monitoring.yaml", `"alert" "`)) {
		alerts = append(alerts, name(rule))
		url := page + strings.ToLower(name(rule))
		if !regexp.MustCompile(`runbook_url(: |" ")` + regexp.QuoteMeta(url) + `\b`).MatchString(rule) {
			t.Errorf("%s lacks the annotation runbook_url: %s", name(rule), url)
		}
	}
	for _, section := range split("../docs/alerts.md", `(?m)^## `) {
		procedures = append(procedures, name(section))
	}
	slices.Sort(alerts)
	slices.Sort(procedures)
	if !slices.Equal(alerts, procedures) {
		t.Errorf("docs/alerts.md has procedures for %v, want %v", procedures, alerts)
	}
}
