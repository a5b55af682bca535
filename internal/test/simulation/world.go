package simulation

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/test/checker/tap"
	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
	"github.com/coxswain-io/coxswain/internal/test/support/overlay/probe"
)

// world is what the clusters of a run share: the seed's choices, the clients and the result.
type world struct {
	rng     *rand.Rand
	trace   *trace
	verbose io.Writer // may be nil
	result  *Result

	clusters    []*cluster
	clients     *network
	clientHosts []string
	order       *tap.Monitor // of the frames on native connections
	preemption  preemption
	longZxids   bool // a cluster's zxids are ahead of the clock, so a break cannot keep them short

	jobIDs map[string]bool // the names of all items in briefQueuePath
}

// newWorld must be called first in the bubble.
func newWorld(cfg Config, result *Result) *world {
	simSeed(cfg.Seed)
	rng := rand.New(rand.NewPCG(cfg.Seed, 0))
	time.Sleep(time.Until(epoch) + time.Duration(rng.IntN(1e6)))
	reseedDragonboat()
	w := &world{rng: rng, trace: newTrace(cfg.Trace), verbose: cfg.Verbose, result: result, preemption: newPreemption(rng)}
	w.jobIDs = map[string]bool{}
	w.order = tap.NewMonitor(0, 0)
	probe.Reached = w.count
	w.clients = newNetwork(memnet.Config{Rand: rng, Window: windowBytes, Arrived: w.trace.bytes}, wireDelay)
	return w
}

// epoch is when runs begin. Servers take a bubble's own date for a clock that was never set.
var epoch = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func oneOf[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// oneIn returns true with a probability of 1/n.
func (w *world) oneIn(n int) bool { return w.rng.IntN(n) == 0 }

// about draws a duration with the given mean.
func (w *world) about(mean time.Duration) time.Duration {
	return time.Duration(1 + min(w.rng.ExpFloat64(), 6)*float64(mean))
}

// wait reports whether d has passed before ctx was done.
func wait(ctx context.Context, d time.Duration) bool { return sleep.For(ctx, d) == nil }

// newClientHost adds a machine for clients, which faults can affect.
func (w *world) newClientHost() string {
	host := fmt.Sprintf("client-%d", len(w.clientHosts))
	w.clientHosts = append(w.clientHosts, host)
	return host
}

// count counts an operation or a situation.
func (w *world) count(what string) { w.result.Counts[what]++ }

// note counts and traces a fault or a milestone.
func (w *world) note(what string, numbers ...uint64) {
	w.count(what)
	w.trace.note(what, numbers...)
	if w.verbose != nil {
		fmt.Fprintf(w.verbose, "%v === %s %v\n", time.Since(w.trace.start), what, numbers)
	}
}

// fail records a violation. Later ones are mostly consequences, so only a few are kept.
func (w *world) fail(format string, args ...any) {
	if len(w.result.Violations) < violationsMax {
		w.note("violation")
		text := strings.ReplaceAll(fmt.Sprintf(format, args...), "\x00", `\x00`) // keys and data have them
		w.result.Violations = append(w.result.Violations, fmt.Sprintf("at %v: %s", time.Since(w.trace.start), text))
	}
}

func (w *world) failed() bool { return len(w.result.Violations) > 0 }

// close stops everything.
func (w *world) close() {
	if err := w.order.Err(); err != nil {
		w.fail("W1: %v", err)
	}
	w.result.Simulated = time.Since(w.trace.start)
	for _, c := range w.clusters {
		c.stop()
		c.peers.Close()
	}
	w.clients.Close()
	time.Sleep(lingerMax)
}
