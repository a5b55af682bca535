package etcd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/mem"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// pacedConn reads at the pace of its link.
type pacedConn struct {
	net.Conn
	link   *link
	broken context.Context // gRPC retries in a busy loop from a failed write until the read returns
	fail   context.CancelFunc
}

type link struct {
	perKiB    time.Duration
	stopUntil atomic.Int64 // Unix nanoseconds
}

func (l *link) stop(d time.Duration) { l.stopUntil.Store(time.Now().Add(d).UnixNano()) }

func (c pacedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	pause := max(c.link.perKiB*time.Duration(n>>10), time.Until(time.Unix(0, c.link.stopUntil.Load())))
	return n, cmp.Or(err, sleep.For(c.broken, pause))
}

func (c pacedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if err != nil {
		c.fail()
	}
	return n, err
}

// dial connects to the first server over l.
func (c *cluster) dial(l *link) *grpc.ClientConn {
	conn := must(grpc.NewClient("passthrough:"+c.Server(0).EtcdAddr(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
			socket, err := c.DialContext(ctx, "tcp", addr)
			broken, fail := context.WithCancel(c.ctx)
			return pacedConn{socket, l, broken, fail}, err
		})))
	c.t.Cleanup(func() { conn.Close() })
	return conn
}

// startNearShare starts a server that has the key "e/k", and whose clients have almost used up their
// share of memory.
func startNearShare(t *testing.T, valueBytes int) *cluster {
	c := start(t, 1, withMemory(64<<20))
	must(c.etcd(0).Put(c.ctx, "e/k", strings.Repeat("x", valueBytes)))
	c.fillShare(backend.LongCall, 100)
	return c
}

func TestCallsCountUntilResponsesAreWritten(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, l := startNearShare(t, 3000), new(link)
		conn := c.dial(l)
		get := func() error { return errorOf(pb.NewKVClient(conn).Range(c.ctx, &pb.RangeRequest{Key: []byte("e/k")})) }
		for _, stop := range []time.Duration{3 * time.Second, 0} {
			must(0, get())
			l.stop(stop)
			var rejected atomic.Int32
			var running sync.WaitGroup
			for range 600 {
				running.Go(func() {
					if err := get(); err != nil {
						c.wantError(err, rpctypes.ErrGRPCRequestTooManyRequests)
						rejected.Add(1)
					}
				})
				time.Sleep(time.Millisecond)
			}
			if running.Wait(); rejected.Load() > 0 != (stop > 0) {
				t.Errorf("%d calls were rejected while the client stopped for %v", rejected.Load(), stop)
			}
		}
	})
}

func TestBurstOfReadsKeepsItsConnection(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1, withMemory(64<<20))
		must(c.etcd(0).Put(c.ctx, "k", strings.Repeat("x", 15_000)))
		kv := pb.NewKVClient(c.dial(&link{perKiB: 100 * time.Microsecond}))
		errs := make(chan error, 4000)
		for range cap(errs) {
			go func() { errs <- errorOf(kv.Range(c.ctx, &pb.RangeRequest{Key: []byte("k")})) }()
			time.Sleep(10 * time.Microsecond)
		}
		for range cap(errs) {
			if err := <-errs; err != nil && !errors.Is(err, rpctypes.ErrGRPCRequestTooManyRequests) {
				t.Fatal(err)
			}
		}
	})
}

func TestStoppedObserversAreDisconnectedButSlowOnesAreNot(t *testing.T) {
	for _, stop := range []time.Duration{0, 5 * time.Second} {
		bubble.Run(t, stop.String(), func(t *testing.T) {
			c, l := startNearShare(t, 1<<20), &link{perKiB: 200 * time.Microsecond}
			conn := c.dial(l)
			must(pb.NewKVClient(conn).Range(c.ctx, &pb.RangeRequest{Key: []byte("absent")}))
			l.stop(stop)
			var running sync.WaitGroup
			var failed atomic.Int32
			for range 40 {
				running.Go(func() {
					stream := must(conn.NewStream(c.ctx, &electionDesc.Streams[0], "/v3electionpb.Election/Observe"))
					must(0, stream.SendMsg(&campaignRequest{Name: []byte("e")}))
					if err := stream.RecvMsg(new(leaderResponse)); err != nil {
						failed.Add(1)
					}
				})
			}
			if running.Wait(); failed.Load() > 0 != (stop > 0) {
				t.Errorf("%d observers failed", failed.Load())
			}
		})
	}
}

func TestUnreadStreamsAreDisconnectedDespiteOtherTraffic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startNearShare(t, 1<<20)
		must(c.etcd(0).Put(c.ctx, "small", strings.Repeat("x", 3000)))
		conn := c.dial(new(link))
		for range 40 {
			stream := must(conn.NewStream(c.ctx, &electionDesc.Streams[0], "/v3electionpb.Election/Observe"))
			must(0, stream.SendMsg(&campaignRequest{Name: []byte("e")}))
		}
		ctx, cancel := context.WithTimeout(c.ctx, 10*time.Second)
		defer cancel()
		go func() {
			for sleep.For(ctx, 10*time.Millisecond) == nil {
				_, _ = pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("small"), RangeEnd: bytes.Repeat([]byte("z"), 1000)}) // fails on eviction
			}
		}()
		time.Sleep(100 * time.Millisecond)
		must(c.etcd(0).Get(ctx, "e/k"))
	})
}

func TestReadWaitsForOutputMemoryOnFullServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, l := startNearShare(t, 1<<20), new(link)
		kv := pb.NewKVClient(c.dial(l))
		must(kv.Range(c.ctx, &pb.RangeRequest{Key: []byte("absent")}))
		c.fillMemory(budget.Ordinary)
		l.stop(budget.StallMax / 2)
		errs := make(chan error, 8)
		for range cap(errs) {
			go func() { errs <- errorOf(kv.Range(c.ctx, &pb.RangeRequest{Key: []byte("e/k")})) }()
		}
		for range cap(errs) {
			if err := <-errs; err != nil {
				t.Error(err)
			}
		}
	})
}

// queue is a stream whose messages stay in gRPC's queue until the test frees them.
type queue struct {
	grpc.ServerStream
	ctx      context.Context
	messages chan mem.BufferSlice
}

func (q queue) Context() context.Context { return q.ctx }

func (q queue) SendMsg(m any) error {
	q.messages <- must(newCodec().Marshal(m))
	return nil
}

type reservation struct{ released int }

func (*reservation) Sent(int)    {}
func (*reservation) Encoded(int) {}
func (*reservation) Sending()    {}
func (r *reservation) Release()  { r.released++ }

func TestReservationLastsUntilResponseIsFreed(t *testing.T) {
	ctx, reset := context.WithCancel(t.Context())
	defer reset()
	q := queue{ctx: ctx, messages: make(chan mem.BufferSlice, 1)}
	for _, wantEarly := range []int{0, 1} {
		r := new(reservation)
		must(0, send(q, reserved{new(pb.PutResponse), r}, func() {}))
		early := r.released
		if (<-q.messages).Free(); early != wantEarly || r.released != 1 {
			t.Errorf("released %d times before Free and %d after; want %d and 1", early, r.released, wantEarly)
		}
		reset()
	}
}

func TestStreamQueuesFewSmallMessages(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, reset := context.WithCancel(t.Context())
		defer reset()
		q := queue{ctx: ctx, messages: make(chan mem.BufferSlice, 100)}
		s := &budgetedStream{ServerStream: q, written: make(chan struct{}, 1)}
		go func() {
			for i := 0; i < cap(q.messages) && s.SendMsg(new(pb.WatchResponse)) == nil; i++ {
			}
		}()
		for range 3 {
			if synctest.Wait(); len(q.messages) != backend.LargeResponseBytes/queuedMessageBytes {
				t.Fatalf("%d messages are queued", len(q.messages))
			}
			(<-q.messages).Free()
		}
	})
}
