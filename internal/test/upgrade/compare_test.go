//go:build linux

package upgrade_test

import (
	"flag"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/releases"
)

var seedList = flag.String("upgrade.seeds", "", "the workloads of TestServesWhatReleasesServed, such as 1-50 or 3,17")

// TestServesWhatReleasesServed runs ordinary applications under ordinary conditions.
func TestServesWhatReleasesServed(t *testing.T) {
	if *seedList == "" {
		t.Skip("needs root, haproxy, Python and Node; run make suite NAME=releases")
	}
	undecided := compare(t, parseSeeds(t, *seedList), drawWorkload, todaysVersion(t), releasedVersion(t, releases.Latest))
	if len(undecided) > 0 { // a release that failed by chance would hide a regression
		t.Errorf("no version served seeds %v; fix this source or the scenarios", undecided)
	}
}

// drawWorkload returns an incident for every second seed above 60. Lower seeds must stay the same,
// because they reproduce regressions.
func drawWorkload(seed uint64) runner {
	if seed > 60 && seed%2 == 1 {
		return newIncident(seed)
	}
	return newScenario(seed)
}

func parseSeeds(t *testing.T, list string) (seeds []uint64) {
	for part := range strings.SplitSeq(list, ",") {
		bounds := strings.SplitN(part, "-", 2)
		first, err := strconv.ParseUint(bounds[0], 10, 64)
		check(t, err)
		last, err := strconv.ParseUint(bounds[len(bounds)-1], 10, 64)
		check(t, err)
		for seed := first; seed <= last; seed++ {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

// A runner runs a workload on new servers. It returns nil if they served all of it within their
// memory limit.
type runner interface {
	run(*testing.T, version) error
}

// compare requires the candidate to serve each workload that the release serves. It runs the release
// only where the candidate fails, and returns the seeds that neither has served.
func compare[W runner](t *testing.T, seeds []uint64, draw func(seed uint64) W, candidate, release version) (undecided []uint64) {
	var served, regressed, unconfirmed []uint64
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w := draw(seed)
			t.Logf("%+v", w)
			serves := func(v version) bool { return attempt(t, w, v) == nil }
			err := attempt(t, w, candidate)
			if excusable(err) && serves(candidate) && serves(candidate) {
				unconfirmed, err = append(unconfirmed, seed), nil
			}
			switch {
			case err == nil:
				served = append(served, seed)
			case serves(release):
				regressed = append(regressed, seed)
				t.Errorf("regression: %s serves this workload, and %s does not", release.name, candidate.name)
			default:
				undecided = append(undecided, seed)
			}
		})
	}
	t.Logf("%d of %d seeds were served; regressions: %v; neither version served %v; missed a deadline once: %v",
		len(served), len(seeds), regressed, undecided, unconfirmed)
	if len(served) == 0 {
		t.Errorf("%s served no workload", candidate.name)
	}
	return undecided
}

// attempt runs a workload once, and logs the outcome.
func attempt(t *testing.T, w runner, v version) (err error) {
	began := time.Now()
	if !t.Run(v.name, func(t *testing.T) { err = w.run(t, v) }) { // its cleanups stop the processes
		t.FailNow()
	}
	if took := time.Since(began).Round(time.Second); err != nil {
		t.Logf("%s did not serve it (%v):\n%v", v.name, took, err)
	} else {
		t.Logf("%s served it (%v)", v.name, took)
	}
	return err
}
