package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/bench/load"
)

// comparison measures all rows with all systems in turn, in an order that moves on by one from round to round.
type comparison struct {
	systems   []system
	groups    []group
	rounds    int
	allRounds bool          // ignore row.rounds
	duration  time.Duration // of a workload
	warmup    time.Duration // before that
	journal   *journal
	out       io.Writer // for a line about each step

	took map[string]time.Duration // by row and system, the last time
}

// step is one row to be measured with one system in one round.
type step struct {
	round  int
	system string
	row    row
}

// run measures what the journal does not have, and puts it there. Whatever fails is kept as an error and does not end it; ctx
// does. It returns when all servers are gone.
func (c *comparison) run(ctx context.Context) error {
	c.took = map[string]time.Duration{}
	for _, g := range c.groups {
		do := c.oneByOne
		if g.together {
			do = c.sideBySide
		}
		if err := do(ctx, g); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

// sideBySide starts a cluster of each system, warms all of them, and measures each row with one after the other. An error is one of the
// journal, as of all methods below.
func (c *comparison) sideBySide(ctx context.Context, g group) error {
	at, steps := new(site), c.missing(g)
	if len(steps) > 0 && steps[0].row.injected() {
		var err error
		if at, err = openSite(g.servers); err != nil {
			return c.failed(ctx, steps, err)
		}
		defer at.network.Close()
	}
	clusters := map[string]load.Cluster{}
	defer func() {
		for name, cluster := range clusters {
			c.end(name, cluster)
		}
	}()
	for _, s := range c.systems {
		own := slices.DeleteFunc(slices.Clone(steps), func(st step) bool { return st.system != s.name })
		if len(own) == 0 {
			continue
		}
		cluster, err := s.start(ctx, at, g.servers)
		if err == nil {
			clusters[s.name] = cluster
			err = c.warm(ctx, cluster, own)
		}
		if err != nil {
			steps = slices.DeleteFunc(steps, func(st step) bool { return st.system == s.name })
			if err := c.failed(ctx, own, err); err != nil {
				return err
			}
		}
	}
	var imposed profile
	for _, st := range steps {
		if st.row.profile != imposed {
			imposed = st.row.profile
			if err := at.impose(imposed); err != nil {
				return err
			}
			time.Sleep(settleTime)
		}
		if err := c.make(ctx, clusters[st.system], st); err != nil || ctx.Err() != nil {
			return err
		}
	}
	return nil
}

// oneByOne starts a new cluster for each system and round, when the one before is gone.
func (c *comparison) oneByOne(ctx context.Context, g group) error {
	for steps := c.missing(g); len(steps) > 0 && ctx.Err() == nil; {
		first := steps[0]
		var own []step
		for _, st := range steps {
			if st.system == first.system && st.round == first.round {
				own = append(own, st)
			}
		}
		steps = slices.DeleteFunc(steps, func(st step) bool { return st.system == first.system && st.round == first.round })
		if err := c.onOneCluster(ctx, g, own); err != nil {
			return err
		}
	}
	return nil
}

func (c *comparison) onOneCluster(ctx context.Context, g group, steps []step) error {
	s := c.systems[slices.IndexFunc(c.systems, func(s system) bool { return s.name == steps[0].system })]
	at := new(site)
	if steps[0].row.fault != nil {
		var err error
		if at, err = openSite(g.servers); err != nil {
			return c.failed(ctx, steps, err)
		}
		defer at.network.Close()
		if err := at.useCommonTCP(ctx); err != nil {
			return c.failed(ctx, steps, err)
		}
	}
	cluster, err := s.start(ctx, at, g.servers)
	if err != nil {
		return c.failed(ctx, steps, err)
	}
	defer c.end(s.name, cluster)
	if at.network != nil {
		cluster = networked{cluster, at.network}
	}
	for _, st := range steps {
		if err := c.make(ctx, cluster, st); err != nil || ctx.Err() != nil {
			return err
		}
	}
	return nil
}

func (c *comparison) end(name string, cluster load.Cluster) {
	if err := cluster.Close(); err != nil {
		fmt.Fprintf(c.out, "%s: stopping the servers: %v\n", name, err)
	}
}

// missing are the steps of a group that the journal does not have, in the order in which they are made.
func (c *comparison) missing(g group) (steps []step) {
	for round := range c.rounds {
		for _, r := range g.rows {
			if !c.allRounds && r.rounds > 0 && round >= r.rounds {
				continue
			}
			for i := range c.systems {
				s := c.systems[(i+round)%len(c.systems)].name
				if (len(r.systems) == 0 || s == baseline || slices.Contains(r.systems, s)) && !c.journal.has(round, s, r.name) {
					steps = append(steps, step{round, s, r})
				}
			}
		}
	}
	return steps
}

// make measures one step and keeps the result.
func (c *comparison) make(ctx context.Context, cluster load.Cluster, s step) error {
	fmt.Fprintf(c.out, "%s left: round %d, %s, %s … ", c.left(), s.round+1, s.row.name, s.system)
	runtime.GC() // what the clients of one have left is not collected while another one is measured
	begun := time.Now()
	r, err := c.measure(ctx, cluster, s.row)
	c.took[s.row.name+" "+s.system] = time.Since(begun)
	return c.keep(ctx, s, r, err)
}

// measure makes one measurement.
func (c *comparison) measure(ctx context.Context, cluster load.Cluster, r row) (load.Result, error) {
	if r.fault != nil {
		return r.fault.measure(ctx, cluster.(networked))
	}
	if r.recipe != nil {
		return c.measureRecipe(ctx, cluster, r)
	}
	if r.injected() {
		return c.measureProfile(ctx, cluster, r)
	}
	workload := r.workloadOf(cluster.Name())
	cluster = withClientOf(r.client, cluster)
	if r.stall != nil {
		return r.stall.measure(ctx, cluster, r.options.Nodes)
	}
	cluster, err := r.place.of(ctx, cluster)
	if err != nil {
		return load.Result{}, err
	}
	for _, capacity := range load.Capacities() {
		if capacity.Name == workload {
			return capacity.Measure(ctx, cluster, r.options)
		}
	}
	plan := load.Plan{
		Workload: workload, Clients: r.clients, Callers: max(1, r.callers), Size: valueBytes, Duration: c.duration, Warmup: c.warmup,
	}
	for {
		result, err := load.Run(ctx, cluster, plan, nil)
		if err != nil || result.Operations == 0 || result.Operations >= r.samples {
			return result, err
		}
		const margin = 1.2 // for a rate that varies
		plan.Duration = time.Duration(margin * float64(plan.Duration) * float64(r.samples) / float64(result.Operations))
	}
}

// workloadOf is what the clients of a system do.
func (r row) workloadOf(system string) string {
	if other, ok := r.other[system]; ok {
		return other
	}
	return r.workload
}

// failed keeps an error for steps that cannot be made.
func (c *comparison) failed(ctx context.Context, steps []step, err error) error {
	for _, st := range steps {
		if err := c.keep(ctx, st, load.Result{}, fmt.Errorf("start: %w", err)); err != nil {
			return err
		}
	}
	return nil
}

// keep puts what was measured into the journal, and tells it, unless it was interrupted.
func (c *comparison) keep(ctx context.Context, s step, r load.Result, err error) error {
	if ctx.Err() != nil {
		fmt.Fprintln(c.out, "interrupted")
		return nil
	}
	kept := record{Round: s.round, System: s.system, Row: s.row.name, Result: r}
	if err != nil {
		kept.Result, kept.Error = load.Result{}, err.Error()
		fmt.Fprintln(c.out, "failed:", err)
	} else {
		fmt.Fprintln(c.out, s.row.brief(r))
	}
	return c.journal.add(kept)
}

// brief is what the line about a step says of its result.
func (r row) brief(result load.Result) string {
	if r.throughput() {
		return fmt.Sprintf("%s/s, p50 %s ms, %s µs/op", number(result.PerSecond), number(result.P50), number(result.ServerCPUMicros))
	}
	var texts []string
	for _, b := range r.bars {
		if v := b.figure.of(result); v != 0 {
			texts = append(texts, fmt.Sprintf("%s %s %s", b.figure.name, number(v), b.figure.unit))
		}
	}
	return strings.Join(slices.Compact(texts), "; ")
}

// left is about how long everything takes that the journal does not have.
func (c *comparison) left() time.Duration {
	var total time.Duration
	for _, g := range c.groups {
		for _, st := range c.missing(g) {
			total += c.time(st)
		}
	}
	return total.Round(time.Second)
}

func (c *comparison) time(s step) time.Duration {
	if took, ok := c.took[s.row.name+" "+s.system]; ok {
		return took
	}
	if s.row.takes > 0 {
		return s.row.takes
	}
	return c.warmup + c.duration + time.Second
}

// chosen are the groups with only the rows that are named, in full or by their first words: set-1 is set-1-leader and set-1-follower. No
// name: all rows.
func chosen(names []string) ([]group, error) {
	var left []group
	unknown := slices.Clone(names)
	for _, g := range groups {
		var rows []row
		for _, r := range g.rows {
			named := func(name string) bool { return strings.HasPrefix(r.name+"-", name+"-") }
			if len(names) == 0 || slices.ContainsFunc(names, named) {
				rows = append(rows, r)
			}
			unknown = slices.DeleteFunc(unknown, named)
		}
		if g.rows = rows; len(rows) > 0 {
			left = append(left, g)
		}
	}
	if len(unknown) > 0 {
		return nil, errors.New("unknown row " + unknown[0] + "; choose from " + rowNames())
	}
	return left, nil
}

func rowNames() string {
	var text string
	for _, g := range groups {
		for _, r := range g.rows {
			text += ", " + r.name
		}
	}
	return text[2:]
}
