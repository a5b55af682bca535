package port

import (
	"bufio"
	"strings"
	"sync"
	"testing"
	"time"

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
