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
var comparedReleases = []string{level11Release, level10Release}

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
	compare(t, parseSeeds(t, *seedList), newScenario, versions[0], versions[1:])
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

// repetitions is how often a workload that the candidate did not serve is run again. Clients have
// deadlines, which a busy machine can make any version miss once.
const repetitions = 2

// compare requires the candidate to serve each workload that one of the releases serves.
func compare[W runner](t *testing.T, seeds []uint64, draw func(seed uint64) W, candidate version, releases []version) {
	var compared, unserved, regressed, unconfirmed []uint64
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w := draw(seed)
			t.Logf("%+v", w)
			serves := func(v version) (ok bool) {
				began := time.Now()
				var err error
				if !t.Run(v.name, func(t *testing.T) { err = w.run(t, v) }) { // its cleanups stop the processes
					t.FailNow()
				}
				if took := time.Since(began).Round(time.Second); err != nil {
					t.Logf("%s did not serve it (%v):\n%v", v.name, took, err)
				} else {
					t.Logf("%s served it (%v)", v.name, took)
				}
				return err == nil
			}
			served := serves(candidate)
			release := slices.IndexFunc(releases, serves)
			if release < 0 {
				unserved = append(unserved, seed)
				return
			}
			compared = append(compared, seed)
			if served {
				return
			}
			for range repetitions {
				if !serves(candidate) {
					regressed = append(regressed, seed)
					t.Fatalf("regression: %s serves this workload, and %s does not", releases[release].name, candidate.name)
				}
			}
			unconfirmed = append(unconfirmed, seed)
		})
	}
	t.Logf("%d of %d seeds were compared; no release served %v; regressions: %v; failed once and never again: %v",
		len(compared), len(seeds), unserved, regressed, unconfirmed)
	if len(compared) == 0 {
		t.Error("no release served any workload")
	}
}
