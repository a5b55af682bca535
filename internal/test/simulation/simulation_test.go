//go:build deterministic

package simulation

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

var (
	runs       = flag.Int("simulation.runs", 5, "number of seeds for each test")
	seed       = flag.Uint64("simulation.seed", 0, "first seed (0: random)")
	operations = flag.Int("simulation.operations", 500, "approximate number of client operations per run")
	watchful   = flag.Bool("simulation.watchful", false, "most operations set watches")
	twice      = flag.Int("simulation.twice", 0, "run this many of the seeds twice and compare their traces")
	traceFile  = flag.String("simulation.trace", "", "write every event to this `file`, given by its absolute path")
	verbose    = flag.Bool("simulation.verbose", false, "print the faults and the log's messages")
	failFast   = flag.Bool("simulation.failfast", false, "stop at the first seed that fails, and require no situations")
	shift      = flag.Int("simulation.shift", 0, "internal: move the heap by this many objects of each size")
	child      = flag.Bool("simulation.child", false, "internal: make one run in this process")
)

// TestLog runs the log alone and checks Raft's invariants and liveness.
func TestLog(t *testing.T) {
	overSeeds(t, *runs, RunLog, logSituations...)
}

// TestHalfFailures requires progress while one server or connection is half broken.
func TestHalfFailures(t *testing.T) {
	overSeeds(t, *runs, RunHalfFailure)
}

// TestHistories runs whole servers and checks what their clients observe.
func TestHistories(t *testing.T) {
	overSeeds(t, *runs, RunServers, serverSituations...)
}

// TestLargeWrites is TestHistories with large writes on narrow links.
func TestLargeWrites(t *testing.T) {
	overSeeds(t, (*runs+1)/2, RunLargeWrites, largeWriteSituations...)
}

// TestCatchUp makes followers load snapshots while their clients stay connected.
func TestCatchUp(t *testing.T) {
	overSeeds(t, (*runs+1)/2, RunCatchUp, catchUpSituations...)
}

// TestStandby runs two clusters with a mirror between them, and restores a backup.
func TestStandby(t *testing.T) {
	overSeeds(t, (*runs+1)/2, RunStandby, standbySituations...)
}

// TestRaise raises the feature level under faults, while clients use the recipes that it changes.
func TestRaise(t *testing.T) {
	overSeeds(t, (*runs+4)/5, RunRaise, raiseSituations...)
}

// TestStandbyRaise is TestStandby with a raise of both clusters' feature level.
func TestStandbyRaise(t *testing.T) {
	overSeeds(t, (*runs+9)/10, RunStandbyRaise, "raised beside a mirror")
}

// TestExpiry checks that everything expires on time, at each pace.
func TestExpiry(t *testing.T) {
	overSeeds(t, max(*runs/10, len(paces)), RunExpiry)
}

func TestLongTTLOnSlowLinks(t *testing.T) { testLongTTL(t, SlowLinks) }
func TestLongTTLOnSlowDisks(t *testing.T) { testLongTTL(t, SlowDisks) }

func TestLongTTLWithStalls(t *testing.T) {
	overSeeds(t, 1+*runs/500, func(t *testing.T, cfg Config) *Result { return RunLongTTLWithStalls(t, cfg, time.Hour) })
}

func testLongTTL(t *testing.T, p Pace) {
	overSeeds(t, 1+*runs/500, func(t *testing.T, cfg Config) *Result { return RunLongTTL(t, cfg, p, time.Hour) })
}

// resultPrefix begins the line on which a child process reports.
const resultPrefix = "result "

// failuresMax ends a test early, since a bug usually fails many seeds.
const failuresMax = 5

// overSeeds makes n runs in order, each in its own process and one per processor at a time. A
// campaign fails if one of the required situations occurs in no run.
func overSeeds(t *testing.T, n int, run func(*testing.T, Config) *Result, required ...string) {
	if *child {
		runHere(t, run)
		return
	}
	first := cmp.Or(*seed, uint64(rand.Uint32())+1)
	total := &tally{counts: map[string]int{}, traces: map[string]bool{}}
	var failures atomic.Int32
	var running errgroup.Group
	running.SetLimit(runtime.GOMAXPROCS(0))
	for i := range n {
		running.Go(func() error {
			if failures.Load() >= failuresMax || *failFast && t.Failed() {
				return nil
			}
			seed := first + uint64(i)
			if err := checkSeed(t, seed, i < *twice, total); err != nil {
				failures.Add(1)
				t.Errorf("seed %d: %v\nto repeat: make simulate TESTS=%s SEED=%[1]d RUNS=1 FLAGS='-simulation.operations=%[4]d -simulation.watchful=%t -simulation.verbose'",
					seed, err, t.Name(), *operations, *watchful)
			}
			return nil
		})
	}
	running.Wait()
	fmt.Printf("%s: %d failed, %v\n", t.Name(), failures.Load(), total)
	for _, what := range required {
		if total.counts[what] == 0 && *runs >= campaignRuns && failures.Load() == 0 && !*failFast {
			t.Errorf("no run had the situation %q", what)
		}
	}
}

func checkSeed(t *testing.T, seed uint64, twice bool, total *tally) error {
	result, err := runApart(t, seed, 0)
	if err != nil {
		return err
	}
	if len(result.Violations) > 0 {
		return errors.New(strings.Join(result.Violations, "\n"))
	}
	if twice {
		again, err := runApart(t, seed, 1+int(seed%7))
		if err != nil {
			return err
		}
		if again.Trace != result.Trace {
			return fmt.Errorf("the seed gave trace %s and then %s", result.Trace, again.Trace)
		}
		result.CPU += again.CPU
		result.Counts["runs with the same trace twice"]++
	}
	return total.add(result)
}

// runApart makes a run in a new process.
func runApart(t *testing.T, seed uint64, shift int) (*Result, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(scratchDir(), "simulation")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	cmd := exec.CommandContext(t.Context(), program, "-test.run=^"+t.Name()+"$", "-test.timeout=5m", "-simulation.child",
		fmt.Sprint("-simulation.shift=", shift),
		fmt.Sprint("-simulation.seed=", seed), fmt.Sprint("-simulation.operations=", *operations),
		fmt.Sprint("-simulation.watchful=", *watchful), fmt.Sprint("-simulation.verbose=", *verbose), "-simulation.trace="+*traceFile)
	cmd.Env, cmd.Dir = []string{"GOMAXPROCS=1", "GOGC=off"}, dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%s (%w)\n%s", firstComplaint(out), err, out)
	}
	logged, line, _ := bytes.Cut(out, []byte("\n"+resultPrefix))
	os.Stdout.Write(logged)
	result := &Result{CPU: cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()}
	return result, json.NewDecoder(bytes.NewReader(line)).Decode(result)
}

// scratchDir returns the parent of the runs' directories, or "" for the default. A memory file system
// saves a tenth of the CPU time, but a container's is often too small.
func scratchDir() string {
	const dir, freeBytesMin = "/dev/shm", 1 << 30
	var fs syscall.Statfs_t
	if os.Getenv("TMPDIR") != "" || syscall.Statfs(dir, &fs) != nil || fs.Bavail*uint64(fs.Bsize) < freeBytesMin {
		return ""
	}
	return dir
}

// complaint matches a line with which a test, the runtime or a hung run reports a failure.
var complaint = regexp.MustCompile(`(?m)^(\s+\w+\.go:\d+|panic|fatal error|P12): .*`)

// firstComplaint returns the line of a child's output that says why it has failed.
func firstComplaint(out []byte) string {
	return cmp.Or(string(bytes.TrimSpace(complaint.Find(out))), "the run has crashed")
}

// ballast moves the addresses of a second run, on which its trace must not depend.
var ballast [][]*byte

func runHere(t *testing.T, run func(*testing.T, Config) *Result) {
	for i := range *shift * 256 {
		ballast = append(ballast, make([]*byte, 1+i%256))
	}
	cfg := Config{Seed: *seed, Operations: *operations, Watchful: *watchful}
	if *verbose {
		cfg.Verbose = os.Stdout
	}
	if *traceFile != "" {
		f, err := os.Create(*traceFile)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		cfg.Trace = f
	}
	line, err := json.Marshal(run(t, cfg))
	if err != nil {
		t.Fatal(err)
	}
	fmt.Printf("\n%s%s\n", resultPrefix, line)
}

// tally adds up results.
type tally struct {
	mu                       sync.Mutex
	simulated, recovery, cpu time.Duration
	counts                   map[string]int
	traces                   map[string]bool
}

func (s *tally) add(r *Result) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.traces[r.Trace] {
		return errors.New("another seed gave the same trace")
	}
	s.traces[r.Trace] = true
	s.simulated, s.recovery = s.simulated+r.Simulated, max(s.recovery, r.Recovery)
	s.cpu += r.CPU
	for what, n := range r.Counts {
		s.counts[what] += n
	}
	return nil
}

func (s *tally) String() string {
	var counts []string
	for _, what := range slices.Sorted(maps.Keys(s.counts)) {
		counts = append(counts, fmt.Sprintf("%s %d", what, s.counts[what]))
	}
	return fmt.Sprintf("%d clean runs, %v simulated in %v of CPU time, slowest recovery %v; %s",
		len(s.traces), s.simulated.Round(time.Second), s.cpu.Round(time.Second), s.recovery.Round(time.Millisecond), strings.Join(counts, ", "))
}
