package takeover

import (
	"errors"
	"net"
	"sync"
)

// A port is a listener that can release its address to ZooKeeper and bind it again.
type port struct {
	addr *net.TCPAddr

	mu      sync.Mutex
	changed sync.Cond
	bound   net.Listener // nil while released
	closed  bool
}

func newPort(addr string) (*port, error) {
	resolved, err := net.ResolveTCPAddr("tcp", addr)
	p := &port{addr: resolved}
	p.changed.L = &p.mu
	return p, err
}

// bind takes the address, unless p already holds it.
func (p *port) bind() (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return net.ErrClosed
	}
	if p.bound == nil {
		p.bound, err = net.Listen("tcp", p.addr.String())
		p.changed.Broadcast()
	}
	return err
}

func (p *port) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bound != nil {
		p.bound.Close()
		p.bound = nil
	}
	p.changed.Broadcast()
}

// Accept blocks while the address is released.
func (p *port) Accept() (net.Conn, error) {
	for {
		p.mu.Lock()
		for p.bound == nil && !p.closed {
			p.changed.Wait()
		}
		bound := p.bound
		p.mu.Unlock()
		if bound == nil {
			return nil, net.ErrClosed
		}
		if socket, err := bound.Accept(); !errors.Is(err, net.ErrClosed) {
			return socket, err
		}
	}
}

func (p *port) Close() error {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.release()
	return nil
}

func (p *port) Addr() net.Addr { return p.addr }
