//go:build interop && unix

package clients_test

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A relay forwards TCP connections, and can lose the server's responses.
type relay struct {
	net.Listener

	mu    sync.Mutex
	conns []net.Conn
	drops func() bool // reports whether a response is lost; nil if none is
}

func startRelay(t *testing.T, server string) *relay {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	r := &relay{Listener: listener}
	var running sync.WaitGroup
	running.Go(func() {
		defer r.cut()
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			upstream, err := net.Dial("tcp", server)
			if err != nil {
				client.Close()
				continue
			}
			r.mu.Lock()
			r.conns = append(r.conns, client, upstream)
			r.mu.Unlock()
			running.Go(func() { io.Copy(upstream, client); upstream.Close() })
			running.Go(func() { io.Copy(responses{r, client}, upstream); client.Close() })
		}
	})
	t.Cleanup(func() { listener.Close(); running.Wait() })
	return r
}

// dropResponses loses the responses for d from when begins returns true, and then cuts the connections.
func (r *relay) dropResponses(d time.Duration, begins func() bool) {
	var begun atomic.Bool
	r.mu.Lock()
	defer r.mu.Unlock()
	r.drops = func() bool {
		if !begun.Load() && begins() && !begun.Swap(true) {
			time.AfterFunc(d, r.cut)
		}
		return begun.Load()
	}
}

func (r *relay) cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, conn := range r.conns {
		conn.Close()
	}
	r.conns, r.drops = nil, nil
}

type responses struct {
	relay  *relay
	client net.Conn
}

func (w responses) Write(p []byte) (int, error) {
	w.relay.mu.Lock()
	drops := w.relay.drops
	w.relay.mu.Unlock()
	if drops != nil && drops() {
		return len(p), nil
	}
	return w.client.Write(p)
}
