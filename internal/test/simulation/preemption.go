package simulation

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"time"
)

// preemption chooses where the servers' goroutines are descheduled. A site is a place in the code
// that locks a mutex, or uses an atomic or a channel.
type preemption struct {
	// A site's nth visit pauses with a probability of rate/n. Rare paths, such as a membership
	// change, thus get about as many pauses as the busiest loop.
	rate float64
	// sites is nil for code that is never preempted. Its keys are the low bits of an address, because
	// the overlay makes 64-bit keys slow to hash.
	sites map[uint32]*codeSite
}

type codeSite struct {
	visits int
	slow   bool // it pauses often throughout the run, which widens one window
}

func newPreemption(rng *rand.Rand) preemption {
	return preemption{rate: oneOf(rng, 0, 0.05, 0.3), sites: map[uint32]*codeSite{}}
}

const (
	module     = "github.com/coxswain-io/coxswain/"
	dragonboat = "github.com/lni/dragonboat/v4"
)

var (
	preempted = []string{module + "server", module + "internal/etcd/", module + "internal/service/budget", dragonboat}
	// These hold locks that all simulated processes share, and a paused process may be killed.
	neverPreempted = []string{module + "internal/consensus/loglines", dragonboat + "/logger"}
)

func (w *world) siteAt(pc uintptr) *codeSite {
	s, known := w.preemption.sites[uint32(pc)]
	if known {
		return s
	}
	frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
	contains := func(prefix string) bool { return strings.HasPrefix(frame.Function, prefix) }
	if slices.ContainsFunc(preempted, contains) && !slices.ContainsFunc(neverPreempted, contains) {
		s = &codeSite{slow: w.oneIn(slowSites)}
	}
	w.preemption.sites[uint32(pc)] = s
	return s
}

// preempt may pause the calling goroutine of a server, but only under faults.
func (n *node) preempt(pc uintptr) {
	c := n.cluster
	if !c.disturbed && n.stutters == 0 {
		return
	}
	s := c.siteAt(pc)
	if s == nil {
		return
	}
	s.visits++
	odds := c.preemption.rate / float64(s.visits)
	if s.slow || n.stutters > 0 {
		odds = max(odds, stutterOdds)
	}
	if n.stutters > 0 && s.visits < rareVisits {
		odds = max(odds, rareStutterOdds)
	}
	if c.rng.Float64() >= odds || finalizing() {
		return
	}
	c.count("preemptions")
	pause := oneOf(c.rng, time.Microsecond, c.commitTime(), 4*c.commitTime())
	if !s.slow && n.stutters == 0 && c.oneIn(longPauses) {
		pause = electionTime
	}
	time.Sleep(c.about(pause))
}

// commitTime is about how long a leader waits for an acknowledgement.
func (c *cluster) commitTime() time.Duration { return 2*c.peerDelay + c.syncTime }

// stutter makes the node's goroutines pause often until undo is called.
func (n *node) stutter() (undo func()) {
	n.stutters++
	return func() { n.stutters-- }
}
