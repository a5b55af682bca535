package chaos

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

const (
	reachCount   = 200 // commands or clients
	reachSession = 4 * time.Second
)

// BenchmarkReach measures cox and lock holders while a server or name servers are silent. It
// replaces resolv.conf, so it needs root and namespaces of its own; see make reach.
func BenchmarkReach(b *testing.B) {
	for _, kind := range []string{"net", "mnt"} {
		own, _ := os.Readlink("/proc/self/ns/" + kind)
		if parent, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/%s", os.Getppid(), kind)); err != nil || parent == own {
			b.Skip("run it with -exec 'unshare --net --mount', as make reach does")
		}
	}
	if err := bringUp("lo", netip.MustParsePrefix("127.0.0.1/8")); err != nil {
		b.Fatal(err)
	}
	listed := []string{serverName(0) + ":7181", serverName(1) + ":7181", serverName(2) + ":7181"}
	oneName := []string{clusterName + ":7181"}
	silent := func(s scenario) { s.inject(s.silence(victim{number: s.follower}), 0) }
	frozen := func(s scenario) { s.must(s.cluster.Pause(s.follower)) }
	frozenLeader := func(s scenario) { s.must(s.cluster.Pause(s.leader)) }
	nameServersDown := func(count int32, then func(scenario)) func(scenario) {
		return func(s scenario) { s.names.silent.Store(count); then(s) }
	}
	for _, tc := range []struct {
		name    string
		measure func(scenario, []string, func(scenario))
		servers []string
		fault   func(scenario)
	}{
		{"cox/silent", scenario.commands, listed, silent},
		{"cox/silent-one-name", scenario.commands, oneName, silent},
		{"cox/frozen", scenario.commands, listed, frozen},
		{"cox/first-name-server", scenario.commands, oneName, nameServersDown(1, func(scenario) {})},
		{"locks/frozen", scenario.locks, listed, frozen},
		{"locks/frozen-one-name", scenario.locks, oneName, frozen},
		{"locks/frozen-leader", scenario.locks, oneName, frozenLeader},
		{"locks/first-name-server", scenario.locks, listed, nameServersDown(1, frozen)},
		{"locks/all-name-servers", scenario.locks, oneName, nameServersDown(2, frozen)},
		{"locks/all-name-servers-leader", scenario.locks, listed, nameServersDown(2, frozenLeader)},
	} {
		b.Run(tc.name, func(b *testing.B) {
			s := namedCluster(b)
			tc.measure(s, tc.servers, tc.fault)
			b.ReportMetric(0, "ns/op")
		})
	}
}

// namedCluster starts three servers whose names this process resolves too.
func namedCluster(b *testing.B) scenario {
	s := scenario{B: b}
	bin, err := filepath.Abs(*binaries)
	s.must(err)
	dir, err := os.MkdirTemp("", "coxchaos") // b.TempDir is too long for a socket path
	s.must(err)
	kinds, err := Select("dnsall")
	s.must(err)
	r := &run{Config: Config{Binary: bin + "/coxswain", Dir: dir, Servers: 3, Faults: kinds, Network: true, Tell: b.Logf}}
	b.Cleanup(func() { s.must(r.close(), os.RemoveAll(dir)) })
	s.must(r.open(b.Context()))
	s.site = r.site
	s.must(s.names.listen(s.network.Clients()), unix.Mount(s.names.resolvConf, "/etc/resolv.conf", "", unix.MS_BIND, ""))
	b.Cleanup(func() { s.must(s.heal(), unix.Unmount("/etc/resolv.conf", 0)) })
	s.leader, err = s.cluster.Leader(b.Context())
	s.must(err)
	s.follower = (s.leader + 1) % 3
	return s
}

// commands runs cox before and during the fault. Every command must succeed.
func (s scenario) commands(servers []string, fault func(scenario)) {
	measure := func(label string) {
		took, errs := make([]time.Duration, reachCount), make([]error, reachCount)
		const workers = 4
		var running sync.WaitGroup
		for w := range workers {
			running.Go(func() {
				for i := w; i < reachCount; i += workers {
					began := time.Now()
					out, err := exec.CommandContext(s.Context(), *binaries+"/cox", "-s", strings.Join(servers, ","), "exists", "/").CombinedOutput()
					if took[i] = time.Since(began); err != nil {
						errs[i] = fmt.Errorf("%w: %s", err, out)
					}
				}
			})
		}
		running.Wait()
		s.must(errs...)
		slices.Sort(took)
		s.ReportMetric(float64(took[reachCount/2].Milliseconds()), label+"-median-ms")
		s.ReportMetric(float64(took[reachCount-1].Milliseconds()), label+"-max-ms")
	}
	measure("healthy")
	fault(s)
	measure("faulty")
}

// locks holds a lock in each of many clients for three session timeouts. None may be lost.
func (s scenario) locks(servers []string, fault func(scenario)) {
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	var holds []*recipes.Hold
	for i := range reachCount {
		c, err := client.Dial(ctx, client.Config{DisableRenewal: true, Servers: servers, SessionTimeout: reachSession})
		s.must(err)
		defer c.Close(ctx)
		hold, err := recipes.NewLock(c, fmt.Sprint("/lock-", i)).Acquire(ctx)
		s.must(err)
		holds = append(holds, hold)
	}
	fault(s)
	s.must(pass(ctx, 3*reachSession))
	lost := slices.DeleteFunc(holds, func(h *recipes.Hold) bool { return h.Err() == nil })
	if s.ReportMetric(float64(len(lost)), "locks-lost"); len(lost) > 0 {
		s.Errorf("%d of %d locks were lost, the first with: %v", len(lost), reachCount, lost[0].Err())
	}
}
