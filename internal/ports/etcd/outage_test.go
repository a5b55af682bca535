package etcd

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

// outage cuts all servers off from each other for a while.
func (c *cluster) outage(d time.Duration) {
	c.Partition([]int{0}, []int{1}, []int{2})
	time.AfterFunc(d, c.Heal)
}

func TestRequestsWaitOutShortOutage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3)
		c.outage(5 * time.Second)
		var requests sync.WaitGroup
		for _, path := range []string{"/v3/kv/put", "/v3/kv/range"} {
			requests.Go(func() { c.wantJSON(path, `{"key":"YQ=="}`, "200 OK") })
		}
		requests.Wait()
		c.wantJSON("/v3/kv/put", `{"key":"YQ=="}`, "200 OK") // the server is current again
	})
}

func TestRequestsDuringOutageWaitForQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3)
		e := c.etcd(0)
		c.wantJSON("/v3/lease/grant", `{"ID":1,"TTL":60}`, "200 OK")
		c.outage(5 * time.Second)
		var requests sync.WaitGroup
		for range 5 {
			requests.Go(func() { c.wantJSON("/v3/lease/keepalive", `{"ID":1}`, `"TTL":"60"`) })
			requests.Go(func() { c.wantJSON("/v3/kv/range", `{"key":"YQ=="}`, "200 OK") })
			requests.Go(func() { must(e.Put(c.ctx, "a", "")) })
			time.Sleep(time.Second) // virtual
		}
		requests.Wait()
		if version := must(e.Get(c.ctx, "a")).Kvs[0].Version; version != 5 {
			t.Errorf("5 puts were applied %d times", version)
		}
	})
}

func TestSlowRenewalIsAppliedOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3)
		c.wantJSON("/v3/lease/grant", `{"ID":1,"TTL":60}`, "200 OK")
		c.outage(4 * time.Second)
		c.wantJSON("/v3/lease/keepalive", `{"ID":1}`, `"TTL":"60"`)
		if n := must(c.Client(t).Get(c.ctx, "/etcd/leases/0000000000000001")); n.Stat.Version != 1 {
			t.Errorf("the lease was renewed %d times", n.Stat.Version)
		}
	})
}

// The quorum returns for an instant, so the requests wait for it and then for the log.
func TestQuorumWaitsShareOneDeadline(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3)
		c.outage(8 * time.Second)
		time.Sleep(5*time.Second + 25*time.Millisecond) // virtual; between the servers' ticks
		var requests sync.WaitGroup
		for _, path := range []string{"/v3/kv/put", "/v3/kv/range"} {
			requests.Go(func() {
				began := time.Now()
				c.wantJSON(path, `{"key":"YQ=="}`, "503 Service Unavailable")
				if took := time.Since(began); took > backend.RequestTimeout+100*time.Millisecond {
					t.Errorf("%s took %v", path, took)
				}
			})
		}
		for c.Server(0).Etcd().Status().Err != nil {
			time.Sleep(time.Millisecond)
		}
		c.Partition([]int{0}, []int{1}, []int{2})
		requests.Wait()
	})
}

func TestIsolatedServerFailsFast(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3)
		c.Partition([]int{0}, []int{1, 2})
		time.Sleep(35 * time.Second) // virtual
		began := time.Now()
		c.wantError(errorOf(c.etcd(0).Put(c.ctx, "a", "")), rpctypes.ErrNoLeader)
		c.wantJSON("/v3/kv/range", `{"key":"YQ=="}`, "no leader")
		c.wantJSON("/v3/watch", `{"create_request":{"key":"YQ=="}}`, "no leader")
		if took := time.Since(began); took > time.Second {
			t.Errorf("the requests took %v", took)
		}
	})
}

func TestFirstWatchWaitsForQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3)
		c.outage(15 * time.Second)
		time.Sleep(5 * time.Second) // virtual
		r := must(c.post(c.ctx, "/v3/watch", `{"create_request":{"key":"YQ=="}}`))
		defer r.Body.Close()
		if line := must(bufio.NewReader(r.Body).ReadString('\n')); !strings.Contains(line, `"created":true}`) {
			t.Errorf("got %s", line)
		}
	})
}

func TestStreamsWaitOutLostQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3)
		e := c.etcd(0)
		must(e.Put(c.ctx, "a/1", "old"))
		var streams []*bufio.Scanner
		for path, body := range map[string]string{"/v3/watch": `{"create_request":{"key":"YS8x"}}`, "/v3/election/observe": `{"name":"YQ=="}`} {
			r := must(c.post(c.ctx, path, body))
			defer r.Body.Close()
			lines := bufio.NewScanner(r.Body)
			lines.Scan()
			streams = append(streams, lines)
		}
		c.outage(10 * time.Second)
		time.Sleep(15 * time.Second) // virtual
		must(e.Put(c.ctx, "a/1", "new"))
		for _, lines := range streams {
			if !lines.Scan() || !strings.Contains(lines.Text(), `"value":"bmV3"`) {
				t.Errorf("after the outage: %s", lines.Text())
			}
		}
	})
}

func TestLockWaiterLeavesIsolatedServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3)
		must(c.etcd(0).Put(c.ctx, "a/1", "holder"))
		time.AfterFunc(time.Second, func() { c.Partition([]int{0}, []int{1, 2}) })
		c.wantJSON("/v3/lock/lock", `{"name":"YQ=="}`, "503 Service Unavailable")
	})
}

func TestNewWatchInOutageSparesItsStream(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3)
		c.outage(10 * time.Second)
		time.Sleep(5 * time.Second) // virtual
		r := must(c.post(c.ctx, "/v3/watch", `{"create_request":{"key":"YQ==","start_revision":2}}{"create_request":{"key":"Yg=="}}`))
		defer r.Body.Close()
		lines := bufio.NewScanner(r.Body)
		for range 2 {
			if !lines.Scan() || !strings.HasSuffix(lines.Text(), `"created":true}}`) {
				t.Errorf("got %s", lines.Text())
			}
		}
	})
}

func TestGoClientOutlastsStoppedMajority(t *testing.T) {
	for name, test := range map[string]struct {
		servers, running int
		endpoints        []int
		readers, keys    int
	}{
		"one endpoint":            {3, 1, []int{0}, 1, 1},
		"one of three":            {3, 1, []int{0, 1, 2}, 1, 1},
		"one of three, many keys": {3, 1, []int{0, 1, 2}, 20, 20},
		"one of three, one key":   {3, 1, []int{0, 1, 2}, 20, 1},
		"two of four":             {4, 2, []int{0, 1}, 1, 1},
		"two of five":             {5, 2, []int{0, 1, 2, 3, 4}, 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := start(t, test.servers)
				e := c.etcd(test.endpoints...)
				leases := []clientv3.LeaseID{must(e.Grant(c.ctx, 600)).ID, must(e.Grant(c.ctx, 600)).ID}
				for i := test.running; i < test.servers; i++ {
					c.ports[i].Close(c.ctx)
					c.Kill(i)
				}
				var calls sync.WaitGroup
				call := func(name string, f func() error) {
					calls.Go(func() {
						if err := f(); err != nil {
							t.Errorf("%s: %v", name, err)
						}
					})
				}
				for i, pause := range []time.Duration{5 * time.Second, 35 * time.Second} { // before and after isolation
					time.Sleep(pause) // virtual
					call("revoke", func() error { return errorOf(e.Revoke(c.ctx, leases[i])) })
					call("grant", func() error { return errorOf(e.Grant(c.ctx, 60)) })
					for reader := range test.readers {
						call("get", func() error { return errorOf(e.Get(t.Context(), fmt.Sprint(reader%test.keys))) })
					}
				}
				time.Sleep(2 * time.Minute) // virtual
				c.Run(test.running)
				calls.Wait()
			})
		})
	}
}

func TestHeldCallLastsUntilItsDeadlineInShortAttempts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const timeout = 20 * time.Second
		c := start(t, 3)
		e := c.etcd(0)
		for i := 1; i < 3; i++ {
			c.ports[i].Close(c.ctx)
			c.Kill(i)
		}
		time.Sleep(35 * time.Second) // virtual
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		began := time.Now()
		if _, err := e.Get(ctx, "a"); err == nil || time.Since(began) < timeout*98/100 {
			t.Errorf("the call ended after %v: %v", time.Since(began), err)
		}
		attempts := 0
		for _, n := range c.ports[0].retries.attempts {
			attempts += n
		}
		if attempts < holdAfter+holdShare {
			t.Errorf("the client had only %d chances to try another server", attempts)
		}
	})
}

func TestRevocationOutlastsPartition(t *testing.T) {
	for _, servers := range [][]int{{0}, {0, 1, 2}} {
		t.Run(fmt.Sprint(servers), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := start(t, 3)
				e := c.etcd(servers...)
				lease := must(e.Grant(c.ctx, 600)).ID
				c.outage(100 * time.Second)
				time.Sleep(35 * time.Second) // virtual
				must(e.Revoke(t.Context(), lease))
			})
		})
	}
}

// Repeating one read must not be mistaken for retrying it.
func TestPollerKeepsLeavingCutOffServer(t *testing.T) {
	const ms = time.Millisecond
	for _, pause := range []time.Duration{5 * ms, 12 * ms, 25 * ms, 150 * ms} {
		t.Run(pause.String(), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := start(t, 3)
				e := c.etcd(0, 1, 2)
				must(e.Get(t.Context(), "a")) // a client that is still connecting may try one server twice
				c.Partition([]int{0}, []int{1, 2})
				time.Sleep(10 * time.Second) // virtual
				for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(pause) {
					began := time.Now()
					must(e.Get(t.Context(), "a"))
					if took := time.Since(began); took > 2*failoverWait {
						t.Fatalf("a read took %v", took)
					}
				}
			})
		})
	}
}

func TestRevocationsKeepLeavingCutOffServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3)
		e := c.etcd(0, 1, 2)
		c.Partition([]int{0}, []int{1, 2})
		time.Sleep(35 * time.Second) // virtual
		began := time.Now()
		for range 100 {
			must(e.Revoke(t.Context(), must(e.Grant(t.Context(), 60)).ID))
		}
		if took := time.Since(began); took >= backend.RequestTimeout {
			t.Errorf("the calls took %v", took)
		}
	})
}

func TestIndependentReadsKeepLeavingCutOffServer(t *testing.T) {
	for _, perSecond := range []float64{30, 100, 300} {
		t.Run(fmt.Sprint(perSecond), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c, rng := start(t, 3), rand.New(rand.NewPCG(1, 2))
				e := c.etcd(0, 1, 2)
				c.Partition([]int{0}, []int{1, 2})
				time.Sleep(35 * time.Second) // virtual
				var reads sync.WaitGroup
				for end := time.Now().Add(10 * time.Second); time.Now().Before(end); {
					reads.Go(func() {
						began := time.Now()
						_, err := e.Get(t.Context(), "a")
						if took := time.Since(began); err != nil || took > time.Second && began.Before(end.Add(-2*time.Second)) {
							t.Errorf("a read took %v: %v", took, err)
						}
					})
					time.Sleep(time.Duration(rng.ExpFloat64() / perSecond * float64(time.Second))) // virtual
				}
				reads.Wait()
			})
		})
	}
}
