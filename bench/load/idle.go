package load

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

const (
	idleSessions = 10_000
	idleTime     = 20 * time.Second

	// idleSettle is how long new sessions are left alone before the measurement, until their first ping is over.
	idleSettle = 5 * time.Second
)

// idle opens sessions that do nothing, each with its own connection and the default timeout, in three steps: none, a tenth, all.
// Operations is the number of sessions. Figures: cpu_percent, of one core, of all servers together, and cpu_percent_without for no
// sessions; resident_bytes_per_session, by the growth of all servers; written_bytes_per_second to the disk, in each step, if the
// system counts it. ResidentMB is that of all servers together without sessions.
var idle = Capacity{
	Name:      "idle",
	About:     "CPU, memory and disk writes of idle sessions (--clients, --duration per step)",
	OnCluster: measureIdle,
}

func measureIdle(ctx context.Context, c Cluster, o Options) (r Result, err error) {
	n, d := cmp.Or(o.Clients, idleSessions), cmp.Or(o.Duration, idleTime)
	begun := time.Now()
	without, err := measureIdleUsage(ctx, c, d)
	if err != nil {
		return r, err
	}
	few, err := openFleet(ctx, max(1, n/10), c.Dial)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, few.cleanUp(ctx)) }()
	some, err := measureIdleUsage(ctx, c, d)
	if err != nil {
		return r, err
	}
	more, err := openFleet(ctx, n-len(few.clients), c.Dial)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, more.cleanUp(ctx)) }()
	with, err := measureIdleUsage(ctx, c, d)
	if err != nil {
		return r, err
	}
	r = Result{
		Target: c.Name(), Workload: "idle", Clients: n, Seconds: time.Since(begun).Seconds(), Operations: int64(n),
		ResidentMB: without.resident / 1e6,
		Figures: map[string]float64{
			"cpu_percent": with.cpu, "cpu_percent_tenth": some.cpu, "cpu_percent_without": without.cpu,
			"resident_bytes_per_session": (with.resident - without.resident) / float64(n),
		},
	}
	without.addWritten(&r, "_without")
	some.addWritten(&r, "_tenth")
	with.addWritten(&r, "")
	return r, nil
}

// idleCPU measures a cluster without sessions. Operations is 0. Figures: cpu_percent_per_server, of one core, on average;
// resident_mb_max, of the largest server; start_ms, from the start of all servers after a kill to the first linearizable read;
// written_bytes_per_second as for idle.
var idleCPU = Capacity{
	Name:      "idle-cpu",
	About:     "CPU, memory and startup time of servers without sessions (--duration, --times)",
	OnCluster: measureIdleCPU,
}

func measureIdleCPU(ctx context.Context, c Cluster, o Options) (Result, error) {
	d, times := cmp.Or(o.Duration, idleTime), cmp.Or(o.Times, 5)
	begun := time.Now()
	f, err := openFleet(ctx, 1, c.Dial)
	if err != nil {
		return Result{}, err
	}
	path := f.path
	if err := f.close(ctx); err != nil {
		return Result{}, err
	}
	var starts samples
	for range times {
		took, err := restartSome(ctx, c, path, everyServer(c)...)
		if err != nil {
			return Result{}, err
		}
		starts = append(starts, milliseconds(took))
	}
	s, err := measureIdleUsage(ctx, c, d)
	if err != nil {
		return Result{}, err
	}
	largest, err := largestResident(c)
	if err != nil {
		return Result{}, err
	}
	r := Result{
		Target: c.Name(), Workload: "idle-cpu", Seconds: time.Since(begun).Seconds(), ResidentMB: largest / 1e6,
		Figures: map[string]float64{
			"cpu_percent_per_server": s.cpu / float64(c.Len()), "resident_mb_max": largest / 1e6,
			"start_ms": starts.median(), "start_max_ms": starts.max(),
		},
	}
	s.addWritten(&r, "")
	return r, nil
}

// idleUsage is what all servers of a cluster together use while there are no calls.
type idleUsage struct {
	cpu      float64 // per cent of one core
	written  float64 // bytes per second to the disk with the first server's data, by all programs; below 0: unknown
	resident float64 // bytes, at the end
}

// measureIdleUsage waits a moment and then measures the cluster for d.
func measureIdleUsage(ctx context.Context, c Cluster, d time.Duration) (s idleUsage, err error) {
	if err := sleep.For(ctx, min(d, idleSettle)); err != nil {
		return s, err
	}
	before, counted := diskWritten(c.DataDir(0))
	if s.cpu, err = coresUsed(ctx, c, d); err != nil {
		return s, err
	}
	if s.written = -1; counted {
		after, _ := diskWritten(c.DataDir(0))
		s.written = (after - before) / d.Seconds()
	}
	s.resident, err = residentOf(c)
	return s, err
}

// addWritten adds to r what was written, if it is known.
func (s idleUsage) addWritten(r *Result, suffix string) {
	if s.written >= 0 {
		r.figure("written_bytes_per_second"+suffix, s.written)
	}
}
