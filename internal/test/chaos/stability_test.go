package chaos

import (
	"crypto/rand"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

var binaries = flag.String("stability.bin", "../../../bin", "directory with the coxswain and cox that BenchmarkStability runs")

// scenario is one measurement on a fresh cluster with default settings.
type scenario struct {
	*testing.B
	*site
	leader, follower int
}

// BenchmarkStability measures clusters at the limits of the supported range, over real TCP, while
// a client on each server holds a lock. It needs root and strace; see make stability.
func BenchmarkStability(b *testing.B) {
	for _, tc := range []struct {
		name string
		run  func(scenario)
	}{
		{"fsync-400ms", scenario.slowDisks},
		{"failover-rtt-250ms", scenario.distantFailover},
		{"write-1MiB-rtt-80ms", scenario.largeWrite},
		{"return-15000", func(s scenario) { s.returnAfter(15_000, 1) }},
		{"return-500000", func(s scenario) { s.returnAfter(500_000, 64) }},
		{"catchup-8MB-4Mbit", scenario.narrowCatchUp},
		{"leader-disk-hangs", scenario.hungLeader},
		{"transfers-rtt-40ms", scenario.transfersUnderLoad},
	} {
		b.Run(tc.name+"/3", func(b *testing.B) { runScenario(b, 3, false, tc.run) })
		b.Run(tc.name+"/5-tls", func(b *testing.B) { runScenario(b, 5, true, tc.run) })
	}
}

func runScenario(b *testing.B, servers int, secured bool, degrade func(scenario)) {
	s, ctx := scenario{B: b}, b.Context()
	bin, err := filepath.Abs(*binaries)
	s.must(err)
	dir, err := os.MkdirTemp("", "coxchaos") // b.TempDir is too long for a socket path
	s.must(err)
	defer func() {
		if b.Failed() {
			b.Log("logs are kept in", dir)
		} else {
			s.must(os.RemoveAll(dir))
		}
	}()
	kinds, err := Select("distant")
	s.must(err)
	r := &run{Config: Config{Binary: bin + "/coxswain", Dir: dir, Servers: servers, Faults: kinds, Network: true, Tell: b.Logf}}
	if secured {
		r.Cox = bin + "/cox"
	}
	defer func() { s.must(r.close()) }()
	s.must(r.open(ctx))
	s.site = r.site
	s.leader, err = s.cluster.Leader(ctx)
	s.must(err)
	s.follower = (s.leader + 1) % servers
	term := func() uint64 {
		status, err := s.cluster.Status(ctx, (s.leader+2)%servers)
		s.must(err)
		return status.Term
	}
	holders, err := s.startHolders(ctx)
	s.must(err)
	before := term()
	degrade(s)
	longest, err := holders.stop()
	s.must(err)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(longest.Seconds(), "longest-request-s")
	b.ReportMetric(float64(term()-before), "elections")
}

func (s scenario) must(errs ...error) {
	s.Helper()
	if err := errors.Join(errs...); err != nil {
		s.Fatal(err)
	}
}

// inject begins a fault and keeps it active for at least d.
func (s scenario) inject(f fault, d time.Duration) {
	_, err := f.begin(s.Context())
	s.must(err, pass(s.Context(), d))
}

func (s scenario) slowDisks() {
	f := &slowSync{site: s.site, all: true, by: supportedSync}
	s.inject(f, time.Minute)
	s.must(f.end(s.Context()))
}

func (s scenario) hungLeader() {
	f := &slowSync{site: s.site, victim: victim{leader: true}, by: degradedMin}
	s.inject(f, degradedMin)
	s.must(f.end(s.Context()))
}

func (s scenario) distantFailover() {
	ctx := s.Context()
	s.inject(s.betweenServers(Link{Delay: supportedRTT / 2}, ""), 5*time.Second)
	old, began := s.resolve(ctx, victim{leader: true}), time.Now()
	s.must(s.kill(old))
	for s.resolve(ctx, victim{leader: true, number: old}) == old && time.Since(began) < requestWait {
		s.must(pass(ctx, pollEvery))
	}
	s.ReportMetric(time.Since(began).Seconds(), "failover-s")
	s.must(s.up(old), s.awaitWritable(ctx))
}

func randomBytes(n int) []byte {
	data := make([]byte, n)
	rand.Read(data)
	return data
}

func (s scenario) largeWrite() {
	s.inject(s.betweenServers(Link{Delay: 40 * time.Millisecond}, ""), time.Second)
	s.must(s.write(s.Context(), 1, 1, randomBytes(1<<20)))
}

func (s scenario) returnAfter(writes, writers int) {
	s.must(s.kill(s.follower), s.write(s.Context(), writes, writers, nil))
	s.catchUp()
}

func (s scenario) narrowCatchUp() {
	s.must(s.kill(s.follower), s.write(s.Context(), 160, 1, randomBytes(50_000)))
	for _, d := range s.around(s.follower, false, true, true) {
		s.network.Set(d.from, d.to, Link{Delay: 40 * time.Millisecond, Rate: supportedRate})
	}
	s.catchUp()
}

// catchUp restarts the follower, and reports how long it takes and the leader's peak memory.
func (s scenario) catchUp() {
	began := time.Now()
	s.must(s.up(s.follower), s.awaitWritable(s.Context()))
	s.ReportMetric(time.Since(began).Seconds(), "catchup-s")
	peak, err := testkit.PeakResidentBytes(s.cluster.PID(s.leader))
	s.must(err)
	s.ReportMetric(float64(peak)/1e6, "leader-peak-MB")
}
