package main

import (
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/coxswain-io/coxswain/bench/load"
)

var update = flag.Bool("update", false, "write testdata/report.md anew")

// fixed is a journal of two rounds, with a row that is held, one that is not, one with a failure, and one with errors.
func fixed() *journal {
	j := &journal{setting: setting{
		Date: "2026-01-02", Machine: "a processor, 2 cores", Versions: []string{"coxswain 1", "ZooKeeper 2", "etcd 3"},
		Rounds: 2, Duration: "3s", Warmup: "1s",
	}}
	for round := range 2 {
		for i, name := range systemNames {
			scale := float64(1+round) / float64(1+2*i)
			keep := func(row string, r load.Result) {
				r.Target = name
				j.records = append(j.records, record{Round: round, System: name, Row: row, Result: r})
			}
			keep("set-1-leader", load.Result{PerSecond: 1000 * scale, P50: 0.5, P99: 1.5, ServerCPUMicros: 100})
			keep("set-64", load.Result{PerSecond: 30000 * scale, P50: 2, P99: 9, ServerCPUMicros: 10 / scale, Errors: int64(i)})
			keep("zone-2-fsync5-closed-small", load.Result{PerSecond: 2000 * scale})
			keep("region-80-fsync1-open-small", load.Result{Figures: map[string]float64{
				"set_follower_p50_ms": 340 / scale, "set_follower_p99_ms": 400 / scale, "get_leader_p50_ms": 88,
			}})
			keep("fanout-10", load.Result{P50: 1.5 / scale})
			keep("failover", load.Result{Figures: map[string]float64{"silence_ms": 200 + 200*float64(round), "silence_max_ms": 500 + 200*float64(round)}})
		}
	}
	j.records = append(j.records, record{System: "etcd", Row: "idle-sessions", Error: "too many\nopen files"})
	return j
}

// TestReport is that of fixed results, word by word. Run it with -update after a change of the report, and read the difference.
func TestReport(t *testing.T) {
	golden := filepath.Join("testdata", "report.md")
	got := report(fixed())
	if *update {
		if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("the report is not that of %s:\n%s", golden, got)
	}
}
