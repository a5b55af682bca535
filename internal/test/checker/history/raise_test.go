package history

import (
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

func TestContainerBecomesPersistentOnlyWithDataSetAndRaise(t *testing.T) {
	for _, raised := range []bool{false, true} {
		for _, isSet := range []bool{false, true} {
			s := story{History{Raised: raised}}
			container := created("/a", 1, "x")
			container.Stat.Kind = client.KindContainer
			s.call(1, 0, 1, Input{Kind: Create, Path: "/a", Data: []byte("x"), Mode: client.KindContainer}, container)
			stat := container.Stat
			if isSet {
				stat = version(stat, 2, 1, "x")
				s.call(1, 2, 3, set("/a", "x"), Output{Zxid: 2, Stat: stat})
			}
			stat.Kind = client.KindPersistent
			s.call(1, 4, 5, get("/a"), Output{Zxid: stat.Mzxid, Stat: stat, Data: []byte("x")})
			report := CheckHistory(&s.h, time.Minute)
			if err := report.Err(); (err == nil) != (raised && isSet) {
				t.Errorf("raised %t, data set %t: got %v", raised, isSet, err)
			}
		}
	}
}
