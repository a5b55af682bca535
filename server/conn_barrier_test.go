package server

import (
	"testing"

	"github.com/coxswain-io/coxswain/internal/consensus"
)

// barrierCounter is a log whose barriers the test completes.
type barrierCounter struct {
	Log
	requested int
}

func (l *barrierCounter) Barrier(consensus.Waiter) { l.requested++ }

func TestBarriersOfOneConnectionOverlap(t *testing.T) {
	b, log := notStarted(), new(barrierCounter)
	b.raft, b.replica = &raftLog{Log: log}, newReplica(b.env, applyTargets{})
	c := newConn(b, nil, newNativeConn)
	for _, position := range []uint64{1, 1, 4} {
		c.barrier.wanted = position
		c.requestBarrier()
	}
	if log.requested != 2 {
		t.Fatalf("%d barriers in flight, want 2", log.requested)
	}
	for _, want := range []uint64{1, 4} {
		c.BarrierDone(false, nil)
		if c.barrier.confirmed != want {
			t.Errorf("reads confirmed up to %d, want %d", c.barrier.confirmed, want)
		}
	}
}
