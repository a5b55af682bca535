//go:build linux

package storms

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/wire"
)

// portsServer is a server with a port for every protocol.
type portsServer struct {
	*cluster
	native, zookeeper, http, etcd, admin string
}

func startWithPorts(t *testing.T, flags ...string) *portsServer {
	s := &portsServer{native: ports.One(t), zookeeper: ports.One(t), http: ports.One(t), etcd: ports.One(t), admin: ports.One(t)}
	place := process.Place{Client: s.native, Raft: ports.One(t), Admin: s.admin}
	flags = append(flags, "--zookeeper-addr", s.zookeeper, "--http-addr", s.http, "--etcd-addr", s.etcd)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c, err := process.StartAt(ctx, binaries.Path(t, "coxswain"), t.TempDir(), []process.Place{place}, flags...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	s.cluster = &cluster{c, t}
	return s
}

// kernelQueues returns the unsent and unacknowledged bytes of each connection that the given
// addresses have accepted.
func kernelQueues(t *testing.T, addrs ...string) (queues []int64) {
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		t.Fatal(err)
	}
	for _, addr := range addrs {
		_, text, _ := net.SplitHostPort(addr)
		port, _ := strconv.Atoi(text)
		for line := range strings.Lines(string(table)) {
			const established = "01"
			if f := strings.Fields(line); strings.HasSuffix(f[1], fmt.Sprintf(":%04X", port)) && f[3] == established {
				n, _ := strconv.ParseInt(f[4][:8], 16, 64)
				queues = append(queues, n)
			}
		}
	}
	return queues
}

// Each client asks for megabytes and reads them in steps, so an unlimited socket would fill up.
func TestKernelQueueIsBoundedOnEveryPort(t *testing.T) {
	const queueMax, requests = 256 << 10, 8
	t.Parallel()
	s := startWithPorts(t)
	if _, _, err := dial(t, s.native).Create(t.Context(), "/large", make([]byte, 1<<20)); err != nil {
		t.Fatal(err)
	}
	post := func(path, body string) string {
		return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", path, len(body), body)
	}
	native := hello()
	for xid := range requests {
		native = wire.AppendRequest(native, &wire.Request{Kind: wire.Get, Xid: wire.Xid(xid + 1), Path: "/large"})
	}
	for addr, request := range map[string][]byte{
		s.native:    native,
		s.zookeeper: bytes.Repeat(jute.AppendRequest(nil, &jute.Request{Op: jute.OpGetData, Xid: 1, Path: "/large"}), requests),
		s.http:      bytes.Repeat([]byte("GET /v1/nodes/large HTTP/1.1\r\nHost: localhost\r\n\r\n"), requests),
		s.admin:     bytes.Repeat([]byte("GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n"), 200),
		s.etcd: []byte(post("/v3/kv/put", `{"key":"aw==","value":"`+strings.Repeat("A", 1<<20)+`"}`) +
			strings.Repeat(post("/v3/kv/range", `{"key":"aw=="}`), requests)),
	} {
		socket, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		err = socket.(*net.TCPConn).SetReadBuffer(64 << 10)
		if err == nil && addr == s.zookeeper {
			_, err = (&juteclient.Client{Timeout: patience}).ConnectOn(socket)
		}
		if err == nil {
			_ = socket.SetDeadline(time.Now().Add(patience))
			_, err = socket.Write(request)
		}
		var most int64
		for step := 0; step < 8 && err == nil; step++ {
			_, err = io.CopyN(io.Discard, socket, 128<<10)
			for _, n := range kernelQueues(t, addr) {
				most = max(most, n)
			}
		}
		if err != nil || most > queueMax {
			t.Errorf("after %.30q, the kernel held %d KiB; error %v", request, most>>10, err)
		}
	}
}
