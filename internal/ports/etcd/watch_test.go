package etcd

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
)

func withOneWatch(c *server.Config) { c.WatchesMax = 1 }

// dialAs connects to the first server, and reports each connection on dialed.
func (c *cluster) dialAs(agent string, dialed chan<- struct{}) pb.WatchClient {
	conn := must(grpc.NewClient("passthrough:///"+c.Server(0).EtcdAddr(), grpc.WithUserAgent(agent),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
			select {
			case dialed <- struct{}{}:
			default:
			}
			return c.DialContext(ctx, "tcp", addr)
		})))
	c.t.Cleanup(func() { conn.Close() })
	return pb.NewWatchClient(conn)
}

func createWatch(stream pb.Watch_WatchClient, revision int64) (*pb.WatchResponse, error) {
	must(0, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte("a"), StartRevision: revision},
	}}))
	return stream.Recv()
}

func TestRejectedWatchEndsStreamUnlessThatCostsAWatch(t *testing.T) {
	for name, test := range map[string]struct {
		agent          string
		admitted, ends bool
	}{
		"only watch":   {"grpc-python", false, true},
		"second watch": {"", true, false},
		"Node":         {"grpc-node-js/1.14.0", true, true},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			c := start(t, 1, withOneWatch)
			e, stream := c.etcd(0), must(c.dialAs(test.agent, nil).Watch(c.ctx))
			if test.admitted {
				must(createWatch(stream, 0))
			} else {
				watch(c.ctx, e, "b")
			}
			if r := must(createWatch(stream, 0)); !r.Canceled || !strings.Contains(r.CancelReason, "--max-watches") {
				t.Fatalf("got %v", r)
			}
			must(e.Put(c.ctx, "a", ""))
			r, err := stream.Recv()
			if test.ends && status.Code(err) != codes.Unavailable || !test.ends && len(r.GetEvents()) != 1 {
				t.Errorf("got %v, %v", r, err)
			}
		})
	}
}

func TestRejectedWatchIsReportedToPythonAsCompacted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1, withOneWatch)
		stream := must(c.dialAs("grpc-python-asyncio/1.76.0", nil).Watch(c.ctx))
		must(createWatch(stream, 0))
		rejected := must(createWatch(stream, 0))
		must(c.etcd(0).Put(c.ctx, "a", ""))
		if r := must(stream.Recv()); r.Created || r.WatchId != rejected.WatchId || r.CompactRevision == 0 {
			t.Fatalf("got %v", r)
		}
		if r := must(stream.Recv()); len(r.Events) != 1 {
			t.Errorf("the admitted watch got %v", r)
		}
	})
}

func TestResumedWatchIsRedirectedBeforeItIsCanceled(t *testing.T) {
	for name, idle := range map[string]time.Duration{"new connection": 0, "old connection": time.Minute} {
		bubble.Run(t, name, func(t *testing.T) {
			c := start(t, 1, withOneWatch)
			_, created := watch(c.ctx, c.etcd(0), "b")
			dialed := make(chan struct{}, 2)
			client := c.dialAs("", dialed)
			must(createWatch(must(client.Watch(c.ctx)), 0)) // logs in
			time.Sleep(idle)
			began, attempts := time.Now(), 0
			for ; attempts <= 31; attempts++ {
				r, err := createWatch(must(client.Watch(c.ctx, grpc.WaitForReady(true))), created.Header.Revision+1)
				if strings.Contains(r.GetCancelReason(), "--max-watches") {
					break
				}
				if status.Code(err) != codes.Unavailable {
					t.Fatalf("got %v, %v", r, err)
				}
			}
			if took := time.Since(began); attempts > 31 || took < 30*time.Second {
				t.Errorf("%d redirects in %v", attempts, took)
			}
			if reconnected := len(dialed) > 1; reconnected != (idle == 0) {
				t.Errorf("reconnected: %t", reconnected)
			}
		})
	}
}
