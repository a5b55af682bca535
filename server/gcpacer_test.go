package server

import (
	"runtime/debug"
	"runtime/metrics"
	"testing"
)

func TestGarbagePercent(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		live, tree uint64
		want       int
	}{
		{0, 0, otherGarbagePercent},
		{10 * mib, 10 * mib, otherGarbagePercent},
		{32 * mib, 32 * mib, 50},
		{100 * mib, 0, otherGarbagePercent},
		{200 * mib, 100 * mib, 55},
		{100 * mib, 200 * mib, treeGarbagePercent}, // the tree's size is an estimate
		{1 << 40, 1 << 40, treeGarbagePercent},
	} {
		if got := garbagePercent(c.live, c.tree); got != c.want {
			t.Errorf("garbagePercent(%d, %d) = %d, want %d", c.live, c.tree, got, c.want)
		}
	}
}

func TestGCPacerResumesAfterLoading(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	expect := func(moment string, want uint64) {
		t.Helper()
		sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		if metrics.Read(sample); sample[0].Value.Uint64() != want {
			t.Errorf("%s: GOGC is %d, want %d", moment, sample[0].Value.Uint64(), want)
		}
	}
	new(gcPacer).pause()
	expect("disabled", 100)
	p := gcPacer{enabled: true}
	resume := p.pause()
	p.adjust(1<<30, 1<<30)
	expect("loading", loadingGarbagePercent)
	resume()
	expect("loaded", otherGarbagePercent)
	p.adjust(1<<30, 1<<30)
	expect("adjusted", treeGarbagePercent)
}
