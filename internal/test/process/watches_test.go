package process_test

import (
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/test/checker/history"
	"github.com/coxswain-io/coxswain/internal/test/checker/tap"
	"github.com/coxswain-io/coxswain/internal/test/checker/workload"
	"github.com/coxswain-io/coxswain/internal/test/process"
)

var (
	watchesCount = flag.Int("watches.count", 5_000, "how many watches TestWatches sets")
	watchesSeed  = flag.Uint64("watches.seed", 1, "seed of its first round")
)

// beforeFirstSnapshot is a number of operations that take fewer log entries than the 20,000 after
// which a server takes a snapshot.
const beforeFirstSnapshot = 15_000

// TestWatches sets watches of all kinds while leaders are killed, servers pause, sessions end and
// connections break inside frames. No event may be missing, repeated, out of order or invented, or
// follow a response that shows its change.
func TestWatches(t *testing.T) {
	count := *watchesCount
	if testing.Short() {
		count = min(count, 1_000)
	}
	cluster := start(t, 3)
	watches, operations := 0, 0
	for seed := *watchesSeed; watches < count; seed++ {
		monitor := tap.NewMonitor(seed, 300)
		h, err := watchUnderFaults(t.Context(), cluster, seed, monitor)
		report := history.CheckHistory(h, 5*time.Second)
		t.Logf("-watches.seed %d: %d watches, %v; %v", seed, len(h.Streams), monitor, report)
		if err := errors.Join(err, monitor.Err(), report.Err()); err != nil {
			t.Fatal(err)
		}
		watches, operations = watches+len(h.Streams), operations+len(h.Operations)
		for _, s := range h.Streams {
			// A restarted server's history begins at its snapshot. Nothing else justifies a gap here.
			if operations < beforeFirstSnapshot && slices.ContainsFunc(s.Told, func(e history.Told) bool { return e.Event.Type == client.EventGap }) {
				t.Errorf("%v has a gap before the first snapshot", &s)
			}
		}
	}
}

// watchUnderFaults runs one round of the workload. Three seeds in four favour one-shot watches.
func watchUnderFaults(ctx context.Context, cluster *process.Cluster, seed uint64, monitor *tap.Monitor) (*history.History, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	working, stop := context.WithCancel(ctx)
	defer stop()
	var faults sync.WaitGroup
	var faultErr error
	faults.Go(func() {
		for random := rand.New(rand.NewPCG(seed, 0)); faultErr == nil && sleep.For(working, upTo(random, time.Second)) == nil; {
			faultErr = killOrPause(ctx, cluster, random)
		}
	})
	calm := func() { stop(); faults.Wait() }
	began := time.Now()
	h, err := workload.Run(ctx, workload.Config{
		Seed: seed, Clients: 10, Operations: 3000, Watchful: seed%4 != 2, Settle: true, Calm: calm,
		Think: 5 * time.Millisecond, Timeout: 4 * time.Second,
		Now: func() int64 { return int64(time.Since(began)) },
		Dial: func(ctx context.Context, _ int, cfg client.Config) (*client.Client, error) {
			cfg.Servers = cluster.Addrs()
			cfg.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := new(net.Dialer).DialContext(ctx, network, addr)
				if err != nil {
					return nil, err
				}
				return monitor.Wrap(conn), nil
			}
			return client.Dial(ctx, cfg)
		},
	})
	calm()
	return h, errors.Join(err, faultErr, ctx.Err())
}

// killOrPause restarts the leader or, one time in four, suspends any server for a while.
func killOrPause(ctx context.Context, cluster *process.Cluster, random *rand.Rand) error {
	if random.IntN(4) == 0 {
		i := random.IntN(cluster.Len())
		return errors.Join(cluster.Pause(i), sleep.For(ctx, upTo(random, 2*time.Second)), cluster.Resume(i))
	}
	i, err := cluster.Leader(ctx)
	if err != nil {
		return err
	}
	return errors.Join(cluster.Kill(i), sleep.For(ctx, upTo(random, time.Second/2)), cluster.Run(i), cluster.WaitReady(ctx, i))
}

func upTo(random *rand.Rand, d time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(d)))
}

// TestGapIsExact disconnects a client while more changes than the servers retain, and restarts
// them. Each persistent watch must report exactly what it missed, and every later change.
func TestGapIsExact(t *testing.T) {
	if testing.Short() {
		t.Skip("overflows the 64 MiB history of three servers")
	}
	cluster := start(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c := dial(t, cluster.Addrs()...)
	_, err := c.Multi(ctx, client.CreateOp("/gap", nil), client.CreateOp("/gap/node", nil), client.CreateOp("/gap/quiet", nil))
	require(t, err)

	var link struct {
		sync.Mutex
		down  bool
		conns []net.Conn
	}
	observer, err := client.Dial(ctx, client.Config{DisableRenewal: true, Servers: cluster.Addrs(), SessionTimeout: time.Minute,
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			link.Lock()
			defer link.Unlock()
			if link.down {
				return nil, errors.New("the link is down")
			}
			conn, err := new(net.Dialer).DialContext(ctx, network, addr)
			if err == nil {
				link.conns = append(link.conns, conn)
			}
			return conn, err
		}})
	require(t, err)
	setDown := func(down bool) {
		link.Lock()
		defer link.Unlock()
		for link.down = down; len(link.conns) > 0; link.conns = link.conns[1:] {
			_ = link.conns[0].Close()
		}
	}
	view, err := observer.Chroot("/gap")
	require(t, err)
	watch := func(c *client.Client, path string, options ...client.WatchOption) *client.PersistentWatch {
		w, err := c.AddWatch(ctx, path, options...)
		require(t, err)
		return w
	}
	busy := map[*client.PersistentWatch]string{
		watch(observer, "/gap", client.Recursive(), client.WithNode()): "/gap/node",
		watch(observer, "/gap/node", client.WithNodeStat()):            "/gap/node",
		watch(view, "/node", client.Recursive()):                       "/node",
	}
	quiet := watch(observer, "/gap/quiet")
	write := func(n, size int) (zxids []client.Zxid) {
		for range n {
			stat, err := c.Set(ctx, "/gap/node", make([]byte, size))
			require(t, err)
			zxids = append(zxids, stat.Mzxid)
		}
		return zxids
	}

	before := write(5, 10)
	require(t, observer.Sync(ctx))
	setDown(true)
	missed := write(30, 1<<20)
	for i := range cluster.Len() {
		require(t, errors.Join(cluster.Kill(i), cluster.Run(i), cluster.WaitReady(ctx, i)))
	}
	missed = append(missed, write(40, 1<<20)...)
	setDown(false)
	require(t, observer.Sync(ctx))
	after := write(5, 10)

	next := func(w *client.PersistentWatch) client.Event {
		select {
		case e := <-w.C():
			return e
		case <-ctx.Done():
			t.Fatal("an event is missing")
			return client.Event{}
		}
	}
	wantChanges := func(w *client.PersistentWatch, zxids []client.Zxid) {
		for _, zxid := range zxids {
			if e := next(w); e.Type != client.EventDataChanged || e.Zxid != zxid || e.Path != busy[w] {
				t.Fatalf("got %v %s at %v, want the change of %s at %v", e.Type, e.Path, e.Zxid, busy[w], zxid)
			}
		}
	}
	wantGap := func(w *client.PersistentWatch) {
		e := next(w)
		if e.Type != client.EventGap || e.From >= missed[0] || e.Zxid < missed[len(missed)-1] || e.Zxid >= after[0] ||
			e.From+1 < before[len(before)-1] {
			t.Fatalf("got %v from %v to %v, want a gap that covers %v to %v", e.Type, e.From, e.Zxid, missed[0], missed[len(missed)-1])
		}
	}
	for w := range busy {
		wantChanges(w, before)
		wantGap(w)
		wantChanges(w, after)
	}
	require(t, observer.Sync(ctx))
	for w := range busy {
		if len(w.C())+len(quiet.C()) > 0 {
			t.Error("there are more events than changes")
		}
	}
	_, err = c.Set(ctx, "/gap/quiet", nil)
	require(t, err)
	if e := next(quiet); e.Type != client.EventDataChanged {
		t.Fatalf("the watch of an unchanged node got %v, want its next change", e.Type)
	}
	require(t, errors.Join(c.Close(ctx), observer.Close(ctx)))
}
