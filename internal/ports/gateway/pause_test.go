package gateway_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/gateway"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
	"github.com/coxswain-io/coxswain/server/servertest"
)

var megabyte = strings.Repeat("x", 1_000_000)

// pausingConn stops reading after the given number of bytes, until resume is closed.
type pausingConn struct {
	net.Conn
	left   atomic.Int64
	resume <-chan struct{}
}

func (c *pausingConn) Read(p []byte) (int, error) {
	if c.left.Load() <= 0 {
		<-c.resume
	}
	n, err := c.Conn.Read(p)
	c.left.Add(-int64(n))
	return n, err
}

// getAndPause reads the start of a response, and then stops reading its connection until resume is called.
func (s *site) getAndPause(t *testing.T, path string, multiplexed bool) (body io.Reader, resume func()) {
	t.Helper()
	paused, resume := context.WithCancel(t.Context())
	transport := &http.Transport{Protocols: new(http.Protocols), DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		socket, err := s.transport.DialContext(ctx, network, addr)
		c := &pausingConn{Conn: socket, resume: paused.Done()}
		c.left.Store(8 << 10)
		return c, err
	}}
	transport.Protocols.SetHTTP1(!multiplexed)
	transport.Protocols.SetUnencryptedHTTP2(multiplexed)
	r, err := (&http.Client{Transport: transport}).Get(s.url + path)
	if err != nil || r.StatusCode != http.StatusOK {
		t.Fatal(r, err)
	}
	t.Cleanup(func() {
		r.Body.Close()
		transport.CloseIdleConnections()
	})
	return r.Body, resume
}

// serveNarrow starts a port with small socket buffers and a large node.
func serveNarrow(t *testing.T, connections int) *site {
	host := memnet.New(memnet.Config{Window: 64 << 10}).Host("127.0.0.1")
	socket, err := host.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cluster := servertest.StartVirtual(t, 1)
	s := serveOn(t, gateway.Serve(socket, connections, nil), host.Dial, cluster.Server(0), nil)
	s.expect(t, 201, "PUT /v1/nodes/large", megabyte)
	synctest.Wait() // until that connection is idle, so that another can replace it
	return s
}

func TestClientMayPause(t *testing.T) {
	for _, multiplexed := range []bool{false, true} {
		bubble.Run(t, fmt.Sprint("multiplexed=", multiplexed), func(t *testing.T) {
			s := serveNarrow(t, 8)
			value, resumeValue := s.getAndPause(t, "/v1/nodes/large", multiplexed)
			stream, resumeStream := s.getAndPause(t, "/v1/watch/large?data=true", multiplexed)
			s.expect(t, 200, "PUT /v1/nodes/large", megabyte)
			time.Sleep(3 * time.Minute) // virtual
			resumeValue()
			resumeStream()
			if got, err := io.ReadAll(value); string(got) != megabyte {
				t.Errorf("got %d bytes of the value: %v", len(got), err)
			}
			if e := (&events{lines: bufio.NewReader(stream), check: func(string) {}}).next(); !strings.Contains(e.data, megabyte) {
				t.Errorf("got %d bytes of the event", len(e.data))
			}
		})
	}
}

func TestPausedClientYieldsItsConnection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serveNarrow(t, 1)
		s.getAndPause(t, "/v1/nodes/large", false)
		s.expect(t, 429, "GET /", "")
		time.Sleep(time.Minute) // virtual
		s.expect(t, 200, "GET /", "")
	})
}

func TestPausedStreamsYieldScarceSlots(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const connections, streams = 8, 7
		s := serveNarrow(t, connections)
		for range streams {
			s.getAndPause(t, "/v1/watch/large?data=true", false)
		}
		s.expect(t, 200, "PUT /v1/nodes/large", megabyte)
		s.expect(t, 429, "GET /v1/watch/large", "")
		time.Sleep(time.Minute) // virtual
		s.getAndPause(t, "/v1/watch/large", false)
	})
}

func TestPausedClientsShareAValue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serveNarrow(t, 8)
		for range 4 {
			s.getAndPause(t, "/v1/nodes/large", false)
		}
		pool := s.server.MemoryBudget()
		before := pool.Held(budget.Output)
		s.expect(t, 200, "DELETE /v1/nodes/large", "")
		if after := pool.Held(budget.Output); before >= 1_000_000 || after < 1_000_000 || after >= 2_000_000 {
			t.Errorf("they held %d bytes before the deletion, and %d after it", before, after)
		}
	})
}

func TestEvictionEndsBlockedHTTP2Response(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serveNarrow(t, 8)
		s.getAndPause(t, "/v1/nodes/large?as=base64", true)
		s.getAndPause(t, "/v1/nodes/large", true) // the last holder is spared
		s.transport.CloseIdleConnections()
		s.server.MemoryBudget().NewHolder("", nil).Set(budget.Output, 1<<30)
		time.Sleep(2 * budget.StallMax) // virtual
		var metrics strings.Builder
		s.WriteMetrics(&metrics)
		s.server.WriteMetrics(&metrics)
		for _, want := range []string{"coxswain_http_connections 1\n", "coxswain_slow_clients_evicted_total 1\n"} {
			if !strings.Contains(metrics.String(), want) {
				t.Errorf("the metrics lack %q", want)
			}
		}
		s.server.MemoryBudget().Configure(1<<40, 1<<40, false) // ends the reviews
	})
}
