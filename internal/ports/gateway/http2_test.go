package gateway_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/coxswain-io/coxswain/internal/ports/gateway"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
	"github.com/coxswain-io/coxswain/internal/service/overload"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/h2window"
	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server/servertest"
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

// serveFrames starts a port, and returns a function that connects to it from an address.
func serveFrames(t *testing.T, options ...servertest.Option) (*site, func(from string) *stalledClient) {
	network := memnet.New(memnet.Config{})
	host := network.Host("127.0.0.1")
	socket, err := host.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cluster := servertest.StartVirtual(t, 1, options...)
	s := serveOn(t, gateway.Serve(socket, 8, nil), host.Dial, cluster.Server(0), nil)
	return s, func(from string) *stalledClient {
		conn, err := network.Host(from).Dial(t.Context(), "tcp", s.Addr())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		conn.SetDeadline(time.Now().Add(patience))
		fmt.Fprint(conn, http2.ClientPreface)
		c := &stalledClient{t: t, framer: http2.NewFramer(conn, conn), id: 1}
		c.framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
		c.framer.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 0})
		c.framer.WriteSettingsAck()
		return c
	}
}

// stalledClient is an HTTP/2 client that accepts the headers of a response, but not its body.
type stalledClient struct {
	t      *testing.T
	framer *http2.Framer
	id     uint32 // of the next stream
}

// status sends a request with length 0, and returns the status of the response or "reset".
func (c *stalledClient) status(method, path string, endStream bool) string {
	c.t.Helper()
	return c.statusWithLength(method, path, 0, endStream)
}

func (c *stalledClient) statusWithLength(method, path string, length int, endStream bool) string {
	c.t.Helper()
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for _, field := range [][2]string{{":method", method}, {":path", path}, {":scheme", "http"}, {":authority", "localhost"}, {"content-length", fmt.Sprint(length)}} {
		encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1], Sensitive: true})
	}
	c.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: c.id, BlockFragment: block.Bytes(), EndHeaders: true, EndStream: endStream})
	c.id += 2
	for {
		frame, err := c.framer.ReadFrame()
		if err != nil {
			c.t.Fatal(err)
		}
		switch frame := frame.(type) {
		case *http2.MetaHeadersFrame:
			return frame.PseudoValue("status")
		case *http2.RSTStreamFrame:
			return "reset"
		}
	}
}

func TestHTTP2UnreadResponsesCountAgainstTheirAddress(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		s, connect := serveFrames(t)
		s.LimitMultiplexed(16)
		got := map[string]int{}
		for range 2 {
			greedy := connect("127.0.0.2")
			for range 300 {
				got[greedy.status("GET", "/unknown", true)]++
			}
		}
		if want := "map[404:14 429:500 reset:86]"; fmt.Sprint(got) != want {
			t.Errorf("got responses %v, want %s", got, want)
		}
		if status := connect("127.0.0.3").status("GET", "/", true); status != "200" {
			t.Errorf("another address got %s, want 200", status)
		}
		time.Sleep(budget.PauseMax + time.Second) // virtual
		if status := connect("127.0.0.2").status("GET", "/", true); status != "200" {
			t.Errorf("after the write timeout: got %s, want 200", status)
		}
	})
}

func TestHTTP2OpenBodyOfLengthZeroTimesOut(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, connect := serveFrames(t)
		if status := connect("127.0.0.2").status("PUT", "/v1/nodes/a", false); status != "400" {
			t.Errorf("got %s, want 400", status)
		}
	})
}

func TestHTTP2ConnectionWindowFitsAllStreams(t *testing.T) {
	t.Parallel()
	l, err := gateway.Listen("127.0.0.1:0", 8, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close(t.Context())
	socket, err := net.Dial("tcp", l.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	if connection, stream, err := h2window.Read(socket); err != nil || stream != 64<<10 || connection < 500*stream {
		t.Errorf("the windows are %d bytes for the connection and %d for a stream: %v", connection, stream, err)
	}
}

func TestHTTP2WaitingUploadsBlockNoOtherBody(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serve(t, servertest.StartVirtual(t, 1, withSmallMemory), 0)
		s.useHTTP2()
		s.LimitUnread(8 * 64 << 10) // one address gets seven uploads
		s.run(t, []step{{"PUT /v1/nodes/small", "1", "", 201, ""}})
		conn, err := s.server.ConnectAdministrator()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		input := conn.(inprocess.Peer).NewHolder(nil)
		s.fillMemory(t, budget.Burst)
		input.Set(budget.Input, overload.MemoryLimitMin)

		large := strings.Repeat("x", 200<<10)
		var uploads sync.WaitGroup
		for i := range 7 {
			uploads.Go(func() { s.run(t, []step{{fmt.Sprint("PUT /v1/nodes/", i), large, "", 201, ""}}) })
		}
		time.Sleep(time.Second) // virtual; they wait for memory
		began := time.Now()
		s.run(t, []step{{"PUT /v1/nodes/small", "2", "", 200, ""}})
		if took := time.Since(began); took > time.Second {
			t.Errorf("a small write took %v", took)
		}
		s.run(t, []step{{"PUT /v1/nodes/more", large, "", 429, "--memory-limit"}})
		input.Close()
		uploads.Wait()
		s.run(t, []step{{"PUT /v1/nodes/more", large, "", 201, ""}})
	})
}

// net/http returns the connection's window for the data that it has discarded.
func TestHTTP2RejectedUploadIsNotBuffered(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const bodyBytes = 16 << 10
		s, connect := serveFrames(t, withSmallMemory)
		s.fillMemory(t, budget.Burst)
		s.LimitUnread(0)
		c := connect("127.0.0.2")
		if status := c.statusWithLength("PUT", "/v1/nodes/a", 2*bodyBytes, false); status != "429" {
			t.Fatalf("got %s, want 429", status)
		}
		began := time.Now()
		c.framer.WriteData(1, false, make([]byte, bodyBytes))
		frame, err := c.framer.ReadFrame()
		if update, ok := frame.(*http2.WindowUpdateFrame); !ok || update.Increment != bodyBytes || time.Since(began) > time.Second {
			t.Errorf("got %v and %v after %v", frame, err, time.Since(began))
		}
	})
}

func TestHTTP2UploadIsRejectedOnlyWithoutMemory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serve(t, servertest.StartVirtual(t, 1, withSmallMemory), 0)
		s.useHTTP2()
		s.LimitUnread(0)
		upload := func(bytes, want int) {
			t.Helper()
			unknownLength := io.MultiReader(strings.NewReader(strings.Repeat("x", bytes)))
			r, _ := http.NewRequest(http.MethodPut, s.url+"/v1/nodes/a", unknownLength)
			response, err := s.transport.RoundTrip(r)
			if err != nil {
				t.Fatal(err)
			}
			response.Body.Close()
			if response.StatusCode != want {
				t.Errorf("%d bytes: got status %d, want %d", bytes, response.StatusCode, want)
			}
		}
		upload(70_000, 201)
		if value := s.ask(t, "GET /v1/nodes/a", "").body; len(value) != 70_000 {
			t.Errorf("the value has %d bytes", len(value))
		}
		s.fillMemory(t, budget.Burst)
		upload(20, 200)
		upload(70_000, 429)
	})
}

func (s *site) useHTTP2() {
	s.transport.Protocols = new(http.Protocols)
	s.transport.Protocols.SetUnencryptedHTTP2(true)
}
