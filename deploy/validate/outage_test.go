package validate

import (
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/rulefmt"
	"sigs.k8s.io/yaml"
)

// pages reports whether a critical alert fires after two minutes of the samples that scrape adds.
func (p *prometheus) pages(t *testing.T, scrape func()) bool {
	t.Helper()
	var alerts []string
	for range 8 {
		p.now = p.now.Add(scrapeEvery)
		scrape()
		alerts = p.firing(t)
	}
	return slices.ContainsFunc(p.rules, func(r rulefmt.Rule) bool {
		return r.Labels["severity"] == "critical" && slices.Contains(alerts, r.Alert+" ")
	})
}

func target(namespace, pod string) labels.Labels {
	return labels.FromStrings("job", "coxswain", "namespace", namespace, "instance", pod)
}

// chartRules returns the alerts of the release coxswain in the namespace shop.
func chartRules(t *testing.T, values string) []rulefmt.Rule {
	t.Helper()
	var chart struct{ Spec rulefmt.RuleGroups }
	manifest, stderr, err := helm(t, "template", "coxswain", "--namespace", "shop", "--set", values)
	if err != nil {
		t.Fatal(err, stderr)
	}
	text, err := yaml.Marshal(decode(t, manifest)["PrometheusRule/coxswain"])
	if err == nil {
		err = yaml.Unmarshal(text, &chart)
	}
	if err != nil {
		t.Fatal(err)
	}
	return chart.Spec.Groups[0].Rules
}

func TestTotalOutageIsCritical(t *testing.T) {
	rules := chartRules(t, everything)
	for _, ofChart := range []bool{false, true} {
		for _, up := range []map[string]float64{{"coxswain-1": 1, "coxswain-2": 0}, {"coxswain-1": 0, "coxswain-2": 0}, {}} {
			p := newPrometheus(t, nil)
			if ofChart {
				p.rules = rules
			}
			paged := p.pages(t, func() {
				for pod, value := range up {
					p.add(target("shop", pod), "up", value)
				}
				if ofChart { // other releases
					p.add(target("bank", "coxswain-1"), "up", 1)
					p.add(target("shop", "coxswain-standby-1"), "up", 1)
				}
			})
			if paged != (up["coxswain-1"] == 0) {
				t.Errorf("chart %t, targets %v: paged is %t", ofChart, up, paged)
			}
		}
	}
}

func TestStaleDNSAlerts(t *testing.T) {
	for current, want := range map[float64]bool{0: true, 1: false} {
		p := newPrometheus(t, nil)
		var alerts []string
		for range 6 * time.Minute / scrapeEvery {
			p.now = p.now.Add(scrapeEvery)
			p.add(target("shop", "coxswain-1"), "coxswain_dns_current", current)
			alerts = p.firing(t)
		}
		if slices.Contains(alerts, "CoxswainDNSStale ") != want {
			t.Errorf("coxswain_dns_current %v: firing %q", current, alerts)
		}
	}
}

func TestOutdatedStandbyIsCritical(t *testing.T) {
	for _, c := range []struct {
		lag, leads float64
		want       bool
	}{{1, 1, false}, {1000, 0, false}, {1000, 1, true}} {
		p, server := newPrometheus(t, nil), target("shop", "coxswain-1")
		paged := p.pages(t, func() {
			p.add(server, "up", 1)
			p.add(server, "coxswain_is_leader", c.leads)
			p.add(server, "coxswain_mirror_lag_seconds", c.lag)
		})
		if paged != c.want {
			t.Errorf("%+v: paged is %t", c, paged)
		}
	}
}

func TestMirrorWithoutStandbyRaisesAlert(t *testing.T) {
	const others = ",mirrors.spare.path=/app,mirrors.spare.from=source:7181,mirrors.off.path=/off,mirrors.off.from=source:7181,mirrors.off.enabled=false"
	rules := chartRules(t, everything+others)
	for following, want := range map[float64]bool{0: true, 1: false} {
		p := newPrometheus(t, nil)
		p.rules = rules
		mirrors := func(namespace, state string, n float64) {
			p.add(labels.NewBuilder(target(namespace, "coxswain-1")).Set("state", state).Labels(), "coxswain_mirrors", n)
		}
		var alerts []string
		for range 6 * time.Minute / scrapeEvery {
			p.now = p.now.Add(scrapeEvery)
			mirrors("shop", "following", following)
			mirrors("shop", "promoted", 1)
			mirrors("bank", "following", 1)
			alerts = p.firing(t)
		}
		if slices.Contains(alerts, "CoxswainMirrorMissing ") != want {
			t.Errorf("with %v standbys, the alerts are %q", following, alerts)
		}
	}
}
