package port

import (
	"bytes"
	"context"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/coxswain-io/coxswain/internal/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/server"
)

func TestLargeRequestsWaitForMemory(t *testing.T) {
	const requests, size = 24, 1 << 20
	key := strings.Repeat("k", size)
	body := string(must(protojson.Marshal(&pb.RangeRequest{Key: []byte(key)})))
	for _, transport := range []string{"gRPC", "JSON"} {
		t.Run(transport, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := start(t, 3, func(c *server.Config) { c.MemoryLimit = 64 << 20 })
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
				must(e.Get(c.ctx, key))
			})
		})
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

type unlimitedClient struct{ backend.Client }

func (unlimitedClient) Receive(_ context.Context, _ int, source io.Reader) (io.ReadCloser, error) {
	return io.NopCloser(source), nil
}

func FuzzInput(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x03\x0a\x01k"))
	f.Add([]byte("\x01\x00\x00\x00\x00"))
	f.Add([]byte("\x00\x00\x10\x00\x00short"))
	f.Add([]byte("\x00\xff\xff\xff\xff"))
	ctx := context.WithValue(f.Context(), connKey{}, &conn{Conn: fixedConn{client: unlimitedClient{}}})
	f.Fuzz(func(t *testing.T, data []byte) {
		in := input{raw: bytesStream{bytes.NewReader(data)}}
		defer in.release()
		err := in.decode(ctx, new(pb.PutRequest))
		if _, known := status.FromError(err); !known && len(data) >= 5 {
			t.Errorf("error without a status: %v", err)
		}
	})
}
