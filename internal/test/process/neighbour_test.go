package process_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
)

// BenchmarkNoisyNeighbour measures one team's sequential writes on three server processes, alone
// and while another team keeps 2,000 small or 400 large requests in flight. Each iteration is one
// round of both.
func BenchmarkNoisyNeighbour(b *testing.B) {
	dir := b.TempDir()
	super := filepath.Join(dir, "super")
	require(b, os.WriteFile(super, []byte("root:secret"), 0o600))
	cluster, err := process.Start(b.Context(), binaries.Path(b, "coxswain"), dir, 3, "--super-user-file", super)
	require(b, err)
	defer cluster.Close()
	leader, err := cluster.Leader(b.Context())
	require(b, err)
	tokens := createTeams(b, cluster.Addrs(), "quiet", "noisy")
	for _, placement := range []struct {
		name         string
		quiet, noisy int  // servers, counted from the leader
		reads        bool // the neighbour reads instead of writing
		bytes, flood int  // value sizes of the two teams
	}{
		{"both-on-leader", 0, 0, false, 100, 100},
		{"both-on-follower", 1, 1, false, 100, 100},
		{"different-servers", 1, 0, false, 100, 100},
		{"reading-neighbour", 0, 0, true, 100, 100},
		{"10KB-beside-200KB", 0, 0, false, 10_000, 200_000},
		{"200KB-beside-200KB", 0, 0, false, 200_000, 200_000},
	} {
		b.Run(placement.name, func(b *testing.B) {
			teamOn := func(name string, server int) team {
				return team{Name: name, Token: tokens[name].Reveal(), Server: cluster.Addrs()[(leader+server)%3], Reads: placement.reads, Bytes: placement.flood}
			}
			quiet, err := teamOn("quiet", placement.quiet).dial(b.Context())
			require(b, err)
			results := map[string][]float64{}
			for b.Loop() {
				idle := medianWriteMS(b, quiet, placement.bytes)
				stop := startFlood(b, teamOn("noisy", placement.noisy))
				loaded := medianWriteMS(b, quiet, placement.bytes)
				for unit, value := range map[string]float64{"idle-ms": idle, "loaded-ms": loaded, "ratio": loaded / idle, "neighbour-requests/s": stop()} {
					results[unit] = append(results[unit], value)
				}
			}
			for unit, values := range results {
				b.ReportMetric(median(values), unit)
			}
			require(b, cmp.Or(quiet.Ping(b.Context()), quiet.Close(b.Context()))) // fails if the session was lost
		})
	}
}

func require(b testing.TB, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// createTeams creates a namespace and a user for each name, and returns their tokens.
func createTeams(b *testing.B, servers []string, names ...string) map[string]client.Secret {
	ctx, tokens := b.Context(), map[string]client.Secret{}
	root, err := client.Dial(ctx, client.Config{DisableRenewal: true, Servers: servers, User: "root", Password: client.NewSecret("secret")})
	require(b, err)
	defer root.Close(ctx)
	for _, name := range names {
		require(b, admin.NamespacesOf(root).Create(ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: name}}))
		require(b, admin.UsersOf(root).Put(ctx, name, name))
		tokens[name], err = admin.UsersOf(root).NewToken(ctx, name, "default", time.Hour)
		require(b, err)
	}
	return tokens
}

// medianWriteMS times writes, one every 5 ms, or less often to stay within 2 MB/s. It makes as many
// as are due in a second, and at least 20.
func medianWriteMS(b *testing.B, c *client.Client, bytes int) float64 {
	every := max(5*time.Millisecond, time.Duration(bytes)*time.Second/2_000_000)
	var latencies []float64
	for tick := time.Tick(every); len(latencies) < max(int(time.Second/every), 20); <-tick {
		start := time.Now()
		_, err := c.Set(b.Context(), "/", make([]byte, bytes))
		require(b, err)
		latencies = append(latencies, time.Since(start).Seconds()*1000)
	}
	return median(latencies)
}

// team describes a team's client.
type team struct {
	Name, Token, Server string
	Reads               bool // a flood reads instead of writing
	Bytes               int  // of a flood's values
}

func (t team) dial(ctx context.Context) (*client.Client, error) {
	c, err := client.Dial(ctx, client.Config{DisableRenewal: true, Servers: []string{t.Server}, Token: client.NewSecret(t.Token), SessionTimeout: 2 * time.Second})
	if err != nil {
		return nil, err
	}
	return c.Namespace(ctx, t.Name)
}

// floodVariable makes the test binary run flood for the team that it contains.
const floodVariable = "TEST_FLOOD"

// startFlood returns once all of t's writers are running. stop returns their rate since then. The
// flood has its own process, or its goroutines would delay the measured client.
func startFlood(b *testing.B, t team) (stop func() float64) {
	spec, err := json.Marshal(t)
	require(b, err)
	cmd := exec.CommandContext(b.Context(), os.Args[0])
	cmd.Env, cmd.Stderr = append(os.Environ(), floodVariable+"="+string(spec)), os.Stderr
	stdin, inErr := cmd.StdinPipe()
	stdout, outErr := cmd.StdoutPipe()
	require(b, cmp.Or(inErr, outErr, cmd.Start()))
	_, err = fmt.Fscanln(stdout, new(string))
	require(b, err)
	return func() (rate float64) {
		require(b, stdin.Close())
		_, err := fmt.Fscanln(stdout, &rate)
		require(b, cmp.Or(cmd.Wait(), err))
		return rate
	}
}

// flood sends requests until standard input is closed, and exits on any error.
func flood(spec string) {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	var t team
	check(json.Unmarshal([]byte(spec), &t))
	var started, running sync.WaitGroup
	var stopped atomic.Bool
	var requests atomic.Int64
	ctx := context.Background()
	writers := min(1000, 40_000_000/t.Bytes) // per session
	for range 2 {                            // a session has at most 1,024 writes in flight
		c, err := t.dial(ctx)
		check(err)
		defer c.Close(ctx)
		for range writers {
			started.Add(1)
			running.Go(func() {
				for data, first := make([]byte, t.Bytes), sync.OnceFunc(started.Done); !stopped.Load(); requests.Add(1) {
					var err error
					if t.Reads {
						_, err = c.Get(ctx, "/")
					} else {
						_, err = c.Set(ctx, "/", data)
					}
					check(err)
					first()
				}
			})
		}
	}
	started.Wait()
	fmt.Println("started")
	before, start := requests.Load(), time.Now()
	_, err := io.Copy(io.Discard, os.Stdin)
	check(err)
	fmt.Println(float64(requests.Load()-before) / time.Since(start).Seconds())
	stopped.Store(true)
	running.Wait()
}
