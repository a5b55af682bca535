package state

import (
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

func TestRaiseSecuredAppliesOnlyToNewClusterAtItsLevel(t *testing.T) {
	for name, c := range map[string]struct {
		levels []Level // successive raises; only the last one asks for logins
		want   bool
	}{
		"new":                    {[]Level{LevelNewest}, true},
		"new at floor":           {[]Level{LevelFloor}, true},
		"too old":                {[]Level{feature.SecuredStart - 1}, false},
		"upgraded":               {[]Level{LevelFloor, LevelNewest}, false},
		"empty, below the floor": {[]Level{feature.Founded, LevelFloor}, false},
	} {
		s := New()
		for i, to := range c.levels {
			var b Batch
			if i < len(c.levels)-1 {
				b.Raise(s.Level(), to, ClusterID{1})
			} else {
				b.RaiseSecured(s.Level(), to, ClusterID{1}, "operator")
			}
			s.Begin(b.Entry(nil, Header{Server: 1, Boot: 1}))
			s.Step()
		}
		admin := s.CallerOf(access.Identity{User: "operator"}).Administrator()
		if required := s.Access().Required(); required != c.want || admin != c.want || s.Level() != c.levels[len(c.levels)-1] {
			t.Errorf("%s: level %d, logins required %t, operator is an administrator %t", name, s.Level(), required, admin)
		}
	}
}
