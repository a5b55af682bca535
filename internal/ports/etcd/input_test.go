package etcd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

func TestLargeRequestsWaitForMemory(t *testing.T) {
	testkit.SkipSlow(t)
	const requests, size = 24, 1 << 20
	key := strings.Repeat("k", size)
	body := string(must(protojson.Marshal(&pb.RangeRequest{Key: []byte(key)})))
	for _, transport := range []string{"gRPC", "JSON"} {
		t.Run(transport, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startSmall(t, 3)
				e := c.etcd(0)
				must(e.Get(c.ctx, "k"))
				c.Partition([]int{0}, []int{1, 2})
				time.Sleep(time.Second) // now reads wait for a quorum
				ctx, cancel := context.WithCancel(c.ctx)
				var running sync.WaitGroup
				for range requests {
					running.Go(func() {
						if transport == "gRPC" {
							_, _ = e.Get(ctx, key) // canceled
						} else if r, err := c.post(ctx, "/v3/kv/range", body); err == nil {
							r.Body.Close()
						}
					})
				}
				time.Sleep(100 * time.Millisecond)
				if got := c.received.Load(); got < size || got > requests*size/2 {
					t.Errorf("the server has read %d KiB of %d", got>>10, requests*size>>10)
				}
				must(e.Get(c.ctx, "k", clientv3.WithSerializable()))
				cancel()
				running.Wait()
				c.Heal()
				time.Sleep(5 * time.Second)
				must(e.Get(c.ctx, key))
			})
		})
	}
}

// startSmall starts servers whose memory fits only a few large requests.
func startSmall(t *testing.T, n int) *cluster {
	return start(t, n, withMemory(64<<20))
}

// slowConn writes 320 KiB per second.
type slowConn struct{ net.Conn }

func (c slowConn) Write(p []byte) (n int, err error) {
	for part := range slices.Chunk(p, 32<<10) {
		time.Sleep(100 * time.Millisecond)
		if _, err := c.Conn.Write(part); err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

func TestSlowUploadsDelayOnlyLargeRequests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startSmall(t, 1)
		slow := must(grpc.NewClient("passthrough:"+c.Server(0).EtcdAddr(), grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
				socket, err := c.DialContext(ctx, "tcp", addr)
				return slowConn{socket}, err
			})))
		defer slow.Close()
		var running sync.WaitGroup
		for range 8 {
			running.Go(func() {
				if _, err := pb.NewKVClient(slow).Range(c.ctx, &pb.RangeRequest{Key: make([]byte, 1<<20)}); err != nil {
					t.Error(err)
				}
			})
		}
		time.Sleep(5 * time.Second)
		began := time.Now()
		must(pb.NewKVClient(c.etcd(0).ActiveConnection()).Range(c.ctx, &pb.RangeRequest{Key: []byte("k")}, grpc.UseCompressor(gzip.Name)))
		if took := time.Since(began); took > time.Second {
			t.Errorf("a small compressed request took %v", took)
		}
		running.Wait()
	})
}

// admitting counts the admissions and reservations that a client holds.
type admitting struct {
	backend.Client
	held atomic.Int32
}

func (a *admitting) Admit(context.Context, int) (backend.Admission, error) {
	a.held.Add(1)
	return a, nil
}

func (a *admitting) Do(ctx context.Context, op *kv.Op, stale bool, wait time.Duration) (*kv.Result, backend.Reservation, error) {
	result, _, err := a.Client.Do(ctx, op, stale, wait)
	a.held.Add(1)
	return result, a, err
}

func (*admitting) Sent(int)    {}
func (*admitting) Encoded(int) {}
func (*admitting) Sending()    {}
func (*admitting) Received()   {}
func (a *admitting) Release()  { a.held.Add(-1) }

func TestWaitingCandidateHoldsNoMemory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		e := c.etcd(0)
		must(e.Put(c.ctx, "e/first", ""))
		client := &admitting{Client: must(c.accepted.Load().(backend.Conn).Client("", budget.Connect))}
		ctx, cancel := context.WithCancel(context.WithValue(c.ctx, connKey{}, &conn{Conn: fixedConn{client: client}}))
		body := fmt.Sprintf(`{"name":"ZQ==","value":%q}`, strings.Repeat("A", 2*backend.LargeBytes))
		var running sync.WaitGroup
		running.Go(func() {
			c.ports[0].ServeHTTP(deadlineRecorder{httptest.NewRecorder()}, httptest.NewRequestWithContext(ctx, "POST", "/v3/election/campaign", strings.NewReader(body)))
		})
		time.Sleep(time.Second)
		if n := must(e.Get(c.ctx, "e/", clientv3.WithPrefix())).Count; n != 2 || client.held.Load() != 0 {
			t.Errorf("%d candidates hold %d admissions", n, client.held.Load())
		}
		cancel()
		running.Wait()
	})
}

type deadlineRecorder struct{ http.ResponseWriter }

func (deadlineRecorder) SetReadDeadline(time.Time) error { return nil }

func TestUnaryCallTakesOneMessage(t *testing.T) {
	const message = "\x00\x00\x00\x00\x03\x0a\x01k"
	for n, want := range []error{errCardinality, nil, errCardinality} {
		in := input{raw: bytesStream{bytes.NewReader(bytes.Repeat([]byte(message), n))}, single: true}
		if err := in.decode(t.Context(), new(pb.PutRequest)); !errors.Is(err, want) {
			t.Errorf("%d messages: got %v, want %v", n, err, want)
		}
	}
}

func TestCompressedRequestsAreBounded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		e := c.etcd(0)
		put := func(size int) error {
			request := &pb.PutRequest{Key: []byte("k"), Value: make([]byte, size)}
			return errorOf(pb.NewKVClient(e.ActiveConnection()).Put(c.ctx, request, grpc.UseCompressor(gzip.Name)))
		}
		must(0, put(1<<20))
		must(0, put(1000))
		c.wantError(put(receiveBytesMax), "larger than max")
		if got := must(e.Get(c.ctx, "k")).Kvs[0].Value; len(got) != 1000 {
			t.Errorf("the value has %d bytes", len(got))
		}
	})
}

// bytesStream is a [rawStream] with fixed content.
type bytesStream struct{ *bytes.Reader }

func (bytesStream) RecvCompress() string { return "" }

func (s bytesStream) ReadMessageHeader(p []byte) error { return errorOf(io.ReadFull(s.Reader, p)) }

func (s bytesStream) Read(n int) (mem.BufferSlice, error) {
	p := make([]byte, n)
	if err := s.ReadMessageHeader(p); err != nil {
		return nil, err
	}
	return mem.BufferSlice{mem.SliceBuffer(p)}, nil
}

func FuzzInput(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x03\x0a\x01k"))
	f.Add([]byte("\x01\x00\x00\x00\x00"))
	f.Add([]byte("\x00\x00\x10\x00\x00short"))
	f.Add([]byte("\x00\xff\xff\xff\xff"))
	ctx := context.WithValue(f.Context(), connKey{}, &conn{Conn: fixedConn{client: new(admitting)}})
	f.Fuzz(func(t *testing.T, data []byte) {
		in := input{raw: bytesStream{bytes.NewReader(data)}, single: true}
		defer in.release()
		err := in.decode(ctx, new(pb.PutRequest))
		if _, known := status.FromError(err); !known {
			t.Errorf("error without a status: %v", err)
		}
	})
}
