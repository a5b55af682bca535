package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestSelectCells(t *testing.T) {
	for patterns, want := range map[string]string{
		"go":                           "[go/put/100B/1]",
		"asyncio/lock":                 "[asyncio/lock/100B/1 asyncio/lock/100B/32]",
		"*/drain/100KB/1":              "[blocking/drain/100KB/1 asyncio/drain/100KB/1 typescript/drain/100KB/1]",
		"cox/*/100B/32,http/get/*B/32": "[http/get/100B/32 http/get/100KB/32 cox/get/100B/32 cox/put/100B/32]",
	} {
		if cells, err := selectCells(words(patterns)); err != nil || fmt.Sprint(cells) != want {
			t.Errorf("%s selects %v, %v; want %s", patterns, cells, err, want)
		}
	}
	for _, patterns := range []string{"async", "go,http/lock", "go/put/100B/1/1", "["} {
		if cells, err := selectCells(words(patterns)); err == nil {
			t.Errorf("%s selects %v, want an error", patterns, cells)
		}
	}
}

// scriptedHost returns a host whose drivers respond with the given rates in turn, and then fail.
func scriptedHost(name string, order *[]string, rates map[string][]float64) *host {
	h := &host{name: name, drivers: map[string]*driver{}}
	for library, left := range rates {
		h.drivers[library] = &driver{close: func() {}, run: func(context.Context, gridLoad, time.Duration) (float64, error) {
			*order = append(*order, name)
			if len(left) == 0 {
				return 0, errors.New("connection lost")
			}
			rate := left[0]
			left = left[1:]
			return rate, nil
		}}
	}
	return h
}

// runScriptedHeat measures three rounds, and returns the table's rows.
func runScriptedHeat(t *testing.T, pattern string, peer *host, checkouts ...*host) (string, []error) {
	t.Helper()
	cells, err := selectCells([]string{pattern})
	if err != nil {
		t.Fatal(err)
	}
	var table strings.Builder
	g := &grid{rounds: 3, table: &table}
	if err := g.runHeat(t.Context(), cells, peer, checkouts); err != nil {
		t.Fatal(err)
	}
	return table.String(), g.failures
}

func TestGridReportsMediansOfInterleavedRatios(t *testing.T) {
	var order []string
	got, failures := runScriptedHeat(t, "asyncio/get/100B/1",
		scriptedHost("peer", &order, map[string][]float64{"kazoo": {1, 1000, 4000, 1500}}),
		scriptedHost("new", &order, map[string][]float64{"asyncio": {9, 3000, 2000, 6000}}),
		scriptedHost("old", &order, map[string][]float64{"asyncio": {1, 3000, 1000, 6000}}))
	// The ratio of the medians would be 2.
	want := "| asyncio/get/100B/1 | kazoo | 3,000 | 1,500 | 3.00 (0.50–4.00) | 3,000 | 1.00 (1.00–2.00) |\n"
	if got != want || failures != nil {
		t.Errorf("got %q, %v; want %q", got, failures, want)
	}
	if want := strings.Fields("peer new old  new old peer  old peer new  peer new old"); !slices.Equal(order, want) {
		t.Errorf("measured %v, want %v", order, want)
	}
}

func TestGridFailsOnlyTheCellOfAFailedCall(t *testing.T) {
	var order []string
	got, failures := runScriptedHeat(t, "*/contend",
		scriptedHost("peer", &order, map[string][]float64{"kazoo": {100, 100, 100, 100}}),
		scriptedHost("new", &order, map[string][]float64{"blocking": {200, 200, 200}, "asyncio": {200, 200, 200, 200}}))
	want := "| blocking/contend/100B/32 | kazoo | **failed** | 100 | **failed** |\n" +
		"| asyncio/contend/100B/32 | kazoo | 200 | 100 | 2.00 (2.00–2.00) |\n"
	if got != want || len(failures) != 1 || !strings.Contains(failures[0].Error(), "blocking on new: connection lost") {
		t.Errorf("got %q, %v; want %q and one failure", got, failures, want)
	}
}

func TestGridDrainsTheJobsOfEachRound(t *testing.T) {
	var order []string
	got, failures := runScriptedHeat(t, "typescript/drain/100KB/1",
		scriptedHost("peer", &order, map[string][]float64{"bullmq": slices.Repeat([]float64{1, 400}, 4)}),
		scriptedHost("new", &order, map[string][]float64{"typescript": slices.Repeat([]float64{1, 200}, 4)}))
	if want := "| typescript/drain/100KB/1 | bullmq | 200 | 400 | 0.50 (0.50–0.50) |\n"; got != want || failures != nil {
		t.Errorf("got %q, %v; want %q", got, failures, want)
	}
}
