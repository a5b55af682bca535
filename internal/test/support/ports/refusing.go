package ports

import (
	"errors"
	"net"
	"syscall"
)

// refusing are connections from the ports that Refusing has returned, never closed. Guarded by own's lock.
var refusing []net.Conn

// Refusing returns n different addresses 127.0.0.1:port that refuse connections: this process holds the ports and does not listen on them,
// and until it ends nobody else can. Later calls return the same ones. They are for tests of what happens when no server is there, and of
// requests that are refused before anything is dialled. t is a [testing.TB], and the test ends if the ports cannot be had.
func Refusing(t interface{ Fatal(...any) }, n int) []string {
	for {
		own.Lock()
		held := refusing
		own.Unlock()
		if len(held) >= n {
			addrs := make([]string, n)
			for i, c := range held[:n] {
				addrs[i] = c.LocalAddr().String()
			}
			return addrs
		}
		if err := holdAnother(); err != nil {
			t.Fatal(err)
		}
	}
}

// holdAnother connects from a free port to the one that claims the block. So the port is in use, and nobody listens there. It passes over
// ports on which one can only listen, because the kernel still remembers a connection to a server that was there.
func holdAnother() error {
	for tries := 1; ; tries++ {
		addrs, err := Free(1)
		if err != nil {
			return err
		}
		if err := hold(addrs[0]); !errors.Is(err, syscall.EADDRINUSE) || tries == blockPorts {
			return err
		}
	}
}

func hold(addr string) error {
	from, err := net.ResolveTCPAddr("tcp4", addr)
	if err != nil {
		return err
	}
	own.Lock()
	defer own.Unlock()
	c, err := (&net.Dialer{LocalAddr: from}).Dial("tcp4", own.claim.Addr().String())
	if err == nil {
		refusing = append(refusing, c)
	}
	return err
}
