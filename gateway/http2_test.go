package gateway_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coxswain-io/coxswain/gateway"
)

func TestHTTP2StreamsShareOneConnection(t *testing.T) {
	t.Parallel()
	cluster, _ := upToDate(t, 1)
	l, err := gateway.Listen("127.0.0.1:0", 8, nil)
	if err != nil {
		t.Fatal(err)
	}
	var dials atomic.Int32
	s := serveOn(t, l, func(ctx context.Context, network, addr string) (net.Conn, error) {
		dials.Add(1)
		return new(net.Dialer).DialContext(ctx, network, addr)
	}, cluster.Server(0), nil)
	s.transport.Protocols = new(http.Protocols)
	s.transport.Protocols.SetUnencryptedHTTP2(true)

	var last *events
	for i := range 20 { // more than the connection limit
		last = s.follow(t, fmt.Sprint("/v1/watch/", i))
	}
	s.run(t, []step{{"PUT /v1/nodes/19", strings.Repeat("x", 1<<20), "", 201, ""}})
	for line := ""; !strings.Contains(line, "Created"); {
		if line, err = last.lines.ReadString('\n'); err != nil {
			t.Fatal(err)
		}
	}
	if n := dials.Load(); n != 1 {
		t.Errorf("got %d connections, want 1", n)
	}
}

func TestTLSSelectsHTTP2OnlyWithoutAnAlternative(t *testing.T) {
	t.Parallel()
	certified := httptest.NewTLSServer(nil)
	defer certified.Close()
	l, err := gateway.Listen("127.0.0.1:0", 8, &tls.Config{Certificates: certified.TLS.Certificates})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close(t.Context())
	for offer, want := range map[string]string{"h2": "h2", "h2 http/1.1": "", "": ""} {
		config := certified.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
		config.NextProtos = strings.Fields(offer)
		conn, err := tls.Dial("tcp", l.Addr(), config)
		if err != nil {
			t.Fatal(err)
		}
		if got := conn.ConnectionState().NegotiatedProtocol; got != want {
			t.Errorf("offering %q selected %q, want %q", offer, got, want)
		}
		conn.Close()
	}
}
