//go:build deterministic

package simulation

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

var (
	runs       = flag.Int("simulation.runs", 5, "number of seeds for each test")
	seed       = flag.Uint64("simulation.seed", 0, "first seed (0: random)")
	operations = flag.Int("simulation.operations", 400, "approximate number of client operations per run")
	watchful   = flag.Bool("simulation.watchful", false, "most operations set watches")
	twice      = flag.Int("simulation.twice", 0, "run this many of the seeds twice and compare their traces")
	traceFile  = flag.String("simulation.trace", "", "write every event to this `file`, given by its absolute path")
	verbose    = flag.Bool("simulation.verbose", false, "print the faults and the log's messages")
	child      = flag.Bool("simulation.child", false, "internal: make one run in this process")
)

// TestLog runs the log alone and checks Raft's invariants and liveness.
func TestLog(t *testing.T) {
	overSeeds(t, RunLog, "writes", "reads")
}

// TestHistories runs whole servers and checks what their clients observe.
func TestHistories(t *testing.T) {
	overSeeds(t, RunServers, "sessions")
}

// resultPrefix begins the line on which a child process reports.
const resultPrefix = "result "

// overSeeds makes each run in its own process, -test.parallel at a time. The test fails if no run
// counts one of the required things.
func overSeeds(t *testing.T, run func(*testing.T, Config) *Result, required ...string) {
	if *child {
		runHere(t, run)
		return
	}
	first := *seed
	if first == 0 {
		first = uint64(rand.Uint32()) + 1
	}
	total := &tally{counts: map[string]int{}, traces: map[string]bool{}}
	var failed bool // stops further runs under -failfast
	t.Run("seeds", func(seeds *testing.T) {
		for i := range *runs {
			seeds.Run(fmt.Sprint(first+uint64(i)), func(one *testing.T) {
				one.Parallel()
				if total.locked(func() bool { return failed }) && flag.Lookup("test.failfast").Value.String() == "true" {
					return
				}
				checkSeed(one, t.Name(), first+uint64(i), i < *twice, total)
				total.locked(func() bool { failed = failed || one.Failed(); return failed })
			})
		}
	})
	fmt.Printf("%s: %v\n", t.Name(), total)
	for _, what := range required {
		if total.counts[what] == 0 && *runs > 1 {
			t.Errorf("no run had any %s", what)
		}
	}
}

func checkSeed(t *testing.T, test string, seed uint64, twice bool, total *tally) {
	result := runApart(t, test, seed)
	if result != nil {
		for _, violation := range result.Violations {
			t.Error(violation)
		}
		if !total.add(result) {
			t.Error("another seed gave the same trace")
		}
	}
	if twice && !t.Failed() {
		if again := runApart(t, test, seed); again != nil && again.Trace != result.Trace {
			t.Errorf("the seed gave trace %s and then %s", result.Trace, again.Trace)
		}
		total.locked(func() bool { total.repeated++; return true })
	}
	if t.Failed() {
		t.Logf("to repeat: make simulate TESTS=%s SEED=%d RUNS=1 FLAGS='-simulation.operations=%d -simulation.watchful=%t -simulation.verbose'",
			test, seed, *operations, *watchful)
	}
}

// runApart makes a run in a new process. It returns nil, and fails t, if the run does not finish.
func runApart(t *testing.T, test string, seed uint64) *Result {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program, "-test.run=^"+test+"$", "-test.timeout=5m", "-simulation.child",
		fmt.Sprint("-simulation.seed=", seed), fmt.Sprint("-simulation.operations=", *operations),
		fmt.Sprint("-simulation.watchful=", *watchful), fmt.Sprint("-simulation.verbose=", *verbose), "-simulation.trace="+*traceFile)
	// The environment and the program's name would shift heap addresses.
	cmd.Args[0], cmd.Env, cmd.Dir = "simulation", []string{"GOMAXPROCS=1", "GOGC=off"}, t.TempDir()
	out, err := cmd.CombinedOutput()
	before, line, _ := bytes.Cut(out, []byte("\n"+resultPrefix))
	result := new(Result)
	if err == nil {
		err = json.NewDecoder(bytes.NewReader(line)).Decode(result)
	}
	if err != nil {
		t.Errorf("%v\n%s", err, out)
		return nil
	}
	os.Stdout.Write(before)
	return result
}

func runHere(t *testing.T, run func(*testing.T, Config) *Result) {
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
	mu                     sync.Mutex
	runs, failed, repeated int
	simulated, recovery    time.Duration
	counts                 map[string]int
	traces                 map[string]bool
}

func (s *tally) locked(f func() bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return f()
}

// add reports whether r's trace is new.
func (s *tally) add(r *Result) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.runs++
	s.failed += min(len(r.Violations), 1)
	s.simulated, s.recovery = s.simulated+r.Simulated, max(s.recovery, r.Recovery)
	for what, n := range r.Counts {
		s.counts[what] += n
	}
	s.traces[r.Trace] = true
	return len(s.traces) == s.runs
}

func (s *tally) String() string {
	var counts []string
	for _, what := range slices.Sorted(maps.Keys(s.counts)) {
		counts = append(counts, fmt.Sprintf("%s %d", what, s.counts[what]))
	}
	return fmt.Sprintf("%d runs, %d with violations, %d repeated, %v simulated, slowest recovery %v; %s",
		s.runs, s.failed, s.repeated, s.simulated.Round(time.Second), s.recovery.Round(time.Millisecond), strings.Join(counts, ", "))
}
