package memlimit

import (
	"math/rand/v2"
	"testing"

	"github.com/coxswain-io/coxswain/internal/service/overload"
)

// spikeModel is a server with a limit of 96 MiB, of which 64 are usable. The allowance is 3 MiB,
// and writes resume after a spike if half of that is free.
type spikeModel struct {
	Judge
	memory overload.Memory
	heap   overload.Heap
	data   uint64
}

const spikeModelLimit, spikeModelUsable = 96 << 20, 64 << 20

// step writes the given number of bytes unless that is rejected, and then measures the memory.
func (s *spikeModel) step(write, other uint64) {
	if !s.Full {
		s.data += write
	}
	s.heap = overload.Heap{Collections: s.heap.Collections + 1, Live: s.data + other}
	s.memory.Look(spikeModelLimit, s.data, s.heap)
	used, usable := s.memory.Used()
	s.Update(Reading{Limit: spikeModelLimit, Usable: usable, Used: used, Data: s.data, Low: s.memory.Low()})
}

// Spikes rise and fall at any pace, and with any writes.
func TestMemoryJudgeModel(t *testing.T) {
	const writeMax, base = 200 << 10, 4 << 20
	for seed := range uint64(500) {
		rng := rand.New(rand.NewPCG(seed, 0))
		s := spikeModel{data: 50<<20 + rng.Uint64N(10<<20)}
		s.step(0, base)
		for range 5 {
			height, steps, write := rng.Uint64N(24<<20), 1+rng.Uint64N(20), rng.Uint64N(writeMax)
			for i := range 2*steps + 1 {
				s.step(write, base+height*min(i, 2*steps-i)/steps)
				if Critical(s.heap.Live, spikeModelLimit) && !s.Full {
					t.Fatalf("seed %d: writes are accepted with %d bytes in use", seed, s.heap.Live)
				}
				if s.data+base >= spikeModelUsable+writeMax {
					t.Fatalf("seed %d: the data has grown to %d bytes", seed, s.data)
				}
			}
			if free := spikeModelUsable - int64(s.heap.Live); s.Full && free >= 3<<20/2 {
				t.Fatalf("seed %d: writes are rejected after a spike, with %d bytes free", seed, free)
			}
		}
	}
}

// Deleting a tenth of the usable memory resumes writes, even if the last writes have overshot.
func TestMemoryJudgeKeepsTheHysteresisForData(t *testing.T) {
	const base, recovery = 4 << 20, spikeModelUsable / RecoveryShare
	for _, overshoot := range []uint64{0, 1 << 20, 4 << 20} {
		s := spikeModel{data: 59 << 20}
		s.step(0, base)
		s.step(1<<20+overshoot, base)
		for least := s.data - recovery; s.data > least; s.data -= min(100<<10, s.data-least) {
			s.step(0, base)
			if !s.Full {
				t.Fatalf("overshoot %d: writes resumed with %d bytes left to delete", overshoot, s.data-least)
			}
		}
		s.step(0, base)
		if s.Full {
			t.Errorf("overshoot %d: writes did not resume", overshoot)
		}
	}
}
