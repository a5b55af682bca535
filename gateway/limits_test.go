package gateway_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/gateway"
	"github.com/coxswain-io/coxswain/internal/test/bubble"
)

// dialRaw opens a connection and sends the start of a request.
func (s *site) dialRaw(t *testing.T, request string) net.Conn {
	t.Helper()
	conn, err := s.transport.DialContext(t.Context(), "tcp", s.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if _, err := io.WriteString(conn, request); err != nil {
		t.Fatal(err)
	}
	return conn
}

func TestFullPortRejectsAndReports(t *testing.T) {
	t.Parallel()
	cluster, sites := upToDate(t, 1)
	l, err := gateway.Listen("127.0.0.1:0", 8, nil)
	if err != nil {
		t.Fatal(err)
	}
	s, session := serveOn(t, l, new(net.Dialer).DialContext, cluster.Server(0), nil), sites[0].open(t, "?ttl=10m")
	for range 7 {
		s.follow(t, "/v1/watch/a")
	}
	s.run(t, []step{{"PUT /v1/session", "", session, 200, ""}, {"GET /v1/watch/a", "", "", 429, "wait limit (7)"}})
	// The rejected stream's connection may take a moment to free its slot.
	for status := 0; status != http.StatusContinue; {
		conn := s.dialRaw(t, "PUT /v1/nodes/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n")
		if _, err := fmt.Fscanf(conn, "HTTP/1.1 %d", &status); err != nil {
			t.Fatal(err)
		}
	}
	s.run(t, []step{{"GET /", "", "", 429, "connection limit (8)"}})
	sites[0].awaitBody(t, "/v1/cluster", "http-full")
	var metrics strings.Builder
	if l.WriteMetrics(&metrics); !strings.Contains(metrics.String(), `coxswain_http_rejected_total{limit="streams"} 1`) {
		t.Error(&metrics)
	}
}

func TestUploadsShareABudget(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s, large := sites[0], strings.Repeat("x", 8<<10)
		var uploads []net.Conn
		for range 4 {
			uploads = append(uploads, s.dialRaw(t, "POST /v1/transactions HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4194304\r\n\r\n"+large))
		}
		for deadline := time.Now().Add(patience); s.ask(t, "PUT /v1/nodes/a", large).status != 429; {
			if time.Now().After(deadline) {
				t.Fatal("large bodies are still accepted")
			}
		}
		s.expect(t, 201, "PUT /v1/nodes/small", "x")
		uploads[0].Close()
		s.expect(t, 201, "PUT /v1/nodes/large", large)
	})
}
