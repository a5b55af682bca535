package etcd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/service/overload"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// cluster is a cluster with etcd ports, in virtual time.
type cluster struct {
	*servertest.Cluster
	t     *testing.T
	ctx   context.Context
	ports []*Port
	https *http.Transport // for JSON requests; nil for plaintext

	accepted atomic.Value // the latest backend.Conn
	received atomic.Int64 // bytes that the servers have read
}

// recorder notes the connections of a server.
type recorder struct {
	backend.Server
	cluster *cluster
}

func (r recorder) Serve(handle func(backend.Conn)) {
	r.Server.Serve(func(c backend.Conn) {
		r.cluster.accepted.Store(c)
		handle(countingConn{c, &r.cluster.received})
	})
}

type countingConn struct {
	backend.Conn
	received *atomic.Int64
}

func (c countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}

func start(t *testing.T, n int, options ...servertest.Option) *cluster {
	withPort := func(c *server.Config) { c.EtcdAddr = fmt.Sprintf("127.0.0.1:%d", 2378+c.ID) }
	c := &cluster{Cluster: servertest.StartVirtual(t, n, append([]servertest.Option{withPort}, options...)...), t: t}
	for i := range n {
		c.ports = append(c.ports, Serve(recorder{c.Server(i).Etcd(), c}, zerolog.New(zerolog.NewTestWriter(t))))
	}
	var cancel context.CancelFunc
	c.ctx, cancel = context.WithTimeout(t.Context(), 20*time.Minute)
	t.Cleanup(func() {
		cancel()
		for _, p := range c.ports {
			p.Close(c.ctx)
		}
	})
	return c
}

// withMemory sets a memory limit that ignores the heap, which parallel tests share.
func withMemory(limit uint64) servertest.Option {
	return func(c *server.Config) {
		c.MemoryLimit, c.ReadHeap = limit, func() overload.Heap { return overload.Heap{} }
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (c *cluster) login(user, password string, servers ...int) (*clientv3.Client, error) {
	config := clientv3.Config{Username: user, Password: password, Logger: zap.NewNop(), MaxCallSendMsgSize: 8 << 20, DialOptions: []grpc.DialOption{
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) { return c.DialContext(ctx, "tcp", addr) }),
	}}
	for _, i := range servers {
		config.Endpoints = append(config.Endpoints, c.Server(i).EtcdAddr())
	}
	client, err := clientv3.New(config)
	if err == nil {
		c.t.Cleanup(func() { client.Close() })
	}
	return client, err
}

func (c *cluster) etcd(servers ...int) *clientv3.Client { return must(c.login("", "", servers...)) }

// watch starts a watch of a prefix, and returns the response to that. It bypasses the client's
// watcher, which waits on a global channel and so stops virtual time.
func watch(ctx context.Context, e *clientv3.Client, prefix string) (pb.Watch_WatchClient, *pb.WatchResponse) {
	return watchFrom(ctx, e, prefix, 0)
}

func watchFrom(ctx context.Context, e *clientv3.Client, prefix string, revision int64) (pb.Watch_WatchClient, *pb.WatchResponse) {
	stream := must(pb.NewWatchClient(e.ActiveConnection()).Watch(ctx))
	must(0, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
		Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix)), StartRevision: revision, PrevKv: true, Fragment: true,
	}}}))
	return stream, must(stream.Recv())
}

// post starts a JSON request to the first server. header holds names and values.
func (c *cluster) post(ctx context.Context, path, body string, header ...string) (*http.Response, error) {
	r := must(http.NewRequestWithContext(ctx, "POST", "http://"+c.Server(0).EtcdAddr()+path, strings.NewReader(body)))
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	if c.https != nil {
		r.URL.Scheme = "https"
		return c.https.RoundTrip(r)
	}
	return (&http.Transport{DialContext: c.DialContext, DisableKeepAlives: true}).RoundTrip(r)
}

// wantJSON checks that the status and body of a response contain want, and returns the body.
func (c *cluster) wantJSON(path, body, want string, header ...string) string {
	c.t.Helper()
	r := must(c.post(c.ctx, path, body, header...))
	defer r.Body.Close()
	text := string(must(io.ReadAll(r.Body)))
	if got := r.Status + " " + text; !strings.Contains(got, want) {
		c.t.Errorf("%s %.100s: got %s, want %s", path, body, got, want)
	}
	return text
}

// wantError checks that err is want, or contains its text.
func (c *cluster) wantError(err error, want any) {
	c.t.Helper()
	if text, ok := want.(string); ok && err != nil && strings.Contains(status.Convert(err).Message(), text) {
		return
	}
	if target, ok := want.(error); !ok || !errors.Is(err, target) {
		c.t.Errorf("got error %v, want %v", err, want)
	}
}

func errorOf[T any](_ T, err error) error { return err }
