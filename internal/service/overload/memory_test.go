package overload_test

import (
	"runtime"
	"testing"

	"github.com/coxswain-io/coxswain/internal/service/overload"
)

// Memory is low from two thirds of the limit on, until a tenth of that is free again; what the data has grown or shrunk by since the last
// collection counts.
func TestMemoryIsLowUntilThereIsClearlyMore(t *testing.T) {
	var m overload.Memory
	for i, step := range []struct {
		collections, live, data uint64
		used                    uint64
		low                     bool
	}{
		{1, 500, 100, 500, false},
		{1, 500, 190, 590, false},
		{1, 500, 200, 600, true},
		{1, 500, 150, 550, true},
		{2, 541, 150, 541, true}, // the collection has found a little less
		{2, 541, 148, 539, false},
		{2, 541, 208, 599, false},
		{3, 620, 208, 620, true},
		{3, 620, 0, 412, false},
		{4, 10, 0, 10, false},
	} {
		was := m.Low()
		changed := m.Look(900, step.data, overload.Heap{Collections: step.collections, Live: step.live})
		if used, room := m.Used(); used != step.used || room != 600 || m.Low() != step.low || changed != (was != step.low) {
			t.Errorf("step %d: used %d of %d, low %v, changed %v; want used %d, low %v", i, used, room, m.Low(), changed, step.used, step.low)
		}
	}
	if !m.Look(900, 0, overload.Heap{Collections: 5, Live: 700}) || !m.Look(0, 0, overload.Heap{Collections: 5, Live: 700}) || m.Low() {
		t.Error("without a limit memory is still low")
	}
}

func TestAHeapHasWhatIsInUse(t *testing.T) {
	const size = 50 << 20
	runtime.GC()
	before := overload.ReadHeap()
	data := make([]byte, size)
	runtime.GC()
	after := overload.ReadHeap()
	runtime.KeepAlive(data)
	if after.Collections <= before.Collections || after.Live < before.Live+size-1<<20 {
		t.Errorf("with 50 MiB more in use: %+v, then %+v", before, after)
	}
}
