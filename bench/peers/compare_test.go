package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/bench/load"
)

// TestASystemThatDoesNotStart: its failure is reported for all its rows, and the others are measured. What has a result is not measured again.
func TestASystemThatDoesNotStart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kept.jsonl")
	s := setting{Versions: []string{"a"}, Rounds: 2}
	j, err := openJournal(path, false, s)
	if err != nil {
		t.Fatal(err)
	}
	if err := j.add(record{Round: 1, System: "etcd", Row: "failover", Result: load.Result{Target: "etcd", PerSecond: 7}}); err != nil {
		t.Fatal(err)
	}
	if err := j.close(); err != nil {
		t.Fatal(err)
	}
	if j, err = openJournal(path, true, s); err != nil {
		t.Fatal(err)
	}
	var started []string
	one := &comparison{rounds: 2, journal: j, out: io.Discard}
	for _, name := range systemNames {
		one.systems = append(one.systems, system{name: name, start: func(context.Context, *site, int) (load.Cluster, error) {
			started = append(started, name)
			return nil, errors.New("there is no port")
		}})
	}
	if one.groups, err = chosen([]string{"set-64", "failover"}); err != nil {
		t.Fatal(err)
	}
	one.groups[1].rows[0].rounds = 2
	if err := one.run(t.Context()); err != nil {
		t.Fatal(err)
	}
	// The first three are up side by side, for both rounds. Then there is a new cluster in each round, in which another one is first.
	want := []string{ours, "ZooKeeper", "etcd", ours, "ZooKeeper", "etcd", "ZooKeeper", ours}
	if !slices.Equal(started, want) {
		t.Errorf("started were %q", started)
	}
	if err := j.close(); err != nil {
		t.Fatal(err)
	}
	again, err := readJournal(path)
	if err != nil {
		t.Fatal(err)
	}
	if n := len(again.failures()); n != 2*3+5 {
		t.Errorf("%d failures are kept", n)
	}
	if got := again.all("failover", throughput)["etcd"]; !slices.Equal(got, series{0, 7}) {
		t.Errorf("kept is %v", got)
	}
}

// TestSystemsTakeTurns: each row is measured with one right after the other, and another one is first in the next round.
func TestSystemsTakeTurns(t *testing.T) {
	one := &comparison{rounds: 2, journal: &journal{}}
	for _, name := range systemNames {
		one.systems = append(one.systems, system{name: name})
	}
	rows, err := chosen([]string{"get-1", "zookeeper-get"})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, st := range one.missing(rows[0]) {
		got = append(got, fmt.Sprint(st.round, " ", st.row.name, " ", st.system))
	}
	want := []string{
		"0 get-1-leader coxswain", "0 get-1-leader ZooKeeper", "0 get-1-leader etcd",
		"0 get-1-follower coxswain", "0 get-1-follower ZooKeeper", "0 get-1-follower etcd",
		"0 zookeeper-get-64 coxswain", "0 zookeeper-get-64 ZooKeeper",
		"1 get-1-leader ZooKeeper", "1 get-1-leader etcd", "1 get-1-leader coxswain",
		"1 get-1-follower ZooKeeper", "1 get-1-follower etcd", "1 get-1-follower coxswain",
		"1 zookeeper-get-64 ZooKeeper", "1 zookeeper-get-64 coxswain",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the order is\n%s", strings.Join(got, "\n"))
	}
}

// TestOtherProgramsAreNotMixed in one report.
func TestOtherProgramsAreNotMixed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kept.jsonl")
	for _, c := range []struct {
		program string
		goOn    bool
		ok      bool
	}{{"a", true, true}, {"a", true, true}, {"b", true, false}, {"b", false, true}, {"b", true, true}} {
		j, err := openJournal(path, c.goOn, setting{Versions: []string{"1"}, Program: c.program})
		if (err == nil) != c.ok {
			t.Fatalf("%+v: %v", c, err)
		}
		if err == nil {
			if err := j.close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// TestEveryRowIsAWorkload that there is, and is named once.
func TestEveryRowIsAWorkload(t *testing.T) {
	known := map[string]bool{}
	for _, w := range load.Workloads() {
		known[w.Name] = true
	}
	capacities := map[string]bool{}
	for _, c := range load.Capacities() {
		capacities[c.Name] = true
	}
	seen := map[string]bool{}
	for _, g := range groups {
		for _, r := range g.rows {
			if seen[r.name] {
				t.Errorf("two rows are called %s", r.name)
			}
			seen[r.name] = true
			switch {
			case len(r.bars) == 0:
				t.Errorf("%s has no bar", r.name)
			case r.stall != nil, r.recipe != nil, r.fault != nil:
			case len(r.streams) > 0: // an open loop
				if slices.ContainsFunc(r.streams, func(name string) bool { return !known[name] }) {
					t.Errorf("%s: unknown workload in %v", r.name, r.streams)
				}
			case r.throughput() && !known[r.workload], !r.throughput() && !capacities[r.workload]:
				t.Errorf("%s: there is no %s", r.name, r.workload)
			case !r.throughput() && r.takes == 0:
				t.Errorf("%s does not say how long it takes", r.name)
			}
			for name, other := range r.other {
				if !slices.Contains(systemNames, name) || !known[other] {
					t.Errorf("%s: there is no %s for %s", r.name, other, name)
				}
			}
		}
	}
}

func TestWrongCommandLines(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"set-1", "unexpected argument"},
		{"--only set-2", "unknown row set-2; choose from set-1-leader, "},
		{"--systems consul", "unknown system consul; choose from coxswain, ZooKeeper, etcd"},
		{"--rounds 0", "must be positive"},
		{"--duration 0s", "must be positive"},
	} {
		app := newApp(func(c *cli.Context) error { return compare(t.Context(), c) })
		app.Writer = io.Discard
		err := app.Run(append([]string{"coxpeers"}, strings.Fields(c.args)...))
		var usage usageError
		if !errors.As(err, &usage) || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: %v", c.args, err)
		}
	}
}
