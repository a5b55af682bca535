package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

// bigListChildren is the default number of children.
const bigListChildren = 100_000

// bigList creates a node with many children and lists them again and again with one client, which may fetch them in pages.
// PerSecond, the latencies and ServerCPUMicros are those of whole lists.
var bigList = Capacity{
	Name:     "biglist",
	About:    "list a very large directory (--nodes, --times)",
	OnTarget: measureBigList,
}

func measureBigList(ctx context.Context, t Target, o Options) (r Result, err error) {
	children, times := cmp.Or(o.Nodes, bigListChildren), cmp.Or(o.Times, 50)
	f, err := openFleet(ctx, fillClients, t.Dial)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, f.cleanUp(ctx)) }()
	if err := parallel(children, fillClients*fillCallers, func(i int) error {
		return f.clients[i%len(f.clients)].Create(ctx, fmt.Sprintf("%s/child-%07d", f.path, i), nil)
	}); err != nil {
		return r, err
	}
	if err := sleep.For(ctx, settleTime); err != nil { // for a snapshot of the new nodes
		return r, err
	}
	list := func() error {
		n, err := f.clients[0].List(ctx, f.path)
		if err == nil && n != children {
			err = fmt.Errorf("the list has %d children instead of %d", n, children)
		}
		return err
	}
	if err := list(); err != nil { // not counted, because buffers grow
		return r, err
	}
	cpu := cpuOf(t, o)
	var took samples
	begun := time.Now()
	for range times {
		one := time.Now()
		if err := list(); err != nil {
			return r, err
		}
		took = append(took, milliseconds(time.Since(one)))
	}
	r = Result{
		Target: t.Name(), Workload: "biglist", Clients: 1, Callers: 1, Seconds: time.Since(begun).Seconds(),
		Operations: int64(times), Figures: map[string]float64{"children": float64(children)},
	}
	r.PerSecond = float64(times) / r.Seconds
	cpu.stop()
	r.cost(cpu, r.Operations)
	took.latencies(&r)
	return r, nil
}
