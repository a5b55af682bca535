package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	outageWriters    = 10
	outageValueBytes = 100
)

// failover kills the leader while clients write, and starts it again, several times. Figures: silence_ms, the longest time after
// the kill without any reply; back_ms, until every writer had a reply again. Each is the median of the kills; _max is the largest.
var failover = Capacity{
	Name:      "failover",
	About:     "write pause after the leader is killed (--clients, --times)",
	OnCluster: measureFailover,
}

func measureFailover(ctx context.Context, c Cluster, o Options) (Result, error) {
	f, err := openFleet(ctx, cmp.Or(o.Clients, outageWriters), c.Dial)
	if err != nil {
		return Result{}, err
	}
	s := outages{cluster: c, fleet: f, times: cmp.Or(o.Times, 5), begin: c.Kill, mend: c.Run}
	return s.measure(ctx, "failover", func(seen []outage) map[string]samples {
		var silence, back samples
		for _, o := range seen {
			silence = append(silence, milliseconds(o.silence))
			back = append(back, inMilliseconds(o.recovered).max())
		}
		return map[string]samples{"silence": silence, "back": back}
	})
}

// freeze stops the leader (SIGSTOP) while clients write, several times: connections to it stay open but nothing replies. Besides
// the writers, which know all servers, there is one for each server that knows only that one. Figures, each as the median and with
// _max as the largest: silence_ms, the longest time without any reply; others_back_ms, until each writer that knows only a running
// server had a reply; clients_median_back_ms and clients_back_ms, the same for the median and the last of the other writers, about
// a third of which were connected to the stopped server.
var freeze = Capacity{
	Name:      "freeze",
	About:     "write pause after the leader is suspended, for its clients and for others (--clients, --times)",
	OnCluster: measureFreeze,
}

func measureFreeze(ctx context.Context, c Cluster, o Options) (Result, error) {
	n := cmp.Or(o.Clients, outageWriters)
	f, err := openFleet(ctx, n+c.Len(), func(ctx context.Context, i int) (Client, error) {
		if i < n {
			return c.Dial(ctx, i)
		}
		return c.DialAt(ctx, i-n)
	})
	if err != nil {
		return Result{}, err
	}
	s := outages{cluster: c, fleet: f, times: cmp.Or(o.Times, 3), begin: c.Pause, mend: c.Resume, bound: n}
	return s.measure(ctx, "freeze", func(seen []outage) map[string]samples {
		var silence, others, half, last samples
		for _, o := range seen {
			silence = append(silence, milliseconds(o.silence))
			half = append(half, inMilliseconds(o.recovered[:n]).median())
			last = append(last, inMilliseconds(o.recovered[:n]).max())
			others = append(others, inMilliseconds(o.recovered[n:]).max())
		}
		return map[string]samples{"silence": silence, "others_back": others, "clients_median_back": half, "clients_back": last}
	})
}

// outages is a series of faults of the leader.
type outages struct {
	cluster     Cluster
	fleet       *fleet
	times       int
	begin, mend func(server int) error
	bound       int // client bound+i knows only server i, and is not waited for while that has the fault; 0: all clients know all servers
}

// measure causes the faults and closes the clients. figures computes the results, in milliseconds.
func (o outages) measure(ctx context.Context, name string, figures func([]outage) map[string]samples) (r Result, err error) {
	defer func() { err = errors.Join(err, o.fleet.cleanUp(ctx)) }()
	w, err := startWriters(ctx, o.fleet.clients, o.fleet.path, value(outageValueBytes))
	if err != nil {
		return r, err
	}
	defer w.end()
	begun := time.Now()
	var seen []outage
	for i := range o.times {
		s, err := o.once(ctx, w)
		if err != nil {
			return r, fmt.Errorf("fault %d: %w", i+1, err)
		}
		seen = append(seen, s)
	}
	w.end()
	r = Result{
		Target: o.cluster.Name(), Workload: name, Clients: len(o.fleet.clients), Callers: 1, Seconds: time.Since(begun).Seconds(),
		Operations: w.answers, Errors: w.failures, Problems: w.problems.texts(), Figures: map[string]float64{"times": float64(len(seen))},
	}
	r.PerSecond = float64(r.Operations) / r.Seconds
	for figure, s := range figures(seen) {
		r.Figures[figure+"_ms"], r.Figures[figure+"_max_ms"] = s.median(), s.max()
	}
	return r, nil
}

// once causes one fault and ends it. It returns when the server replies again.
func (o outages) once(ctx context.Context, w *writers) (outage, error) {
	leader, err := o.cluster.Leader(ctx)
	if err != nil {
		return outage{}, err
	}
	excused := -1
	if o.bound > 0 {
		excused = o.bound + leader
	}
	s, err := w.during(ctx, excused, func() error { return o.begin(leader) })
	if err := errors.Join(err, o.mend(leader)); err != nil {
		return outage{}, err
	}
	_, err = firstRead(ctx, o.cluster, o.fleet.path, leader)
	return s, err
}

func inMilliseconds(all []time.Duration) samples {
	var s samples
	for _, d := range all {
		if d > 0 {
			s = append(s, milliseconds(d))
		}
	}
	return s
}
