package process_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

var fanOutScale = flag.Int("fanout", 0, "size of TestFanOut: 1 is usual, 10 is ten times that")

const (
	fanOutLimit  = 400 << 20
	fanOutValue  = 900 << 10
	fanOutRounds = 3
)

// TestFanOut reports the peak resident memory of a server with many clients of the same data. It
// must stay within the memory limit, and another client's writes must succeed throughout.
func TestFanOut(t *testing.T) {
	if *fanOutScale == 0 {
		t.Skip("needs -fanout=1 or -fanout=10")
	}
	for _, load := range []struct {
		name    string
		clients int
		run     func(*fanOut, int)
	}{
		{"watchers of a 900 KiB value", 500, (*fanOut).watchers},
		{"HTTP followers of as many instances", 200, (*fanOut).serviceFollowers},
		{"clients that stop reading", 100, (*fanOut).stuckClients},
		{"HTTP watchers of a 900 KiB value", 200, (*fanOut).httpWatchers},
		{"watchers of a 2,000-node deletion", 200, (*fanOut).subtreeWatchers},
		{"native and HTTP readers of a 900 KiB listing", 100, (*fanOut).readers},
	} {
		t.Run(load.name, func(t *testing.T) {
			f := startFanOut(t)
			stop := f.keepWriting()
			load.run(f, load.clients**fanOutScale)
			slowest, peak := stop(), residentMax(t, f.cluster, 0)
			t.Logf("scale: %s: %d MiB resident", load.name, peak>>20)
			t.Logf("scale: %s, slowest other write: %d ms", load.name, slowest.Milliseconds())
			if peak > fanOutLimit {
				t.Errorf("the peak exceeds the limit of %d MiB", fanOutLimit>>20)
			}
		})
	}
}

// fanOut is a server whose node /value is large.
type fanOut struct {
	t              *testing.T
	ctx            context.Context
	cluster        *process.Cluster
	web, zookeeper string
	c              *client.Client
}

func startFanOut(t *testing.T, flags ...string) *fanOut {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	addrs, err := ports.Free(2)
	require(t, err)
	f := &fanOut{t: t, ctx: ctx, web: addrs[0], zookeeper: addrs[1]}
	flags = append(flags, "--memory-limit", strconv.Itoa(fanOutLimit), "--http-addr", f.web, "--zookeeper-addr", f.zookeeper)
	f.cluster, err = process.StartAt(ctx, binaries.Path(t, "coxswain"), t.TempDir(), loopback(t, 1), flags...)
	require(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(f.cluster.LogTail(0))
		}
		require(t, f.cluster.Close())
	})
	f.c, err = client.Dial(ctx, client.Config{DisableRenewal: true, Servers: f.cluster.Addrs(), SessionTimeout: time.Minute})
	require(t, err)
	t.Cleanup(func() { f.c.Detach() })
	_, _, err = f.c.Create(ctx, "/value", nil)
	require(t, err)
	f.setValue(0)
	return f
}

func (f *fanOut) setValue(round int) {
	_, err := f.c.Set(f.ctx, "/value", bytes.Repeat([]byte{'a' + byte(round%26)}, fanOutValue))
	require(f.t, err)
}

// keepWriting creates nodes until stop is called, which returns the longest that one took.
func (f *fanOut) keepWriting() (stop func() time.Duration) {
	ctx, cancel := context.WithCancel(f.ctx)
	var slowest time.Duration
	var writer sync.WaitGroup
	writer.Go(func() {
		for sleep.For(ctx, 20*time.Millisecond) == nil {
			began := time.Now()
			if _, _, err := f.c.Create(ctx, "/other-", nil, client.Sequential()); err != nil && ctx.Err() == nil {
				f.t.Errorf("another client's write: %v", err)
				return
			}
			slowest = max(slowest, time.Since(began))
		}
	})
	stop = func() time.Duration {
		cancel()
		writer.Wait()
		return slowest
	}
	f.t.Cleanup(func() { stop() })
	return stop
}

// each runs do for n clients, at most limit at a time, or all at once for -1.
func (f *fanOut) each(n, limit int, do func(i int) error) {
	f.t.Helper()
	var all errgroup.Group
	all.SetLimit(limit)
	for i := range n {
		all.Go(func() error { return do(i) })
	}
	require(f.t, all.Wait())
}

// rawClient is a connection that reads only when asked to, and keeps nothing.
type rawClient struct {
	net.Conn
	*bufio.Reader
}

// dial connects to addr and sends request. Each of the first 250 clients has its own address.
func (f *fanOut) dial(i int, addr string, request []byte) (*rawClient, error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(1+i%250))}}
	conn, err := dialer.DialContext(f.ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(f.ctx, func() { conn.Close() })
	_, err = conn.Write(request)
	return &rawClient{conn, bufio.NewReader(conn)}, err
}

// skipFrames discards n frames, each of at least the given size.
func (c *rawClient) skipFrames(n, size int) error {
	for range n {
		head, err := c.Peek(4)
		if err != nil {
			return err
		}
		length := int(head[0])<<24 | int(head[1])<<16 | int(head[2])<<8 | int(head[3])
		if length < size {
			frame, _ := c.Peek(4 + length)
			return fmt.Errorf("unexpected frame %q", frame)
		}
		if _, err := io.CopyN(io.Discard, c.Reader, int64(4+length)); err != nil {
			return err
		}
	}
	return nil
}

// open opens a native session and sends requests, whose responses it leaves unread.
func (f *fanOut) open(i int, requests ...wire.Request) (*rawClient, error) {
	c, err := f.dial(i, f.cluster.Addrs()[0], wire.AppendHello(nil, &wire.Hello{Version: wire.ProtocolVersion, TimeoutMS: 300_000, Attempt: 1}))
	if err != nil {
		return nil, err
	}
	if err := c.skipFrames(1, 0); err != nil {
		return nil, err
	}
	return c, c.send(requests...)
}

func (c *rawClient) send(requests ...wire.Request) error {
	var frames []byte
	for i := range requests {
		requests[i].Xid = wire.Xid(i + 1)
		frames = wire.AppendRequest(frames, &requests[i])
	}
	_, err := c.Write(frames)
	return err
}

func watchRequest(path string) wire.Request {
	spec := wire.WatchSpec{ID: 1, Mode: wire.Recursive, Path: path, Options: wire.WithStat | wire.WithData, FromNow: true}
	return wire.Request{Kind: wire.AddWatches, WatchList: []wire.WatchSpec{spec}}
}

var listRequest = wire.Request{Kind: wire.List, Path: "/value", WithData: true}

func (f *fanOut) watch(n int, path string) []*rawClient {
	all := make([]*rawClient, n)
	f.each(n, 100, func(i int) (err error) {
		if all[i], err = f.open(i, watchRequest(path)); err != nil {
			return err
		}
		return all[i].skipFrames(1, 0)
	})
	return all
}

func (f *fanOut) watchers(n int) {
	all := f.watch(n, "/value")
	for round := range fanOutRounds {
		f.setValue(round)
		f.each(n, -1, func(i int) error { return all[i].skipFrames(1, fanOutValue) })
	}
}

func (f *fanOut) subtreeWatchers(n int) {
	const nodes = 2000
	f.each(nodes, 100, func(i int) error {
		_, _, err := f.c.Create(f.ctx, fmt.Sprintf("/tree/%0100d", i), nil, client.Parents())
		return err
	})
	all := f.watch(n, "/tree")
	_, err := f.c.DeleteTree(f.ctx, "/tree")
	require(f.t, err)
	f.each(n, -1, func(i int) error { return all[i].skipFrames(nodes, 100) })
}

// get sends an HTTP request and leaves the response unread.
func (f *fanOut) get(i int, path string) (*rawClient, error) {
	return f.dial(i, f.web, []byte("GET "+path+" HTTP/1.0\r\nHost: localhost\r\n\r\n"))
}

// readHeader returns the status of the response.
func (c *rawClient) readHeader() (int, error) {
	response, err := http.ReadResponse(c.Reader, nil)
	if err != nil {
		return 0, err
	}
	return response.StatusCode, nil
}

// skipLine discards up to the end of the next line of at least the given size.
func (c *rawClient) skipLine(size int) error {
	for n := 0; ; {
		part, err := c.ReadSlice('\n')
		switch n += len(part); {
		case err == nil && n >= size:
			return nil
		case bytes.HasPrefix(part, []byte("event: gap")), bytes.HasPrefix(part, []byte(": {")):
			return fmt.Errorf("the stream says %q", part)
		case err == nil:
			n = 0
		case !errors.Is(err, bufio.ErrBufferFull):
			return err
		}
	}
}

func (f *fanOut) follow(n int, path string, first func(*rawClient) error) []*rawClient {
	all := make([]*rawClient, n)
	f.each(n, 100, func(i int) (err error) {
		if all[i], err = f.get(i, path); err != nil {
			return err
		}
		if status, err := all[i].readHeader(); status != http.StatusOK {
			return fmt.Errorf("follower %d: status %d, %v", i, status, err)
		}
		all[i].Reader = bufio.NewReaderSize(all[i].Reader, 64<<10)
		return first(all[i])
	})
	return all
}

func (f *fanOut) httpWatchers(n int) {
	all := f.follow(n, "/v1/watch/value?data=true", func(*rawClient) error { return nil })
	for round := range fanOutRounds {
		f.setValue(round)
		f.each(n, -1, func(i int) error { return all[i].skipLine(fanOutValue) })
	}
}

func (f *fanOut) serviceFollowers(n int) {
	register := func(i int) error {
		_, err := recipes.NewRegistry(f.c, "/services").Register(f.ctx, recipes.Service{Name: "web", Address: fmt.Sprint("192.0.2.1:", i+1)})
		return err
	}
	f.each(n, 100, register)
	readList := func(c *rawClient) error { return c.skipLine(n * 50) }
	all := f.follow(n, "/v1/services/web?follow=true", readList)
	for round := range fanOutRounds {
		require(f.t, register(n+round))
		f.each(n, -1, func(i int) error { return readList(all[i]) })
	}
}

// readValue reads the large value with its listing, over the native protocol or HTTP.
func (f *fanOut) readValue(i int) error {
	if i%2 == 0 {
		c, err := f.open(i, listRequest)
		if err != nil {
			return err
		}
		return c.skipFrames(1, fanOutValue)
	}
	for {
		c, err := f.get(i, "/v1/tree/value?data=true")
		if err != nil {
			return err
		}
		if status, err := c.readHeader(); status != http.StatusTooManyRequests && status != http.StatusServiceUnavailable {
			if err = errors.Join(err, c.skipLine(fanOutValue)); err != nil {
				return fmt.Errorf("HTTP status %d: %w", status, err)
			}
			return nil
		}
		c.Close()
	}
}

func (f *fanOut) readers(n int) { f.each(2*n, -1, f.readValue) }

// stuckClients ask for more than their sockets hold, in every protocol, and read none of it. Two
// clients that do read must get everything.
func (f *fanOut) stuckClients(n int) {
	const requests = 12
	prompt := f.watch(1, "/value")[0]
	f.each(n, 100, func(i int) (err error) {
		switch i % 5 {
		case 0:
			_, err = f.open(i, watchRequest("/value"))
		case 1:
			_, err = f.open(i, slices.Repeat([]wire.Request{listRequest}, requests)...)
		case 2:
			_, err = f.get(i, "/v1/watch/value?data=true")
		case 3:
			_, err = f.dial(i, f.web, bytes.Repeat([]byte("GET /v1/nodes/value HTTP/1.1\r\nHost: localhost\r\n\r\n"), requests))
		case 4:
			frames := jute.AppendConnectRequest(nil, &jute.ConnectRequest{TimeoutMS: 40_000, Password: make([]byte, 16)})
			for xid := range int32(requests) {
				frames = jute.AppendRequest(frames, &jute.Request{Xid: xid + 1, Op: jute.OpGetData, Path: "/value"})
			}
			_, err = f.dial(i, f.zookeeper, frames)
		}
		return err
	})
	for round := range 200 {
		f.setValue(round)
		require(f.t, prompt.skipFrames(1, fanOutValue))
	}
	require(f.t, f.readValue(0))
}
