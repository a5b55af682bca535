package server

import (
	"runtime/debug"
	"runtime/metrics"
	"testing"

	"github.com/coxswain-io/coxswain/internal/service/overload"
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

func TestOnlyTuneGCChangesTheCollector(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	for _, want := range []uint64{100, otherGarbagePercent} {
		e := &env{config: Config{TuneGC: want != 100, ReadHeap: func() overload.Heap { return overload.Heap{} }}}
		(&resources{env: e, replica: newReplica(e, applyTargets{})}).paceGC()
		sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(sample)
		if sample[0].Value.Uint64() != want {
			t.Errorf("TuneGC %v: GOGC is %d, want %d", e.config.TuneGC, sample[0].Value.Uint64(), want)
		}
	}
}
