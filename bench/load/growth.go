package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

const (
	growthSmall = 1000
	growthLarge = 1_000_000

	// growthTime is how long each operation is measured, at each size of the tree.
	growthTime = 4 * time.Second

	// growthStretch lengthens the measurement of CPU time in the large tree. A short one would contain
	// either a whole garbage collection or none.
	growthStretch = 10

	// growthSettleMax is how long to wait at most for servers that are busy with what was filled in.
	growthSettleMax = 30 * time.Second

	// growthClients and growthCallers make the calls; for the latency without load there is one caller.
	growthClients = 8
	growthCallers = 8
)

// growth compares the cost of operations in a tree of 1,000 nodes and in a large one. Figures for set, get and create (with a delete):
// the CPU time of all servers per operation, set_us_small and set_us_large; the median latency of a single caller,
// set_alone_ms_small and set_alone_ms_large; the ratios, set_us_ratio and set_alone_ratio. The nodes stay.
var growth = Capacity{
	Name:      "growth",
	About:     "cost of operations in a large tree relative to a small one (--nodes, --duration per operation)",
	OnCluster: measureGrowth,
}

func measureGrowth(ctx context.Context, c Cluster, o Options) (r Result, err error) {
	nodes, d := cmp.Or(o.Nodes, growthLarge), cmp.Or(o.Duration, growthTime)
	begun := time.Now()
	f, err := openFleet(ctx, growthClients, c.Dial)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, f.close(ctx)) }()
	r = Result{
		Target: c.Name(), Workload: "growth", Clients: growthClients, Callers: growthCallers,
		Figures: map[string]float64{"nodes": float64(nodes)},
	}
	var filled int
	for _, size := range []struct {
		name   string
		nodes  int
		loaded time.Duration
	}{{"small", growthSmall, d}, {"large", nodes, growthStretch * d}} {
		g, err := f.fill(ctx, Options{Size: o.Size}, filled, size.nodes)
		if err != nil {
			return r, err
		}
		filled = size.nodes
		if err := settle(ctx, c); err != nil { // snapshots and garbage collection after the filling are not part of the cost
			return r, err
		}
		for _, op := range growthOperations {
			s, err := op.cost(ctx, c, f.clients, g, size.nodes, d, size.loaded)
			if err != nil {
				return r, fmt.Errorf("%s with %d nodes: %w", op.name, size.nodes, err)
			}
			r.Operations += s.operations
			r.Figures[op.name+"_us_"+size.name], r.Figures[op.name+"_alone_ms_"+size.name] = s.micros, s.alone
		}
	}
	for _, op := range growthOperations {
		for _, figure := range []string{"_us", "_alone"} {
			unit := map[string]string{"_us": "_us_", "_alone": "_alone_ms_"}[figure]
			r.Figures[op.name+figure+"_ratio"] = r.Figures[op.name+unit+"large"] / r.Figures[op.name+unit+"small"]
		}
	}
	r.Seconds = time.Since(begun).Seconds()
	r.PerSecond = float64(r.Operations) / r.Seconds
	return r, nil
}

// settle waits until the servers have been nearly idle for settleTime, or growthSettleMax is over.
func settle(ctx context.Context, c Cluster) error {
	for until := time.Now().Add(growthSettleMax); ; {
		cpu := cpuOf(c, Options{})
		if err := sleep.For(ctx, settleTime); err != nil {
			return err
		}
		if cpu.stop(); cpu.seconds < settleTime.Seconds()/5 || time.Now().After(until) {
			return nil
		}
	}
}

// growthOperation is an operation on a random node of the tree. create adds a node beside it and deletes it again.
type growthOperation struct {
	name string
	do   func(ctx context.Context, c Client, node string, unique int64) error
}

var growthOperations = []growthOperation{
	{"set", func(ctx context.Context, c Client, node string, _ int64) error {
		return c.Set(ctx, node, value(fillBytes))
	}},
	{"get", func(ctx context.Context, c Client, node string, _ int64) error {
		_, err := c.Get(ctx, node, Linearizable)
		return err
	}},
	{"create", func(ctx context.Context, c Client, node string, unique int64) error {
		path := fmt.Sprintf("%s-%d", node, unique)
		return errors.Join(c.Create(ctx, path, value(fillBytes)), c.Delete(ctx, path))
	}},
}

// growthCost is the cost of an operation at one size of the tree.
type growthCost struct {
	operations int64
	micros     float64 // CPU time of all servers
	alone      float64 // median latency of a single caller, in milliseconds
}

// cost measures the CPU time for loaded. The warm-up and the single caller take fractions of d.
func (op growthOperation) cost(
	ctx context.Context, c Cluster, clients []Client, g filledTree, nodes int, d, loaded time.Duration,
) (growthCost, error) {
	once := func(caller, i int) error {
		return op.do(ctx, clients[caller%len(clients)], g.node(rand.IntN(nodes)), int64(caller)<<32|int64(i))
	}
	if _, err := repeat(len(clients)*growthCallers, d/4, once); err != nil { // not counted: warm-up
		return growthCost{}, err
	}
	cpu := cpuOf(c, Options{})
	took, err := repeat(len(clients)*growthCallers, loaded, once)
	if err != nil {
		return growthCost{}, err
	}
	cpu.stop()
	s := growthCost{operations: int64(len(took)), micros: cpu.seconds * 1e6 / float64(len(took))}
	alone, err := repeat(1, d/2, once)
	s.operations, s.alone = s.operations+int64(len(alone)), alone.median()
	return s, err
}

// repeat lets callers repeat do for d, and returns how long each call took, in milliseconds.
func repeat(callers int, d time.Duration, do func(caller, i int) error) (samples, error) {
	took := make([]samples, callers)
	until := time.Now().Add(d)
	err := parallel(callers, callers, func(caller int) error {
		for i := 0; ; i++ {
			begun := time.Now()
			if begun.After(until) {
				return nil
			}
			if err := do(caller, i); err != nil {
				return err
			}
			took[caller] = append(took[caller], milliseconds(time.Since(begun)))
		}
	})
	var all samples
	for _, s := range took {
		all = append(all, s...)
	}
	return all, err
}
