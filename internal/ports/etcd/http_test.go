package etcd

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/encoding/gzip"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// startHTTP2 starts a cluster with TLS. Its JSON requests and the returned connection offer both HTTP
// versions, and present the certificate of the user "app".
func startHTTP2(t *testing.T, n int, options ...servertest.Option) (*cluster, *grpc.ClientConn) {
	authority := certificates.NewAuthority(t, "test")
	serverFiles, files := authority.Issue(t, t.TempDir(), "127.0.0.1"), authority.IssueClient(t, t.TempDir(), "app")
	c := start(t, n, append(options, func(c *server.Config) { c.ClientTLS, c.ClientPlaintext = serverFiles, true })...)
	config := &tls.Config{
		RootCAs: x509.NewCertPool(), NextProtos: []string{"http/1.1", "h2"},
		Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(files.Cert, files.Key))},
	}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(files.CA)))
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		socket, err := c.DialContext(ctx, network, addr)
		if err == nil {
			context.AfterFunc(c.ctx, func() { socket.Close() })
		}
		return socket, err
	}
	c.https = &http.Transport{
		DialContext: dial, TLSClientConfig: config, ForceAttemptHTTP2: true,
		HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10},
	}
	conn := must(grpc.NewClient("passthrough:"+c.Server(0).EtcdAddr(), grpc.WithTransportCredentials(credentials.NewTLS(config)),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) { return c.DialContext(ctx, "tcp", addr) })))
	t.Cleanup(func() { conn.Close() })
	c.wantJSON("/livez", "", "200 OK") // later requests share this connection
	return c, conn
}

func TestPortAcceptsTLS12(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, _ := startHTTP2(t, 1)
		config := c.https.TLSClientConfig.Clone()
		config.ServerName, config.MaxVersion = "127.0.0.1", tls.VersionTLS12
		socket := tls.Client(must(c.DialContext(t.Context(), "tcp", c.Server(0).EtcdAddr())), config)
		defer socket.Close()
		if err := socket.HandshakeContext(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestHTTP2ConnectionCarriesGRPCAndJSON(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, _ := startHTTP2(t, 1)
		first := c.accepted.Load()
		c.wantJSON("/v3/kv/put", `{"key":"YQ==","value":"dmFsdWU="}`, "200 OK")
		c.wantJSON("/v3/lease/keepalive", `{"ID":1}`, `"ID":"1"`)
		const path, request = "/etcdserverpb.KV/Range", "\x00\x00\x00\x00\x03\x0a\x01a"
		c.wantJSON(path, request, "value", "Content-Type", grpcContentType)
		c.wantJSON(path, request, "403 Forbidden", "Content-Type", grpcContentType, "Origin", "https://localhost")
		c.wantJSON("/readyz", "", "200 OK")
		if c.accepted.Load() != first {
			t.Error("the client had to reconnect")
		}
	})
}

func TestHTTP2ServesGRPCClient(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, conn := startHTTP2(t, 1)
		kv, key := pb.NewKVClient(conn), []byte("a")
		events := must(pb.NewWatchClient(conn).Watch(c.ctx))
		must(0, events.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: key}}}))
		must(events.Recv())
		must(kv.Put(c.ctx, &pb.PutRequest{Key: key, Value: make([]byte, 1<<20)}, grpc.UseCompressor(gzip.Name)))
		if got := len(must(events.Recv()).Events[0].Kv.Value); got != 1<<20 {
			t.Errorf("the event's value has %d bytes", got)
		}
		c.wantError(errorOf(kv.Put(c.ctx, &pb.PutRequest{})), rpctypes.ErrGRPCEmptyKey)
		c.wantError(errorOf(kv.Put(c.ctx, &pb.PutRequest{Key: make([]byte, receiveBytesMax)})), "larger than max")
		c.wantError(conn.Invoke(c.ctx, "/no/Such", new(pb.PutRequest), new(pb.PutResponse)), "unknown method")
		c.ports[0].Close(c.ctx)
		c.wantError(errorOf(events.Recv()), rpctypes.ErrGRPCStopped)
	})
}

func TestHTTP2LogsInWithCertificate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		super := filepath.Join(t.TempDir(), "super")
		must(0, os.WriteFile(super, []byte("root:the root password"), 0o600))
		c, conn := startHTTP2(t, 1, func(c *server.Config) { c.SuperUserFile = super })
		root := c.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("the root password") })
		must(0, admin.UsersOf(root).Put(c.ctx, "app", access.AdminRole))
		must(0, admin.Require(c.ctx, root, true))
		c.wantError(errorOf(c.etcd(0).Put(c.ctx, "a", "")), rpctypes.ErrUserEmpty)
		c.wantJSON("/v3/kv/put", `{"key":"YQ=="}`, "200 OK")
		must(pb.NewKVClient(conn).Put(c.ctx, &pb.PutRequest{Key: []byte("a")}))
	})
}

func TestHTTP2ChargesJSONStreams(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, _ := startHTTP2(t, 1, withMemory(64<<20))
		c.fillShare(backend.LongCall, 100)
		for range httpStreamsMax {
			r := must(c.post(c.ctx, "/v3/watch", `{"create_request":{"key":"YQ=="}}`))
			defer r.Body.Close()
			if r.StatusCode == http.StatusTooManyRequests {
				return
			}
		}
		t.Error("no stream was rejected")
	})
}

func TestHTTP2RequestsWaitForMemory(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		const requests, size = 40, 1 << 20
		c, conn := startHTTP2(t, 3, withMemory(64<<20))
		kv, key := pb.NewKVClient(conn), strings.Repeat("A", size)
		must(kv.Range(c.ctx, &pb.RangeRequest{Key: []byte("a")}))
		c.outage(2 * time.Second)
		time.Sleep(time.Second) // virtual; now reads wait for a quorum
		var running sync.WaitGroup
		for range requests / 2 {
			running.Go(func() { c.wantJSON("/v3/kv/range", `{"key":"`+key+`"}`, "200 OK") })
			running.Go(func() { must(kv.Range(c.ctx, &pb.RangeRequest{Key: []byte(key)})) })
		}
		time.Sleep(100 * time.Millisecond)
		if got := c.received.Load(); got < size || got > requests*size/2 {
			t.Errorf("the server has read %d KiB of %d", got>>10, requests*size>>10)
		}
		running.Wait()
	})
}

func TestHTTP2EvictsOnlyStoppedReaders(t *testing.T) {
	testkit.SkipSlow(t)
	for _, request := range [][3]string{
		{"/v3/kv/range", `{"key":"YQ=="}`, "application/json"},
		{"/etcdserverpb.KV/Range", "\x00\x00\x00\x00\x03\x0a\x01a", grpcContentType},
	} {
		for pause, evicted := range map[time.Duration]bool{100 * time.Millisecond: false, time.Minute: true} {
			bubble.Run(t, fmt.Sprint(request[2], " ", pause), func(t *testing.T) {
				c, _ := startHTTP2(t, 1, withMemory(64<<20))
				must(c.etcd(0).Put(c.ctx, "a", strings.Repeat("x", 1<<20)))
				var running sync.WaitGroup
				var failed atomic.Bool
				for range 12 {
					running.Go(func() {
						r, err := c.post(c.ctx, request[0], request[1], "Content-Type", request[2])
						for err == nil {
							time.Sleep(pause) // virtual
							_, err = io.CopyN(io.Discard, r.Body, 32<<10)
						}
						if err != io.EOF {
							failed.Store(true)
						}
					})
				}
				running.Wait()
				if failed.Load() != evicted {
					t.Errorf("evicted: %t, want %t", failed.Load(), evicted)
				}
			})
		}
	}
}

func TestJSONWatcherMayIdleAndPause(t *testing.T) {
	testkit.SkipSlow(t)
	for _, protocol := range []string{"HTTP/1.1", "HTTP/2.0"} {
		bubble.Run(t, protocol, func(t *testing.T) {
			c, _ := startHTTP2(t, 1)
			if protocol == "HTTP/1.1" {
				c.https = nil
			}
			const watches = 50
			r := must(c.post(c.ctx, "/v3/watch", strings.Repeat(`{"create_request":{"key":"YQ=="}}`, watches)))
			defer r.Body.Close()
			lines := bufio.NewReader(r.Body)
			wantEach := func(want string) {
				for i := range watches {
					if line, err := lines.ReadString('\n'); err != nil || !strings.Contains(line, want) || r.Proto != protocol {
						t.Fatalf("response %d over %s: %.100s, %v; want %s", i, r.Proto, line, err, want)
					}
				}
			}
			wantEach(`"created":true`)
			time.Sleep(3 * pingAfter) // virtual
			must(c.etcd(0).Put(c.ctx, "a", strings.Repeat("x", 100_000)))
			time.Sleep(3 * pingAfter)
			wantEach(`"events"`)
		})
	}
}

func FuzzParseTimeout(f *testing.F) {
	for _, text := range []string{"", "S", "250m", "-1S", "99999999H"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if timeout, valid := parseTimeout(text); timeout < 0 || !valid && timeout != 0 {
			t.Errorf("%q: %v, %t", text, timeout, valid)
		}
	})
}
