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
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/child"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/wire"
)

var switches = flag.Int("mirror.switches", 0, "rounds of TestSwitchesOfProcesses; 0 skips it")

const (
	loadPause     = 5 * time.Millisecond // between a client's requests
	writesBetween = 200                  // of each protocol, between two switch-overs
)

// switchLoad is the clients of one protocol. They keep using both clusters, whichever is the standby.
type switchLoad struct {
	stubborn *atomic.Bool // holders keep their locks for as long as they can
	holding  atomic.Int64

	mu      sync.Mutex
	written []string
	ackedAt []time.Time
	holds   [][2]time.Time // from the grant until its holder stopped relying on it
}

func (l *switchLoad) write(ctx context.Context, c protocolClient, prefix int) {
	for n := 0; sleep.For(ctx, loadPause) == nil; n++ {
		if name := fmt.Sprint(prefix, "-", n); c.write(ctx, name) == nil {
			l.mu.Lock()
			l.written, l.ackedAt = append(l.written, name), append(l.ackedAt, time.Now())
			l.mu.Unlock()
		}
	}
}

func (l *switchLoad) acknowledged() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.written)
}

// hold takes the lock once. It ignores every sign of trouble, and relies only on its clock.
func (l *switchLoad) hold(ctx context.Context, c protocolClient) {
	const validity = holderTimeout * 7 / 8
	validUntil := time.Now().Add(validity)
	renew, release, err := c.tryLock(ctx)
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), holderTimeout)
		defer cancel()
		release(ctx)
	}()
	granted := time.Now()
	if err != nil || granted.After(validUntil) {
		return
	}
	l.holding.Add(1)
	defer l.holding.Add(-1)
	for sleep.For(ctx, 5*loadPause) == nil && l.stubborn.Load() && time.Now().Before(validUntil) {
		call, cancel := context.WithDeadline(ctx, validUntil)
		if sent := time.Now(); renew(call) == nil && call.Err() == nil {
			validUntil = sent.Add(validity)
		}
		cancel()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.holds = append(l.holds, [2]time.Time{granted, slices.MinFunc([]time.Time{validUntil, time.Now()}, time.Time.Compare)})
}

// pauseSince returns the longest time between acknowledged writes from began on, once one follows ended.
func (l *switchLoad) pauseSince(began, ended time.Time) (pause time.Duration, resumed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := len(l.ackedAt) - 1; i > 0 && l.ackedAt[i].After(began); i-- {
		pause, resumed = max(pause, l.ackedAt[i].Sub(l.ackedAt[i-1])), resumed || l.ackedAt[i].After(ended)
	}
	return pause, resumed
}

// startSite starts three servers, and returns their addresses by protocol.
func startSite(t *testing.T, binary string) map[string][]string {
	places, err := process.Loopback(3)
	must(t, err)
	addrs := map[string][]string{}
	for i := range places {
		places[i].Through = []string{"env"}
		for _, protocol := range []string{"zookeeper", "etcd", "http"} {
			addr := ports.One(t)
			addrs[protocol] = append(addrs[protocol], addr)
			places[i].Through = append(places[i].Through, "COXSWAIN_"+strings.ToUpper(protocol)+"_ADDR="+addr)
		}
	}
	c, err := process.StartAt(t.Context(), binary, t.TempDir(), places)
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	addrs["native"] = c.Addrs()
	return addrs
}

// TestSwitchesOfProcesses switches over under load from every protocol. In each round, one command runs
// to its end, and another is killed and then resumed or undone.
func TestSwitchesOfProcesses(t *testing.T) {
	if *switches == 0 {
		t.Skip("run make switch-overs")
	}
	bin, seed := t.TempDir(), cmp.Or(*seed, rand.Uint64())
	must(t, binaries.Build(bin, "cmd/coxswain", "cmd/cox"))
	r := rand.New(rand.NewPCG(seed, 0))
	sites := []map[string][]string{startSite(t, filepath.Join(bin, "coxswain")), startSite(t, filepath.Join(bin, "coxswain"))}
	// cox runs a mirror command for a standby until ctx is done.
	cox := func(ctx context.Context, standby int, args ...string) error {
		args = slices.Concat([]string{"-s", strings.Join(sites[standby]["native"], ","), "mirror"}, args, []string{"/", "--from", strings.Join(sites[1-standby]["native"], ",")})
		cmd, exited := exec.CommandContext(ctx, filepath.Join(bin, "cox"), args...), make(chan struct{})
		var output strings.Builder
		cmd.Stdout, cmd.Stderr = &output, &output
		if err := child.Start(cmd, exited); err != nil {
			return ctx.Err()
		}
		if <-exited; cmd.ProcessState.Exited() && !cmd.ProcessState.Success() {
			return fmt.Errorf("cox %q: %v\n%s", args, cmd.ProcessState, &output)
		}
		return nil
	}
	must(t, cox(t.Context(), 1, "reset", "--force"))

	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	running.Go(func() {
		if err := cox(ctx, 1, "run", "--both-ways"); err != nil {
			t.Error(err)
		}
	})
	var stubborn atomic.Bool
	loads, observers := map[string]*switchLoad{}, []*client.Client{}
	for i, site := range sites {
		observers = append(observers, dial(t, client.Config{Servers: site["native"]}))
		for name, connect := range protocols {
			loads[name] = cmp.Or(loads[name], &switchLoad{stubborn: &stubborn})
			l, c := loads[name], connect(t, site[name])
			running.Go(func() { l.write(ctx, c, i) })
			running.Go(func() {
				for sleep.For(ctx, 10*loadPause) == nil {
					l.hold(ctx, c)
				}
			})
		}
	}
	measured := 0
	// measure runs f while every protocol has a holder or none stays, and returns the pause of writes.
	measure := func(f func()) (pause time.Duration) {
		measured++
		for name, l := range loads {
			testkit.Eventually(t, name+" has written", func() bool { return l.acknowledged() >= measured*writesBetween })
			testkit.Eventually(t, name+" has a holder", func() bool { return !stubborn.Load() || l.holding.Load() > 0 })
		}
		began := time.Now()
		f()
		ended := time.Now()
		for name, l := range loads {
			testkit.Eventually(t, name+" writes again", func() bool {
				own, resumed := l.pauseSince(began, ended)
				pause = max(pause, own)
				return resumed
			})
		}
		return pause.Round(time.Millisecond)
	}
	phase := func(site int) wire.MirrorPhase {
		m, _ := Find(ctx, observers[site], "/")
		return cmp.Or(m.Phase, wire.MirrorPromoted)
	}

	primary, pauses, killedAt := 0, map[bool][]time.Duration{}, map[string]int{}
	for round := range *switches {
		stubborn.Store(round%2 == 1)
		pause := measure(func() { must(t, cox(ctx, 1-primary, "switch")) })
		primary, pauses[stubborn.Load()] = 1-primary, append(pauses[stubborn.Load()], pause)
		measure(func() {
			life, kill := context.WithCancel(ctx)
			defer kill()
			aim := []wire.MirrorPhase{wire.MirrorPromoted, wire.MirrorFrozen, wire.MirrorSuperseded, wire.MirrorStandby}[r.IntN(4)]
			delay, source := time.Duration(r.Int64N(int64(2*loadPause))), primary
			running.Go(func() {
				for now := phase(source); life.Err() == nil && now != aim && now != wire.MirrorStandby; {
					now = phase(source)
				}
				_ = sleep.For(life, delay)
				kill()
			})
			must(t, cox(life, 1-primary, "switch"))
			killedAt[fmt.Sprint("phases ", phase(primary), "/", phase(1-primary))]++
			if r.IntN(2) == 0 {
				must(t, cox(ctx, 1-primary, "switch", "--undo"))
			} else {
				must(t, cox(ctx, 1-primary, "switch"))
				primary = 1 - primary
			}
		})
		if phase(primary) != wire.MirrorPromoted || phase(1-primary) != wire.MirrorStandby {
			t.Fatalf("seed %d, round %d: the phases are %v and %v", seed, round, phase(primary), phase(1-primary))
		}
	}
	stop()
	running.Wait()
	for name, l := range loads {
		c := protocols[name](t, sites[primary][name])
		for _, written := range l.written {
			if err := c.exists(t.Context(), written); err != nil {
				t.Fatalf("seed %d: the %s write %s is lost: %v", seed, name, written, err)
			}
		}
		slices.SortFunc(l.holds, func(a, b [2]time.Time) int { return a[0].Compare(b[0]) })
		for i := 1; i < len(l.holds); i++ {
			if overlap := l.holds[i-1][1].Sub(l.holds[i][0]); overlap > 0 {
				t.Errorf("seed %d: the %s lock has two holders for %v", seed, name, overlap)
			}
		}
		t.Logf("%s: %d acknowledged writes are all present; %d holds checked", name, len(l.written), len(l.holds))
	}
	for stubborn, all := range pauses {
		slices.Sort(all)
		t.Logf("holders keep their locks: %t; writes paused for %v (median of %d, longest %v)", stubborn, all[len(all)/2], len(all), all[len(all)-1])
	}
	t.Logf("seed %d: %d commands were killed, at %v", seed, *switches, killedAt)
}
