package simulation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/test/checker/history"
	"github.com/coxswain-io/coxswain/internal/test/checker/workload"
)

// serverRun is a run of servers, clients and recipes.
type serverRun struct {
	*servers
	cfg     Config
	faults  []fault
	large   bool                     // see [RunLargeWrites]
	raise   bool                     // see [RunRaise]
	workers []string                 // their hosts, and one for the workload itself
	history *history.History         // nil if the workers used locks or other recipes
	uses    map[string][]history.Use // if they used locks
}

// RunServers runs servers under faults and checks what their clients observe.
//
// It needs a deterministic build (see package overlay), Linux, and an empty working directory. It
// changes global state, so a program can make only one run.
func RunServers(t *testing.T, cfg Config) *Result {
	return (&serverRun{cfg: cfg, faults: slices.Concat(machineFaults, serverFaults)}).run(t)
}

func (r *serverRun) run(t *testing.T) *Result {
	result := simulate(t, r.cfg, func(_ *testing.T, c *cluster) {
		r.servers = newServers(c, state.New())
		for range 5 + c.rng.IntN(5) {
			r.workers = append(r.workers, c.newClientHost())
		}
		voters := oneOf(c.rng, 1, 2, 3, 3, 3, 3, 3, 4, 5)
		if r.large {
			voters = max(voters, 2) // so that there are links
		}
		first, last := chooseLevels(c.rng)
		if r.raise {
			first, last = state.LevelFloor, state.LevelNewest
		}
		r.holdLevel = first < state.LevelNewest
		if !c.found(voters) || !r.prepare(first) {
			return
		}
		if r.large && r.oneIn(2) {
			r.abandonLargeWrites()
		}
		r.work(last)
		c.note(fmt.Sprintf("levels %d to %d", first, r.truth.st.Level()))
		r.empties()
		r.converges()
		r.loseQuorum()
		seen, _ := json.Marshal([]any{r.history, r.uses}) // both consist of plain values
		c.trace.add("history", seen)
	})
	result.Counts["sessions"] = len(r.truth.fates.ends)
	for _, violation := range r.judge(result.Counts) {
		result.Violations = append(result.Violations, violation.Error())
	}
	return result
}

// work runs the clients under faults, during which the feature level rises to level.
func (r *serverRun) work(level state.Level) {
	others, faults := r.startOthers(), newGroup()
	if r.large {
		defer r.startLargeWrites(others.ctx)()
	}
	stop := func() {
		others.cancel()
		faults.stop()
	}
	dial := func(ctx context.Context, i int, cfg client.Config) (*client.Client, error) {
		return r.dial(ctx, r.workers[i], cfg)
	}
	cfg := workload.Config{
		Seed: r.cfg.Seed, Clients: len(r.workers) - 1, Operations: r.cfg.Operations, Dial: dial, Watchful: r.cfg.Watchful,
		Now: func() int64 { return int64(time.Since(r.trace.start)) }, Timeout: sessionTimeout, Think: thinkMean, Rest: restMean,
		Calm: func() {
			stop()
			r.recovers()
		},
	}
	if r.rng.IntN(denseRuns) == 0 {
		cfg.Think, cfg.Rest = cfg.Think/denseTimes, 0
		undo := r.delayTo(r.anyNode(), lateDelay)
		context.AfterFunc(faults.ctx, undo)
	}
	faults.run(func(ctx context.Context) {
		defer others.cancel()
		ctx, cancel := context.WithTimeout(ctx, serverFaultsLast)
		defer cancel()
		r.disturb(ctx, r.faults, r.rng.IntN(2) == 0)
	})
	faults.run(func(ctx context.Context) {
		if r.raise { // the recipes need some time at each level
			wait(ctx, time.Duration(r.rng.Int64N(int64(serverFaultsLast/2))))
		}
		r.raiseUnderFaults(ctx, level, time.Duration(1+r.rng.Int64N(int64(raisePauseMax))))
	})
	working, cancel := context.WithTimeout(context.Background(), serverFaultsLast+faultLasts)
	defer cancel()
	var err error
	switch {
	case r.raise:
		others.run(func(ctx context.Context) { site{r.servers, "/"}.takeTokens(ctx, new(history.Tokens)) })
		err = r.useRecipes(working, cfg)
	case r.rng.IntN(lockRuns) == 0:
		cfg.Operations /= lockShare
		r.uses, err = workload.Locks(working, cfg)
	default:
		r.history, err = workload.Run(working, cfg)
	}
	stop() // a workload that fails early does not call Calm
	others.stop()
	if err != nil {
		r.fail("the workload: %v", err)
	}
}

// startOthers starts the clients that are not in the history, each with its own checks.
func (r *serverRun) startOthers() *group {
	others := newGroup()
	for range r.rng.IntN(zooKeeperClients + 1) {
		others.run(r.useZooKeeper)
	}
	var etcd *etcdClient
	if !r.oneIn(3) {
		etcd = r.newEtcdClient()
	}
	others.run(func(ctx context.Context) {
		var running sync.WaitGroup
		running.Go(func() { r.readPinned(ctx, etcd) })
		if etcd != nil {
			defer etcd.close()
			etcd.run(ctx)
		}
		running.Wait()
	})
	others.run(func(ctx context.Context) { r.keepBackups(ctx) })
	others.run(r.attachWrongly)
	others.run(r.proposeLate)
	others.run(r.wander)
	others.run(r.attachLate)
	others.run(r.readStale)
	counter, subtrees := r.newCounter(), r.newSubtrees()
	others.run(func(ctx context.Context) {
		r.inSessions(ctx, thinkMean/2, func(ctx context.Context, c *client.Client) {
			oneOf(r.rng, counter.increment, subtrees.change, r.listInPages, r.resumeNearChange, r.resumeNearChange)(ctx, c)
		})
	})
	others.run(r.useRawSessions)
	var keyed *keyedWriter
	ready := r.setUp(func(ctx context.Context, c *client.Client) (err error) {
		keyed, err = r.newKeyedWriter(ctx, c)
		return errors.Join(err, r.limitSubtree(ctx, c))
	})
	if ready {
		others.run(func(ctx context.Context) { r.inSessions(ctx, thinkMean, keyed.write) })
		others.run(func(ctx context.Context) { r.inSessions(ctx, thinkMean, keyed.write) })
		others.run(func(ctx context.Context) { r.inSessions(ctx, 3*thinkMean, r.pressLimits) })
	}
	return others
}

// foreignPrefix begins the paths that are not in the history.
const foreignPrefix = "/other-"

// recovers checks that after the faults a write succeeds, and that no server's proposals are stuck.
func (r *serverRun) recovers() {
	if !r.heals() {
		return
	}
	r.setUp(func(ctx context.Context, c *client.Client) error {
		_, _, err := c.Create(ctx, foreignPrefix+"healthy", nil)
		return err
	})
	for _, n := range r.members() {
		var proposed, applied uint64
		_ = n.do(func(in *instance) error { proposed, _ = serverOf(in).Proposals(); return nil })
		r.eventually(fmt.Sprintf("server %d still waits for its proposals", n.id), func(context.Context) bool {
			_ = n.do(func(in *instance) error { _, applied = serverOf(in).Proposals(); return nil })
			return applied >= proposed
		})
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
		return strings.HasPrefix(c.Path, foreignPrefix) || strings.HasPrefix(c.Path, keyspace.Root("")) || access.Reserved(c.Path)
	})
	for _, v := range append(report.Violations, history.CheckTruth(r.history, ours)...) {
		violations = append(violations, v)
	}
	return violations
}
