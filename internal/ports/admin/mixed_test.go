package admin

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
)

func TestIdleConnectionsDoNotDelayProbesOfMixedPort(t *testing.T) {
	l, err := ListenMixed("127.0.0.1:0", new(tls.Config))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close(t.Context())
	conns := make([]net.Conn, 100)
	for i := range conns {
		conns[i], err = net.Dial("tcp", l.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer conns[i].Close()
	}
	// If the last connection had to wait for a timeout, the first would be closed by then.
	for _, i := range []int{len(conns) - 1, 0} {
		if _, err := io.WriteString(conns[i], "GET /livez HTTP/1.0\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		if response, err := io.ReadAll(conns[i]); len(response) == 0 {
			t.Errorf("connection %d got no response: %v", i, err)
		}
	}
}
