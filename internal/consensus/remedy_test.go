package consensus

import (
	"strings"
	"testing"
)

func TestDamageRemedyDependsOnMembers(t *testing.T) {
	const self = "127.0.0.1:1"
	for want, id := range map[string]*identity{
		"restore FILE --replace":           {Replica: 1, RaftAddr: self, Members: map[uint64]string{1: self}},
		"coxswain members remove 1":        {Replica: 1, RaftAddr: self, Members: map[uint64]string{1: self, 2: "127.0.0.1:2"}},
		"if it is a cluster's only server": {Replica: 1, RaftAddr: self, Joined: true},
	} {
		if got := (&dataDir{path: t.TempDir(), identity: id}).damageRemedy(); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
