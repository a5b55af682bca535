package budget

import (
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestLimitSocketsBoundsKernelQueue(t *testing.T) {
	for name, multipath := range map[string]struct{ listener, client bool }{
		"TCP": {}, "Multipath listener": {listener: true}, "Multipath client": {true, true},
	} {
		t.Run(name, func(t *testing.T) {
			var config net.ListenConfig
			config.SetMultipathTCP(multipath.listener)
			l, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			var dialer net.Dialer
			dialer.SetMultipathTCP(multipath.client)
			client, err := dialer.Dial("tcp", l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			if err := client.(*net.TCPConn).SetReadBuffer(64 << 10); err != nil {
				t.Fatal(err)
			}
			server, err := LimitSockets(l).Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer server.Close()

			accepted, bound := writeUntilBlocked(t, server.(*net.TCPConn)), 512<<10 // with the client's buffer
			if multipath.client && limitUnsent(server.(*net.TCPConn), unsentBytes) != nil {
				bound += 2 * fixedBufferBytes // Linux doubles it
			}
			if accepted > bound {
				t.Errorf("the kernel accepted %d KiB for a client that does not read", accepted>>10)
			}
		})
	}
}

func TestShutdownLeavesResponseToTheKernel(t *testing.T) {
	const size = 500 << 10
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, size)) })}
	LiftOnShutdown(s)
	go s.Serve(LimitSockets(l))
	r, err := http.Get("http://" + l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := s.Shutdown(ctx); err != nil {
		t.Error(err)
	}
	if n, err := io.Copy(io.Discard, r.Body); n != size {
		t.Errorf("got %d of %d bytes and %v", n, size, err)
	}
}

// writeUntilBlocked returns how many bytes socket accepts without blocking.
func writeUntilBlocked(t *testing.T, socket *net.TCPConn) (accepted int) {
	raw, err := socket.SyscallConn()
	if err == nil {
		err = raw.Write(func(fd uintptr) bool {
			for data := make([]byte, 16<<10); ; {
				n, err := unix.Write(int(fd), data)
				if err != nil {
					return true
				}
				accepted += n
			}
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return accepted
}
