package main

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/bench/load"
)

func TestBaselineIsComparedButNotPublished(t *testing.T) {
	j := new(journal)
	for system, rate := range map[string]float64{ours: 600, baseline: 400, "ZooKeeper": 200, "etcd": 100} {
		j.records = append(j.records, record{System: system, Row: "get-64", Result: load.Result{Target: system, PerSecond: rate}})
	}
	j.records = append(j.records, record{System: baseline, Row: "set-64", Error: "timeout"})
	if got, want := baselineRatios(j), "get-64, throughput: 1.50 × baseline\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if text := report(j); strings.Contains(text, baseline) || !strings.Contains(text, "3.00 × ZooKeeper") {
		t.Errorf("want only the ratio to ZooKeeper:\n%s", text)
	}
}
