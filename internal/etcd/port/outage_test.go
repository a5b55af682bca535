package port

import (
	"bufio"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/coxswain-io/coxswain/internal/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/test/bubble"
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
