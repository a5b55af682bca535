package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"
)

var (
	// errLate ends calls that have no reply long after the end of a run.
	errLate = fmt.Errorf("no reply within %v of the end of the run", drainMax)

	// errSilent ends a run in which nothing succeeds.
	errSilent = fmt.Errorf("no call succeeded for %v", silenceMax)
)

// Run measures a workload as plan says. It calls progress, if that is not nil, about once a second, in the goroutine of the caller.
// It blocks until the measurement is done and its nodes are removed.
//
// If ctx ends during the measurement, Run returns the result so far and no error. If nothing succeeds any more, it returns the
// result so far and an error. If not even the first client can connect, errors.Is finds [ErrUnreachable].
func Run(ctx context.Context, t Target, plan Plan, progress func(Progress)) (r Result, err error) {
	plan, w, err := plan.check()
	if err != nil {
		return r, err
	}
	if cluster, ok := t.(Cluster); ok && plan.PIDs == nil {
		plan.PIDs = PIDs(cluster)
	}
	if progress == nil {
		progress = func(Progress) {}
	}
	progress(Progress{Phase: Preparing})
	f, err := openFleet(ctx, plan.Clients, t.Dial)
	if err != nil {
		return r, err
	}
	defer func() {
		progress(Progress{Phase: Clearing})
		if e := f.cleanUp(ctx); err == nil && e != nil {
			err = fmt.Errorf("cleaning up: %w", e)
		}
	}()
	callers, err := plan.callers(ctx, f, w)
	if err != nil {
		return r, err
	}
	r, err = plan.measure(ctx, w, callers, progress)
	r.Target = t.Name()
	return r, err
}

// callers returns the callers, after creating the nodes that they need.
func (p Plan) callers(ctx context.Context, f *fleet, w Workload) ([]*caller, error) {
	data := value(p.Size)
	nodes, err := f.createNodes(ctx, p.Keys, data)
	if err != nil {
		return nil, err
	}
	listed := ""
	if w.listed {
		if listed, err = f.createList(ctx, p.Children, data); err != nil {
			return nil, err
		}
	}
	var all []*caller
	for i, c := range f.clients {
		for k := range p.Callers {
			all = append(all, &caller{
				client: c, number: strconv.Itoa(k), nodes: nodes[i], contended: f.path + "/lock", listed: listed, data: data,
			})
		}
	}
	return all, nil
}

// measure runs the callers.
func (p Plan) measure(ctx context.Context, w Workload, callers []*caller, progress func(Progress)) (Result, error) {
	calls, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	l := &loop{recorder: newRecorder(len(callers), p.Warmup, p.Warmup+p.Duration), step: w.step, rate: p.Rate, poisson: p.Poisson, begin: time.Now()}
	var working sync.WaitGroup
	for i, c := range callers {
		working.Go(func() { l.run(calls, i, c) })
	}
	cpu := stopwatch{pids: p.PIDs}
	err := p.follow(ctx, l, &cpu, progress)
	if err != nil {
		cancel(err)
	}
	idle := make(chan struct{})
	go func() { defer close(idle); working.Wait() }()
	select {
	case <-idle:
	case <-time.After(drainMax):
		cancel(errLate)
		<-idle
	}
	if errors.Is(err, errSilent) {
		if texts := l.problems.texts(); len(texts) > 0 {
			err = fmt.Errorf("%w: %s", err, texts[0])
		}
	}
	if l.end() <= l.from {
		return Result{}, cmp.Or(err, context.Cause(ctx))
	}
	return p.result(l, &cpu), err
}

// follow waits until the time is over and reports progress. If ctx ends first it shortens the measurement. It returns errSilent if
// nothing succeeds.
func (p Plan) follow(ctx context.Context, l *loop, cpu *stopwatch, progress func(Progress)) error {
	var (
		second   = time.NewTicker(time.Second)
		warm     = time.After(l.from)
		over     = time.After(l.end())
		before   tally
		told     = l.from
		patience = silenceMax
	)
	defer second.Stop()
	if p.Rate > 0 {
		patience += time.Duration(float64(time.Second) / p.Rate)
	}
	for {
		select {
		case <-ctx.Done():
			l.to.Store(int64(min(l.now(), l.end())))
			cpu.stop()
			return nil
		case <-warm:
			cpu.start()
		case <-over:
			cpu.stop()
			return nil
		case <-second.C:
			now := l.now()
			if now-time.Duration(l.last.Load()) > patience {
				l.to.Store(int64(min(now, l.end())))
				return errSilent
			}
			if now < l.from {
				progress(Progress{Phase: Warming, Elapsed: now, Of: l.from})
				continue
			}
			p99, all := l.collect()
			progress(Progress{
				Phase: Measuring, Elapsed: now - l.from, Of: p.Duration, P99: p99, Errors: all.failed,
				PerSecond: float64(all.answered-before.answered) / (now - told).Seconds(),
			})
			before, told = all, now
		}
	}
}

// result returns the result of a run.
func (p Plan) result(l *loop, cpu *stopwatch) Result {
	_, all := l.collect()
	l.noteSilence(time.Duration(l.last.Load()), l.end())
	seconds := (l.end() - l.from).Seconds()
	r := Result{
		Workload: p.Workload, Clients: p.Clients, Callers: p.Callers, Rate: p.Rate, Seconds: seconds,
		Errors: all.failed, Problems: l.problems.texts(), PerSecond: float64(all.answered) / seconds,
	}
	r.time(l.total)
	r.Operations = l.total.TotalCount() - all.notStarted
	r.cost(cpu, all.answered)
	if all.notStarted > 0 {
		r.figure("not_started", float64(all.notStarted))
	}
	r.figure("silence_ms", float64(l.silence.Load())/float64(time.Millisecond))
	return r
}

// curveParts are the rates of a curve, as parts of the closed loop's throughput. They are closer together where latency rises.
var curveParts = []float64{0.1, 0.25, 0.5, 0.7, 0.8, 0.9, 0.95}

// Curve measures how latency rises with the load. It runs plan in a closed loop, which finds the highest rate, and then at rising
// rates below that. It calls each with every result, beginning with the closed loop's. If ctx ends it stops. Progress and errors
// are those of [Run].
func Curve(ctx context.Context, t Target, plan Plan, each func(Result), progress func(Progress)) error {
	plan.Rate = 0
	most, err := Run(ctx, t, plan, progress)
	if err != nil {
		return err
	}
	each(most)
	if most.PerSecond == 0 {
		return errors.New("no call succeeded, so there is no rate to measure at")
	}
	for _, part := range curveParts {
		if ctx.Err() != nil {
			return nil
		}
		plan.Rate = part * most.PerSecond
		r, err := Run(ctx, t, plan, progress)
		if err != nil {
			return err
		}
		each(r)
	}
	return nil
}
