package load

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"
)

// Options configure a capacity measurement, which uses those that its About names. The zero value of each means the measurement's
// default.
type Options struct {
	Clients  int
	Callers  int           // of each client
	Watches  int           // of all clients together
	Nodes    int           // in the tree, or children of one node
	Size     int           // bytes of data per node
	Times    int           // how often to repeat what is measured
	Duration time.Duration // how long
	Warmup   time.Duration // before that
	PIDs     []int         // of the servers, for their CPU time and memory; nil: those of the target, if it is a Cluster
}

// Capacity is a measurement that does more than repeat calls.
type Capacity struct {
	Name  string
	About string // one line for the help, with the options that it uses

	// OnTarget measures any service, OnCluster one whose processes it may stop. One of them is set.
	OnTarget  func(ctx context.Context, t Target, o Options) (Result, error)
	OnCluster func(ctx context.Context, c Cluster, o Options) (Result, error)
}

// Measure runs the measurement. It blocks until that is done or ctx has ended, and its nodes are removed.
func (c Capacity) Measure(ctx context.Context, t Target, o Options) (Result, error) {
	if c.OnTarget != nil {
		return c.OnTarget(ctx, t, o)
	}
	cluster, ok := t.(Cluster)
	if !ok {
		return Result{}, fmt.Errorf("%s stops servers, so it needs a cluster of its own", c.Name)
	}
	return c.OnCluster(ctx, cluster, o)
}

// Capacities returns all capacity measurements, sorted by name.
func Capacities() []Capacity {
	all := slices.Clone(capacities)
	slices.SortFunc(all, func(a, b Capacity) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// capacities is the table; each entry is defined in the file of its name.
var capacities = []Capacity{
	bigList,
	bulk,
	crash,
	failover,
	fanOut,
	fanOutOnce,
	freeze,
	growth,
	idle,
	idleCPU,
	restart,
	notify(oneShot),
	notify(persistent),
	notify(recursive),
	resume,
}
