package migration

import (
	"strings"
	"testing"
)

func TestPausedWithoutAnActiveQuorum(t *testing.T) {
	for _, c := range []struct {
		phase      Phase
		conditions [3]Condition
		want       string // in the advice; empty unless paused
	}{
		{Following, [3]Condition{Active, Idle, Active}, ""},
		{Following, [3]Condition{Idle, Idle, Idle}, "runs on members 1, 2, 3"},
		{Armed, [3]Condition{Active, Active, Fenced}, ""},
		{Armed, [3]Condition{Idle, Idle, Fenced}, "retire and stop member 1 to switch, or make sure that it runs on members 1, 2"},
		{Armed, [3]Condition{Idle, Active, Fenced}, "no quorum"}, // the machine of member 2 is lost
		{Serving, [3]Condition{Fenced, Idle, Fenced}, ""},
	} {
		s := State{Phase: c.phase, Source: 1}
		for i, condition := range c.conditions {
			s.Members = append(s.Members, Member{ID: uint64(i + 1), Voter: true, Verified: true, Condition: condition, Retired: condition == Fenced})
		}
		if s.Paused() != (c.want != "") || !strings.Contains(s.NextStep(), c.want) {
			t.Errorf("%+v: paused is %v, next step %q", c, s.Paused(), s.NextStep())
		}
	}
	if s := (State{Phase: Waiting, Members: []Member{{ID: 1, Voter: true}}}); s.Paused() {
		t.Error("paused before any report")
	}
}
