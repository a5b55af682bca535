//go:build linux

package upgrade_test

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

var (
	seedList  = flag.String("upgrade.seeds", "", "the workloads of TestServesWhatReleasesServed, such as 1-50 or 3,17")
	candidate = flag.String("upgrade.candidate", "", "a release to compare with those before it, instead of this source")
)

// comparedReleases are the releases that have every protocol and client library, newest first.
var comparedReleases = []string{level14Release, release080, level13Release, level12Release, level11Release, level10Release}

// TestServesWhatReleasesServed runs ordinary applications under ordinary conditions.
func TestServesWhatReleasesServed(t *testing.T) {
	if *seedList == "" {
		t.Skip("needs root, haproxy, Python and Node; run make suite NAME=releases")
	}
	var versions []version
	commits := comparedReleases
	if *candidate == "" {
		versions = append(versions, todaysVersion(t))
	} else if i := slices.IndexFunc(commits, func(c string) bool { return strings.HasPrefix(c, *candidate) }); i >= 0 {
		commits = commits[i:]
	} else {
		t.Fatalf("-upgrade.candidate must be one of %v", commits)
	}
	for _, commit := range commits {
		versions = append(versions, releasedVersion(t, commit))
	}
	undecided := compare(t, parseSeeds(t, *seedList), drawWorkload, versions[0], versions[1:])
	if len(undecided) > 0 && *candidate == "" { // a release that failed by chance would hide a regression
		t.Errorf("no version served seeds %v; fix this source or the scenarios", undecided)
	}
}

// drawWorkload returns a finding if the seed belongs to one, and otherwise an incident for every
// second seed above 60. Lower seeds must stay the same, because they reproduce regressions.
func drawWorkload(seed uint64) runner {
	if seed >= firstFinding && seed < firstFinding+uint64(len(findings)) {
		return findings[seed-firstFinding]
	}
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

// compare requires the candidate to serve each workload that one of the releases serves. It returns
// the seeds that no version has served.
func compare[W runner](t *testing.T, seeds []uint64, draw func(seed uint64) W, candidate version, releases []version) (undecided []uint64) {
	var compared, unserved, regressed, unconfirmed []uint64
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w := draw(seed)
			t.Logf("%+v", w)
			serves := func(v version) bool { return attempt(t, w, v) == nil }
			err := attempt(t, w, candidate)
			if excusable(err) && serves(candidate) && serves(candidate) {
				unconfirmed, err = append(unconfirmed, seed), nil
			}
			release := slices.IndexFunc(releases, serves)
			if release < 0 {
				unserved = append(unserved, seed)
				if err != nil {
					undecided = append(undecided, seed)
				}
				return
			}
			compared = append(compared, seed)
			if err != nil {
				regressed = append(regressed, seed)
				t.Errorf("regression: %s serves this workload, and %s does not", releases[release].name, candidate.name)
			}
		})
	}
	t.Logf("%d of %d seeds were compared; no release served %v; regressions: %v; missed a deadline once: %v",
		len(compared), len(seeds), unserved, regressed, unconfirmed)
	if len(compared) == 0 {
		t.Error("no release served any workload")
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
