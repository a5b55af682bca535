package server

import (
	"testing"

	"github.com/coxswain-io/coxswain/internal/consensus"
)

type distantLog struct{ *consensus.Log }

func (distantLog) Window() consensus.Window { return consensus.Window{Entries: 8} }

func TestPipeliningNeedsItsLevel(t *testing.T) {
	log := &raftLog{Log: distantLog{}}
	for serves, want := range map[bool]int{false: 0, true: 8} {
		if got := log.forProposer(func() bool { return serves }).Window().Entries; got != want {
			t.Errorf("at a served level: %t; the window is %d, want %d", serves, got, want)
		}
	}
}
