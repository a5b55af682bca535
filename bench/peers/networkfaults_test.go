package main

import (
	"maps"
	"testing"
	"time"
)

func TestFaultFiguresCountPausesAtBothEnds(t *testing.T) {
	got := faultFigures([][]time.Duration{{9 * time.Second, 19 * time.Second}, {7 * time.Second, 8 * time.Second}})
	if want := map[string]float64{"pause_s": 10, "writer_pause_s": 12, "written_percent": 1}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
