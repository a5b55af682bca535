package mirror

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/child"
	"github.com/coxswain-io/coxswain/server/servertest"
)

var (
	runFor = flag.Duration("mirror.for", 0, "how long the tests on real time run; 0 skips them")
	seed   = flag.Uint64("mirror.seed", 0, "seed of TestKillsOfProcesses; 0 is random")
)

func TestKillsOfProcesses(t *testing.T) {
	if *runFor == 0 {
		t.Skip("run make mirror-kills")
	}
	bin := t.TempDir()
	must(t, binaries.Build(bin, "cmd/coxswain", "cmd/cox"))
	k := killTest{pause: 2 * time.Millisecond}
	for i, config := range []*client.Config{&k.source, &k.target} {
		c, err := process.Start(t.Context(), filepath.Join(bin, "coxswain"), t.TempDir(), 3)
		must(t, err)
		t.Cleanup(func() { _ = c.Close() })
		config.Servers = c.Addrs()
		k.killLeader[i] = func() {
			leader, err := c.Leader(t.Context())
			must(t, err)
			must(t, c.Kill(leader))
			must(t, c.Run(leader))
			must(t, c.WaitReady(t.Context(), leader))
		}
	}
	k.startMirror = func() func() {
		cox := exec.CommandContext(t.Context(), filepath.Join(bin, "cox"), "-s", strings.Join(k.target.Servers, ","), "--timeout", "30s",
			"mirror", "run", root, "--from", strings.Join(k.source.Servers, ","))
		var output strings.Builder
		cox.Stdout, cox.Stderr = &output, &output
		exited := make(chan struct{})
		must(t, child.Start(cox, exited))
		return func() {
			_ = cox.Process.Kill()
			if <-exited; cox.ProcessState.Exited() {
				t.Errorf("the mirror exited by itself:\n%s", &output)
			}
		}
	}
	end := time.Now().Add(*runFor)
	k.run(t, cmp.Or(*seed, rand.Uint64()), func(int) bool { return time.Now().Before(end) })
}

// TestLag measures the time from a write's acknowledgement in the source to its event in the target.
// The mirror runs beside the target.
func TestLag(t *testing.T) {
	if *runFor == 0 {
		t.Skip("run make suite NAME=mirror-lag")
	}
	const (
		rtt, rate, nodes = 80 * time.Millisecond, 5000, 10_000
		tick             = 10 * time.Millisecond // each starts its share of the writes, one of them a probe
	)
	source, target := servertest.Start(t, 3), servertest.Start(t, 3)
	from := dial(t, client.Config{Servers: []string{source.Server(source.Leader()).ClientAddr()}}) // not delayed
	to, value := target.Client(t), make([]byte, 100)
	create(t, from, root+"/probes", client.Parents())
	for i := 0; i < nodes; i += 1000 {
		var ops []client.Op
		for j := range 1000 {
			ops = append(ops, client.CreateOp(fmt.Sprint(root, "/", i+j), value))
		}
		_, err := from.Multi(t.Context(), ops...)
		must(t, err)
	}
	source.Delay(rtt / 2)
	start(t, sideOf(configOf(source)), sideOf(configOf(target))).await(t, "following")
	probes, err := to.AddWatch(t.Context(), root+"/probes", client.Recursive())
	must(t, err)

	var acknowledged sync.Map
	var written atomic.Int64
	var load sync.WaitGroup
	began, ticks, perTick := time.Now(), int(*runFor/tick), int(rate*tick/time.Second)
	load.Go(func() {
		for i := range ticks * perTick {
			time.Sleep(time.Until(began.Add(time.Duration(i/perTick) * tick)))
			load.Go(func() {
				var err error
				if path := fmt.Sprint(root, "/probes/", i); i%perTick == 0 {
					_, _, err = from.Create(t.Context(), path, value)
					acknowledged.Store(path, time.Now())
				} else {
					_, err = from.Set(t.Context(), fmt.Sprint(root, "/", i%nodes), value)
				}
				if written.Add(1); err != nil {
					t.Error(err)
				}
			})
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), *runFor+time.Minute)
	defer cancel()
	arrived := map[string]time.Time{}
	for e := range client.Until(ctx, probes.C()) {
		if arrived[e.Path] = time.Now(); len(arrived) == ticks {
			break
		}
	}
	load.Wait()
	elapsed := time.Since(began)
	var lags []time.Duration
	acknowledged.Range(func(path, at any) bool {
		lags = append(lags, arrived[path.(string)].Sub(at.(time.Time)).Round(time.Millisecond))
		return true
	})
	if m, _ := stateOf(t, to); len(arrived) != ticks || m.Resyncs > 0 {
		t.Fatalf("%d of %d probes arrived, with %d resynchronizations", len(arrived), ticks, m.Resyncs)
	}
	slices.Sort(lags)
	t.Logf("%v RTT, %.0f writes/s: lag median %v, p99 %v, max %v",
		rtt, float64(written.Load())/elapsed.Seconds(), lags[len(lags)/2], lags[len(lags)*99/100], lags[len(lags)-1])
}
