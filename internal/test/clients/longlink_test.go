//go:build interop && linux

package clients_test

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

const oneWayDelay = 40 * time.Millisecond

// A longLink relays TCP connections with oneWayDelay in each direction.
type longLink struct {
	mu    sync.Mutex
	flows map[*flow]bool
}

// A flow is one relayed connection.
type flow struct {
	near, far      net.Conn
	http2, dropped atomic.Bool
}

// serve relays the connections of listener to target until the test ends.
func (l *longLink) serve(t *testing.T, listener net.Listener, target string) {
	t.Cleanup(func() {
		listener.Close()
		l.reset()
	})
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			go l.relay(near, target)
		}
	}()
}

func (l *longLink) relay(near net.Conn, target string) {
	defer near.Close()
	time.Sleep(2 * oneWayDelay) // the round trip that the TCP handshake would take
	far, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	f := &flow{near: near, far: far}
	l.mu.Lock()
	l.flows[f] = true
	l.mu.Unlock()
	var copying sync.WaitGroup
	copying.Go(func() { f.copy(far, near) })
	f.copy(near, far)
	copying.Wait()
	l.mu.Lock()
	delete(l.flows, f)
	l.mu.Unlock()
}

func (f *flow) copy(to, from net.Conn) {
	type segment struct {
		data []byte
		due  time.Time
	}
	segments := make(chan segment, 1024)
	go func() {
		defer close(segments)
		buffer := make([]byte, 32<<10)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			if bytes.HasPrefix(buffer[:n], []byte("PRI * HTTP/2.0")) {
				f.http2.Store(true)
			}
			segments <- segment{bytes.Clone(buffer[:n]), time.Now().Add(oneWayDelay)}
		}
	}()
	for s := range segments {
		time.Sleep(time.Until(s.due))
		if !f.dropped.Load() {
			_, _ = to.Write(s.data) // the other direction notices a failure
		}
	}
	if to == f.far || !f.dropped.Load() {
		to.Close()
	}
}

func (l *longLink) each(do func(*flow)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for f := range l.flows {
		do(f)
	}
}

// reset closes every connection.
func (l *longLink) reset() {
	l.each(func(f *flow) {
		f.near.Close()
		f.far.Close()
	})
}

// dropHTTP2 silently discards all further data of the current HTTP/2 connections.
func (l *longLink) dropHTTP2() {
	l.each(func(f *flow) { f.dropped.Store(f.http2.Load()) })
}

// silence makes listener ignore new connections, as a filter does, by filling its accept queue.
func silence(t *testing.T, listener net.Listener) {
	raw, err := listener.(*net.TCPListener).SyscallConn()
	check(t, err)
	check(t, raw.Control(func(fd uintptr) { check(t, syscall.Listen(int(fd), 0)) }))
	filler, err := net.Dial("tcp", listener.Addr().String())
	check(t, err)
	t.Cleanup(func() {
		filler.Close()
		listener.Close()
	})
}
