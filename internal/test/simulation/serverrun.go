package simulation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/etcd/keyspace"
	"github.com/coxswain-io/coxswain/internal/test/history"
	"github.com/coxswain-io/coxswain/internal/test/workload"
	"github.com/coxswain-io/coxswain/server/state"
)

// serverRun is a run of servers, clients and recipes.
type serverRun struct {
	*servers
	cfg     Config
	workers int
	history *history.History         // nil if the workers took turns at locks
	uses    map[string][]history.Use // if they did
}

// RunServers runs servers under faults and checks what their clients observe.
//
// It needs a deterministic build (see package overlay), Linux, and an empty working directory. It
// changes global state, so a program can make only one run.
func RunServers(t *testing.T, cfg Config) *Result {
	r := &serverRun{cfg: cfg}
	result := simulate(t, cfg, func(_ *testing.T, c *cluster) {
		r.workers = 4 + c.rng.IntN(5)
		r.servers = newServers(c, r.workers+1+zooKeeperClients)
		if !c.found(oneOf(c.rng, 1, 2, 3, 3, 3, 3, 3, 4, 5)) {
			return
		}
		first, last := chooseLevels(c.rng)
		if err := r.raise(first); err != nil {
			c.fail("%v", err)
			return
		}
		r.work(last)
		c.note(fmt.Sprintf("levels %d to %d", first, r.truth.st.Level()))
		r.empties()
		r.converges()
		seen, _ := json.Marshal([]any{r.history, r.uses}) // both consist of plain values
		c.trace.add("history", seen)
	})
	result.Counts["sessions"], result.Counts["expired sessions"] = len(r.truth.fates.ends), r.truth.expired
	for _, violation := range r.judge(result.Counts) {
		result.Violations = append(result.Violations, violation.Error())
	}
	return result
}

// work runs the clients under faults, during which the feature level rises to level.
func (r *serverRun) work(level state.Level) {
	ctx, stop := context.WithCancel(context.Background())
	var faults, foreign sync.WaitGroup
	cfg := workload.Config{
		Seed: r.cfg.Seed, Clients: r.workers, Operations: r.cfg.Operations, Dial: r.dial, Watchful: r.cfg.Watchful,
		Now: func() int64 { return int64(time.Since(r.trace.start)) }, Timeout: sessionTimeout, Think: thinkMean, Rest: restMean,
		Calm: func() {
			stop()
			faults.Wait()
			r.recovers()
		},
	}
	if r.rng.IntN(denseRuns) == 0 {
		cfg.Think, cfg.Rest = cfg.Think/denseTimes, 0
		undo := r.delayTo(r.anyNode(), lateDelay)
		context.AfterFunc(ctx, undo)
	}
	faulty, cancel := context.WithTimeout(ctx, serverFaultsLast)
	defer cancel()
	faults.Go(func() { r.disturb(faulty, slices.Concat(machineFaults, clientFaults), r.rng.IntN(2) == 0) })
	faults.Go(func() { r.raiseUnderFaults(ctx, level, time.Duration(1+r.rng.Int64N(int64(raisePauseMax)))) })
	for i := range r.rng.IntN(zooKeeperClients + 1) {
		foreign.Go(func() { r.useZooKeeper(ctx, r.workers+1+i) })
	}
	if r.rng.IntN(2) == 0 {
		foreign.Go(func() { r.useEtcd(ctx) })
	}
	var err error
	if r.rng.IntN(lockRuns) == 0 {
		cfg.Operations /= lockShare
		r.uses, err = workload.Locks(context.Background(), cfg)
	} else {
		r.history, err = workload.Run(context.Background(), cfg)
	}
	stop() // a workload that fails early does not call Calm
	faults.Wait()
	foreign.Wait()
	if err != nil {
		r.fail("the workload: %v", err)
	}
}

// foreignPrefix begins the paths that are not in the history.
const foreignPrefix = "/other-"

// recovers checks that after the faults a write succeeds, and that no server's proposals are stuck.
func (r *serverRun) recovers() {
	if !r.heals() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), healthyWithin)
	defer cancel()
	c, err := r.dial(ctx, r.workers, client.Config{SessionTimeout: sessionTimeout})
	if err == nil {
		_, _, err = c.Create(ctx, foreignPrefix+"healthy", nil)
		err = errors.Join(err, c.Close(ctx))
	}
	if err != nil {
		r.fail("P12: a write fails after all faults have ended: %v", err)
	}
	for _, n := range r.members() {
		var proposed, applied uint64
		_ = n.do(func(in *instance) error { proposed, _ = serverOf(in).Proposals(); return nil })
		r.eventually(fmt.Sprintf("server %d still waits for its proposals", n.id), func(context.Context) bool {
			_ = n.do(func(in *instance) error { _, applied = serverOf(in).Proposals(); return nil })
			return applied >= proposed
		})
	}
}

// empties checks that sessions and their nodes disappear soon after all clients have gone.
func (s *servers) empties() {
	for deadline := time.Now().Add(emptyWithin); !s.failed(); time.Sleep(pollEvery) {
		switch sessions, ephemerals := s.truth.left(); {
		case sessions == 0 && len(ephemerals) > 0:
			s.fail("P4: no session is left, but these are: %q", ephemerals)
		case sessions == 0:
			return
		case time.Now().After(deadline):
			s.fail("P4: %v after all clients have gone %d sessions live, with %q", emptyWithin, sessions, ephemerals)
		}
	}
}

// converges checks that all servers reach the state of the truth, and that replaying the log gives
// the same state with and without a snapshot.
func (s *servers) converges() {
	agreed := s.eventually("P9: the servers' states differ", func(context.Context) bool {
		return !slices.ContainsFunc(s.members(), func(n *node) bool {
			var digest string
			_ = n.do(func(in *instance) error { digest = serverOf(in).Status().Digest; return nil })
			return digest != strconv.FormatUint(s.truth.st.Digest(), 16)
		})
	})
	if !agreed {
		return
	}
	whole, restored, err := replay(s.ledger.commands, s.rng.IntN(len(s.ledger.commands)+1))
	if seen := s.truth.st.Digest(); err != nil || whole != seen || restored != seen {
		s.fail("P9: the digest is %x, but %x after a replay and %x after a replay from a snapshot (%v)", seen, whole, restored, err)
	}
}

// judge checks the history. It runs outside the bubble, because the search has a real time limit.
func (r *serverRun) judge(counts map[string]int) (violations []error) {
	for _, name := range slices.Sorted(maps.Keys(r.uses)) {
		counts["lock uses"] += len(r.uses[name])
		for _, v := range history.CheckUses(r.uses[name]) {
			violations = append(violations, fmt.Errorf("%s: %w", name, v))
		}
	}
	if r.history == nil {
		return violations
	}
	report := history.CheckHistory(r.history, checkWithin)
	if report.Err() == nil { // the outcomes that the truth knows leave the search fewer choices
		report = history.CheckHistory(r.truth.fates.settle(r.history), checkWithin)
	}
	if report.Undecided {
		violations = append(violations, errors.New("the history is undecided: it may be wrong"))
	}
	counts["operations"], counts["watches"], counts["watch events"] = len(r.history.Operations), len(r.history.Streams), report.Events
	ours := slices.DeleteFunc(r.truth.changes, func(c history.Change) bool {
		return strings.HasPrefix(c.Path, foreignPrefix) || strings.HasPrefix(c.Path, keyspace.Root(""))
	})
	for _, v := range append(report.Violations, history.CheckTruth(r.history, ours)...) {
		violations = append(violations, v)
	}
	return violations
}
