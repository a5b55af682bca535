package memlimit

import "testing"

func TestAbsentWatchesExpireBesideBusyOnes(t *testing.T) {
	var a AbsentWatches
	a.Measure(5000)
	a.Leave(1000)
	for _, want := range []int64{1000, 0} {
		a.Age()
		for range 100 {
			a.Leave(50)
			a.Take(50)
		}
		if got := a.Measure(4000); got != want {
			t.Errorf("%d bytes are kept, want %d", got, want)
		}
	}
}

func TestAbsentWatchesYieldToOtherClients(t *testing.T) {
	var a AbsentWatches
	a.Measure(5000)
	a.Leave(1000)
	for resident, want := range map[int64]int64{3000: 1000, 4000: 1000, 4700: 300, 5000: 0} {
		if got := a.Measure(resident); got != want {
			t.Errorf("with %d bytes in use, %d are kept, want %d", resident, got, want)
		}
	}
}
