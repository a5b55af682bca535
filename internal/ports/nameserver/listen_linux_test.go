package nameserver

import (
	"net"
	"testing"
)

func TestListenerBoundsKernelQueue(t *testing.T) {
	t.Parallel() // the write waits for writeTimeout
	udp, tcp, err := listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	defer tcp.Close()
	client, err := net.Dial("tcp", tcp.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := tcp.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	if n, _ := server.Write(make([]byte, 8<<20)); n > 512<<10 {
		t.Errorf("the kernel accepted %d KiB for a client that does not read", n>>10)
	}
}
