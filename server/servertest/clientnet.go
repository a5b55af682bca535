package servertest

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// clientNet simulates the network between clients and servers, with one proxy (a front) per server.
type clientNet struct {
	host host

	mu      sync.Mutex
	changed chan struct{} // closed at the next change of the fields below
	fronts  []*front
	held    map[client.SessionID]bool // sessions whose frames are held back
	drops   []*drop
	running sync.WaitGroup // the goroutines of the proxies and their connections
}

// A front is the client proxy for one server. It forwards frames, subject to injected faults.
type front struct {
	net  *clientNet
	addr string // where clients connect

	// guarded by net.mu
	listener net.Listener // nil while the server is stopped
	backend  string       // the server's own address
	passages map[*passage]struct{}
	paused   bool          // frames are held back
	refusing bool          // new connections are closed at once
	delay    time.Duration // added to each frame, in each direction
}

// A drop is a pending request to drop a reply.
type drop struct {
	session client.SessionID // 0 matches any session
	front   *front           // nil matches any server
	done    chan struct{}    // closed when the reply was dropped
}

func newClientNet(h host) *clientNet {
	return &clientNet{host: h, changed: make(chan struct{}), held: map[client.SessionID]bool{}}
}

func (n *clientNet) addFront(addr string) {
	n.fronts = append(n.fronts, &front{net: n, addr: addr, passages: map[*passage]struct{}{}})
}

// change runs f with mu held and wakes all goroutines waiting on changed.
func (n *clientNet) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	close(n.changed)
	n.changed = make(chan struct{})
}

// open accepts connections for the server at backend.
func (f *front) open(backend string) error {
	listener, err := f.net.host.Listen("tcp", f.addr)
	if err != nil {
		return err
	}
	f.net.change(func() { f.listener, f.backend, f.paused = listener, backend, false })
	f.net.running.Go(func() { f.accept(listener) })
	return nil
}

// shut stops accepting connections. Existing ones stay open.
func (f *front) shut() {
	f.net.change(func() {
		if f.listener != nil {
			f.listener.Close()
			f.listener = nil
		}
	})
}

// cut closes all connections abruptly, so that clients get no goodbye frame.
func (f *front) cut() {
	f.net.mu.Lock()
	all := make([]*passage, 0, len(f.passages))
	for p := range f.passages {
		all = append(all, p)
	}
	f.net.mu.Unlock()
	for _, p := range all {
		p.close()
	}
}

// accept accepts connections until the listener is closed. While the server is paused, new
// connections wait as they would in the listen backlog.
func (f *front) accept(listener net.Listener) {
	for {
		socket, err := listener.Accept()
		if err != nil {
			return
		}
		for {
			f.net.mu.Lock()
			ours, paused, changed := f.listener == listener, f.paused, f.net.changed
			refused := !ours || f.refusing
			f.net.mu.Unlock()
			if paused && ours {
				<-changed
				continue
			}
			if refused {
				socket.Close()
			} else {
				f.admit(socket)
			}
			break
		}
	}
}

// admit connects a client to the server.
func (f *front) admit(socket net.Conn) {
	f.net.mu.Lock()
	backend := f.backend
	f.net.mu.Unlock()
	upstream, err := f.net.host.Dial(context.Background(), "tcp", backend)
	if err != nil {
		socket.Close()
		return
	}
	p := newPassage(f, socket, upstream)
	f.net.mu.Lock()
	f.passages[p] = struct{}{}
	late := f.listener == nil || f.refusing
	f.net.mu.Unlock()
	p.start()
	// The proxy was shut or began refusing clients during the dial, and may have closed its
	// connections before p was registered.
	if late {
		p.close()
	}
}

// swallow removes and returns the first drop that matches p, or nil. The caller must hold mu.
func (n *clientNet) swallow(p *passage) *drop {
	i := slices.IndexFunc(n.drops, func(d *drop) bool {
		return (d.session == 0 || d.session == p.session) && (d.front == nil || d.front == p.front)
	})
	if i < 0 {
		return nil
	}
	d := n.drops[i]
	n.drops = slices.Delete(n.drops, i, i+1)
	return d
}

// pingAll sends a heartbeat on behalf of every connected session that no fault has stalled, and
// waits for the replies.
func (n *clientNet) pingAll() {
	n.mu.Lock()
	var all []*passage
	for _, f := range n.fronts {
		for p := range f.passages {
			if p.session != 0 && !p.stalled() {
				all = append(all, p)
			}
		}
	}
	n.mu.Unlock()
	var heard sync.WaitGroup
	for _, p := range all {
		heard.Go(p.ping)
	}
	heard.Wait()
}
