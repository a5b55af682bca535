package workload_test

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/checker/history"
	"github.com/coxswain-io/coxswain/internal/test/checker/tap"
	"github.com/coxswain-io/coxswain/internal/test/checker/workload"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

var (
	operations = flag.Int("workload.operations", 1000, "how many each run makes")
	schedules  = flag.Int("schedules", 24, "how many random fault schedules TestSchedules runs")
	seed       = flag.Uint64("workload.seed", 1, "of what the clients do, and of the faults")
)

// checkLimit is how long a check may take.
const checkLimit = 5 * time.Second

// runs is how many runs a test makes, each with a seed of its own: two histories are easier to judge than one that is as long.
const runs = 2

const clients = 10

// site is the cluster of one run. A test may change its first fields before the run starts.
type site struct {
	*servertest.Cluster
	faults     func()                              // called repeatedly while the clients work
	connect    func(i int, conn net.Conn) net.Conn // wraps the connections of client i
	operations int
	root       string // of the clients; see chroot
	servers    func(i int) []string

	monitor  *tap.Monitor
	sessions [clients + 1]atomic.Uint64
}

func newSite(t *testing.T) *site {
	s := &site{operations: *operations, monitor: tap.NewMonitor(0, 0)}
	s.Cluster = servertest.StartVirtual(t, 3, func(c *server.Config) {
		log := c.Log.Level(zerolog.ErrorLevel)
		c.Log, c.SnapshotEntries = &log, 200 // so that servers send each other snapshots
	})
	s.servers = func(int) []string { return s.Addrs() }
	s.connect = func(_ int, conn net.Conn) net.Conn { return conn }
	return s
}

func (s *site) session(i int) client.SessionID { return client.SessionID(s.sessions[i].Load()) }

// chroot creates root and confines all clients to it.
func (s *site) chroot(t *testing.T, root string) {
	ctx := context.Background()
	c, err := client.Dial(ctx, client.Config{Servers: s.Addrs(), DialContext: s.DialContext})
	if err == nil {
		_, _, err = c.Create(ctx, root, nil)
		err = errors.Join(err, c.Close(ctx))
	}
	if err != nil {
		t.Error(err)
	}
	s.root = root
}

// simulate runs the workload against three servers on virtual time. Its error includes violations
// of the frame order. The caller checks the history, because the time limit for that must be real.
func simulate(t *testing.T, seed uint64, prepare func(*site)) (h *history.History, err error) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		if prepare != nil {
			prepare(s)
		}
		h, err = s.run(t.Context(), seed)
		s.Agree()
	})
	if t.Failed() {
		t.Fatalf("-workload.seed %d", seed)
	}
	return h, err
}

func (s *site) config(seed uint64) workload.Config {
	var ticks atomic.Int64 // orders the readings of a clock that stands still while goroutines run
	began := time.Now()
	return workload.Config{
		Seed: seed, Clients: clients, Operations: s.operations, Timeout: time.Second, Think: 10 * time.Millisecond,
		Now: func() int64 { return int64(time.Since(began)) + ticks.Add(1) },
		Dial: func(ctx context.Context, i int, cfg client.Config) (*client.Client, error) {
			cfg.Servers = s.servers(i)
			cfg.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := s.DialContext(ctx, network, addr)
				if err != nil {
					return nil, err
				}
				return s.monitor.Wrap(s.connect(i, conn)), nil
			}
			c, err := client.Dial(ctx, cfg)
			if err != nil {
				return nil, err
			}
			s.sessions[i].Store(uint64(c.Session().ID))
			return c.Chroot(cmp.Or(s.root, "/"))
		},
	}
}

func (s *site) run(ctx context.Context, seed uint64) (h *history.History, err error) {
	var calm atomic.Bool
	healed, ended := make(chan struct{}), make(chan struct{})
	cfg := s.config(seed)
	cfg.Calm = func() { calm.Store(true); <-healed }
	go func() {
		defer close(ended)
		defer calm.Store(true) // also if the run fails early
		h, err = workload.Run(ctx, cfg)
	}()
	func() {
		defer close(healed) // also if a fault fails the test
		for s.faults != nil && !calm.Load() {
			s.faults()
		}
	}()
	<-ended
	return h, errors.Join(err, s.monitor.Err())
}

// counts is what occurs in a history.
type counts struct {
	operations int
	kinds      map[history.Kind]int
	modes      map[client.Kind]int
	fates      map[history.Fate]int
	codes      map[client.Code]int
	shots      int // one-shot watches
	flows      int
	told       int
}

func newCounts() *counts {
	return &counts{
		kinds: map[history.Kind]int{}, modes: map[client.Kind]int{}, fates: map[history.Fate]int{}, codes: map[client.Code]int{},
	}
}

func (c *counts) add(h *history.History) {
	c.operations += len(h.Operations)
	for _, op := range h.Operations {
		c.kinds[op.In.Kind]++
		c.fates[op.Out.Fate]++
		switch {
		case op.Out.Fate == history.Refused:
			c.codes[op.Out.Code]++
		case op.Out.Fate == history.Applied && op.In.Kind == history.Create:
			c.modes[op.In.Mode]++
		}
	}
	for _, s := range h.Streams {
		if c.told += len(s.Told); s.Persistent {
			c.flows++
		} else {
			c.shots++
		}
	}
}

// judge demands that a history is one that the service promises.
func judge(t *testing.T, h *history.History) {
	t.Helper()
	report := history.CheckHistory(h, checkLimit)
	t.Log(report)
	if report.Err() != nil {
		t.Error("the history is not one that the service promises")
	}
}

// worth demands that what was judged was worth it: everything that clients can do, and be refused, occurs.
func (c *counts) worth(t *testing.T) {
	t.Helper()
	t.Logf("%+v", *c)
	for kind := history.Create; kind <= history.End; kind++ {
		inside := kind == history.Check || kind == history.Absent
		if c.kinds[kind] == 0 && !inside {
			t.Errorf("no %v", kind)
		}
	}
	for _, mode := range []client.Kind{client.KindPersistent, client.KindEphemeral, client.KindContainer, client.KindTTL} {
		if c.modes[mode] == 0 {
			t.Errorf("no %v node", mode)
		}
	}
	for _, code := range []error{
		client.ErrNoNode, client.ErrNodeExists, client.ErrBadVersion, client.ErrNotEmpty, client.ErrNoChildrenForEphemerals,
	} {
		if c.codes[code.(client.Code)] == 0 {
			t.Errorf("nothing was refused because of: %v", code)
		}
	}
	if c.shots == 0 || c.flows == 0 || c.told == 0 {
		t.Errorf("%d one-shot and %d persistent watches, %d events", c.shots, c.flows, c.told)
	}
}

func TestRunWithoutFaults(t *testing.T) {
	all := newCounts()
	for n := range uint64(runs) {
		h, err := simulate(t, *seed+n, nil)
		if err != nil {
			t.Fatal(err)
		}
		if len(h.Operations) < *operations*9/10 {
			t.Errorf("%d operations, %d were asked for", len(h.Operations), *operations)
		}
		judge(t, h)
		all.add(h)
	}
	all.worth(t)
}

// TestSchedules checks histories under overlapping random faults: cut connections, lost responses,
// and servers that are killed, drained, paused or partitioned.
func TestSchedules(t *testing.T) {
	n := *schedules
	if testing.Short() {
		n = min(n, 4)
	}
	all := newCounts()
	for seed := *seed; n > 0 && !t.Failed(); seed, n = seed+1, n-1 {
		var faults []string
		h, err := simulate(t, seed, func(s *site) {
			if seed%3 == 0 {
				s.chroot(t, "/view")
			}
			random := rand.New(rand.NewPCG(seed, 0))
			s.faults = func() {
				plan := planFaults(s.Cluster, random, s.session)
				plan.happen()
				plan.heal()
				faults = append(faults, plan.done...)
			}
		})
		if err != nil {
			t.Error(err)
		}
		if judge(t, h); t.Failed() {
			t.Fatalf("-schedules 1 -workload.seed %d:\n%s", seed, strings.Join(faults, "\n"))
		}
		all.add(h)
	}
	if *schedules < runs {
		return // too few to contain everything
	}
	all.worth(t)
	for fate := history.Applied; fate <= history.NotApplied; fate++ {
		if all.fates[fate] == 0 {
			t.Errorf("no operation of fate %d", fate)
		}
	}
}
