package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/bench/load"
)

// warmLoad is a load that the rows of a cluster need.
type warmLoad struct {
	workload string
	client   string  // see row.client
	micros   float64 // CPU time of an operation in the last pass; 0: there was none
}

// warm puts a cluster under all loads that the steps need, in passes, until the CPU time of their operations no longer falls: a virtual
// machine compiles what is used, and a young one needs two to three times the CPU time of a warm one.
func (c *comparison) warm(ctx context.Context, cluster load.Cluster, steps []step) error {
	var loads []warmLoad
	warmed := map[string]bool{}
	for _, st := range steps {
		if z, ok := cluster.(*zooKeeper); ok && st.row.recipe != nil && !warmed[st.row.recipe.name] {
			warmed[st.row.recipe.name] = true
			if _, err := z.contend(ctx, st.row.recipe, 0, warmPass); err != nil {
				return fmt.Errorf("warming up Curator: %w", err)
			}
		}
		l := warmLoad{workload: st.row.workloadOf(cluster.Name()), client: st.row.client}
		if !st.row.throughput() { // measured on a warm cluster, but nothing that can warm it
			l.workload = "mix"
		}
		if !slices.Contains(loads, l) {
			loads = append(loads, l)
		}
	}
	fmt.Fprintf(c.out, "warming %s: CPU time per operation relative to the previous pass:", cluster.Name())
	defer fmt.Fprintln(c.out)
	each := max(warmLeast, warmPass/time.Duration(len(loads)))
	steady := 0
	for pass := range warmPasses {
		var change float64
		for i := range loads {
			l := &loads[i]
			r, err := load.Run(ctx, withClientOf(l.client, cluster), load.Plan{
				Workload: l.workload, Clients: warmClients, Callers: 1, Size: valueBytes, Duration: each,
			}, nil)
			if err != nil {
				return fmt.Errorf("warming up with %s: %w", l.workload, err)
			}
			change += r.ServerCPUMicros / l.micros / float64(len(loads))
			l.micros = r.ServerCPUMicros
		}
		if pass == 0 {
			if cluster.Name() != "ZooKeeper" { // the others are compiled ahead of time
				return nil
			}
			continue
		}
		fmt.Fprint(c.out, " ", number(change))
		if change < warmSteady {
			steady = 0
		} else if steady++; steady == warmEnough {
			return nil
		}
	}
	fmt.Fprint(c.out, ", and still falling")
	return nil
}
