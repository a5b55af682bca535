package tlsfiles

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"
)

// firstByteTimeout is how long a client of a mixed listener may stay silent.
const firstByteTimeout = 5 * time.Second

// NewMixedListener is like [tls.NewListener], but also accepts plaintext. net/http recognizes TLS
// by a connection's type, so Accept returns a connection only after its first byte has arrived.
// While silentMax connections have sent nothing, further ones wait in the kernel's backlog.
func NewMixedListener(inner net.Listener, config *tls.Config, silentMax int) net.Listener {
	l := &mixedListener{Listener: inner, config: config, conns: make(chan net.Conn), errs: make(chan error)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.running.Go(func() { l.run(make(chan struct{}, max(1, silentMax))) })
	return l
}

type mixedListener struct {
	net.Listener
	config *tls.Config
	conns  chan net.Conn
	errs   chan error

	ctx     context.Context // canceled by Close
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func (l *mixedListener) run(silent chan struct{}) {
	for {
		socket, err := l.Listener.Accept()
		if err != nil {
			select {
			case l.errs <- err: // Accept returns err, and its caller decides when to retry
				continue
			case <-l.ctx.Done():
				return
			}
		}
		silent <- struct{}{}
		l.running.Go(func() {
			if !l.deliver(socket) {
				socket.Close()
			}
			<-silent
		})
	}
}

// deliver waits for the first byte, and reports whether Accept has taken the connection.
func (l *mixedListener) deliver(socket net.Conn) bool {
	ctx, cancel := context.WithTimeout(l.ctx, firstByteTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { socket.Close() })
	conn, secure, err := Begun(socket)
	if !stop() || err != nil {
		return false
	}
	if secure {
		conn = tls.Server(conn, l.config)
	}
	select {
	case l.conns <- conn:
		return true
	case <-l.ctx.Done():
		return false
	}
}

func (l *mixedListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case err := <-l.errs:
		return nil, err
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (l *mixedListener) Close() error {
	l.cancel()
	defer l.running.Wait()
	return l.Listener.Close()
}
