package server

import (
	"context"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/consensus"
)

// leaderLog is the log of a leader, as far as it tells how far the members are.
type leaderLog struct {
	Log
	applied, follower uint64
}

func (l *leaderLog) IsLeader() bool { return true }
func (l *leaderLog) Status() consensus.Status {
	return consensus.Status{Applied: l.applied, Members: map[uint64]string{1: "a:1", 2: "b:1"}}
}
func (l *leaderLog) MemberLevels(context.Context) []consensus.MemberLevel {
	return []consensus.MemberLevel{{ID: 2, Report: (&health.Report{Applied: l.follower}).Marshal()}, {ID: 3, Report: (&health.Report{}).Marshal()}}
}

// A member is behind if it twice lacks what the leader had ten seconds before. Server 3 has no vote yet, and is expected to be.
func TestTheLeaderFindsMembersThatAreFarBehind(t *testing.T) {
	raft := &leaderLog{}
	s := &monitor{env: testEnv(Config{}), raft: &raftLog{Log: raft}}
	var l laggards
	now := time.Now()
	for i, step := range []struct {
		applied, follower uint64
		behind            bool
	}{
		{100, 10, false}, {200, 90, false}, {300, 150, true}, {400, 299, true}, {500, 401, false}, {600, 10, false}, {700, 600, false},
	} {
		raft.applied, raft.follower = step.applied, step.follower
		s.checkMembers(t.Context(), now.Add(time.Duration(i)*behindMax), &l)
		since, behind := s.problems.Has(health.MemberBehind, 2)
		if behind != step.behind || behind && !since.Equal(now) || len(s.problems.Current()) > 1 {
			t.Errorf("look %d: behind %v since %v, want %v: %+v", i, behind, since, step.behind, s.problems.Current())
		}
	}
}
