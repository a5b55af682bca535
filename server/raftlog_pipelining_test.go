package server

import (
	"testing"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
)

type distantLog struct{ *consensus.Log }

func (distantLog) Window() consensus.Window { return consensus.Window{Entries: 8} }

func TestPipeliningNeedsItsLevel(t *testing.T) {
	log := &raftLog{Log: distantLog{}}
	for level, want := range map[state.Level]int{state.LevelPipelined - 1: 0, state.LevelPipelined: 8} {
		if got := log.forProposer(func() state.Level { return level }).Window().Entries; got != want {
			t.Errorf("level %d has a window of %d, want %d", level, got, want)
		}
	}
}
