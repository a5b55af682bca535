//go:build interop

package dropin

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
)

// TestInteropRaiseDuringTakeOver upgrades a cluster that is armed to take over from ZooKeeper. Old
// data is raised to the floor in that phase. The latest release is already there, and is raised to
// the newest level instead; the others reach that level between the switch and the hand-back.
func TestInteropRaiseDuringTakeOver(t *testing.T) {
	const floorLevel, newestLevel = 16, 17
	starts := []struct {
		commit string
		level  uint64
	}{{releases.Level8, 8}, {releases.V09, 14}, {releases.Latest, floorLevel}} // level 8 introduced take-overs
	for _, start := range starts {
		releases.Binaries(t, start.commit) // before the ensemble's deadline starts
	}
	e := newEnsemble(t, layout{voters: 3})
	verify := e.startGoClient()
	for _, start := range starts {
		for _, m := range e.machines {
			m.coxswain = filepath.Join(releases.Binaries(t, start.commit), "coxswain")
		}
		v := e.newMove(e.leader())
		e.awaitLevel(start.level)
		v.follow = v.source.operate("follow")
		v.follow.awaitOutput("Phase: ")
		retireAndStop(v.first)
		v.follow.awaitOutput("Phase: armed")
		verify("arming")

		v.follow.stop(os.Kill)
		for _, m := range e.machines {
			m.coxswain = ""
			if start.commit == releases.Latest {
				restartServers(m)
			}
		}
		if start.commit != releases.Latest {
			restartServers(e.machines...)
		}
		v.follow = v.source.operate("follow")
		v.follow.awaitOutput("Phase: armed")
		e.awaitLevel(floorLevel)
		raise := func(phase migration.Phase) {
			v.source.awaitPhase(phase)
			e.run(*binary, "members", "level", fmt.Sprint(newestLevel), "--data-dir", v.source.dataDir())
			e.awaitLevel(newestLevel)
		}
		if start.commit == releases.Latest {
			raise(migration.Armed)
		}
		verify(fmt.Sprint("the upgrade from level ", start.level))

		v.source.retire()
		v.source.stopRetired(syscall.SIGTERM)
		v.follow.awaitExit(0, "has taken over")
		retireAndStop(v.last)
		verify("the switch")
		if start.commit != releases.Latest {
			raise(migration.Serving)
			verify("the raise")
		}
		v.returnBy("hand-back")
		verify("the hand-back")
	}
}

// awaitLevel waits until every server is at the given feature level.
func (e *ensemble) awaitLevel(level uint64) {
	e.Helper()
	for _, m := range e.machines {
		e.await(fmt.Sprintf("server %d to be at level %d", m.id, level), func() bool {
			var status struct{ Level uint64 }
			return m.admin(http.MethodGet, "/status", nil, &status) && status.Level == level
		})
	}
}
