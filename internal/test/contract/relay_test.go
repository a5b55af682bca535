package contract

import (
	"io"
	"net"
)

// relay returns an endpoint that forwards to target. Before forwarding a chunk in either direction
// it calls pass, which may block, or return false to break the connection.
func (s *scenario) relay(target Endpoint, pass func() bool) []Endpoint {
	listen := func(addr string) string {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		s.ok("listen", err)
		s.Cleanup(func() { listener.Close() })
		go func() {
			for {
				front, err := listener.Accept()
				if err != nil {
					return
				}
				back, err := net.Dial("tcp", addr)
				if err != nil {
					front.Close()
					continue
				}
				go forward(front, back, pass)
				go forward(back, front, pass)
			}
		}()
		return listener.Addr().String()
	}
	return []Endpoint{{listen(target.Native), listen(target.ZooKeeper), listen(target.HTTP), listen(target.Etcd)}}
}

func forward(to io.WriteCloser, from io.Reader, pass func() bool) {
	defer to.Close()
	buffer := make([]byte, 16<<10)
	for {
		n, err := from.Read(buffer)
		if !pass() || err != nil {
			return
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
	}
}
