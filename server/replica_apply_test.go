package server

import (
	"testing"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
)

// This test needs the real clock, because virtual time stands still while Apply runs.
func TestReplayTimeCoversOnlyCommands(t *testing.T) {
	config := Config{DataDir: t.TempDir()}
	if _, err := config.Check(); err != nil {
		t.Fatal(err)
	}
	s := newServer(newEnv(config), new(listeners))
	r, replayTime := s.replica, s.logConfig(nil).ReplayTime

	r.spareDisk = func() uint64 { return 1 << 40 }
	var commands state.Batch
	commands.Beat(1, false)
	commands.Raise(feature.First, state.LevelNewest, state.ClusterID{1})
	commands.Open(1, session.Secret{1}, 60_000, "", nil)
	r.Apply([]consensus.Entry{{Index: 1, Cmd: commands.Entry(nil, state.Header{Server: 9, Boot: 1, Number: 1})}})
	if replayTime() <= 0 {
		t.Errorf("three commands took %v", replayTime())
	}
	r.Apply(nil)
	if replayTime() != 0 {
		t.Errorf("an Apply without commands took %v", replayTime())
	}
}
