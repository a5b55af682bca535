package etcd

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/service/budget"
)

const (
	// requestBytesMax is etcd's default request size limit. Larger messages, up to receiveBytesMax,
	// get etcd's error rather than gRPC's.
	requestBytesMax = nodepath.EtcdValueBytesMax
	receiveBytesMax = requestBytesMax + 512<<10

	// connWindowBytes is the gRPC flow control window of a connection. Windows are fixed, because
	// gRPC's dynamic sizing costs a ping per request.
	connWindowBytes = 1 << 20

	// workers is the number of goroutines that gRPC reuses for calls, which saves growing a new
	// stack for each call.
	workers = 128

	// A client that is silent for pingAfter must respond to a ping within ioTimeout.
	pingAfter = time.Minute
	ioTimeout = 10 * time.Second
)

// Port is a running etcd port.
type Port struct {
	server backend.Server
	log    zerolog.Logger

	grpc           *grpc.Server
	http           *http.Server
	grpcIn, httpIn *handoff
	routes         map[string]route // JSON methods by path
	methods        map[string]route // gRPC methods by path
	closing        context.Context  // canceled by Close, to end the calls that would never return
	cancel         context.CancelFunc
	serving        sync.WaitGroup

	retries  retries
	encoders encoders
	metrics  atomic.Pointer[Metrics] // nil if /metrics is disabled
	bursts   bursts
	urls     sync.Map // maps a member ID to its last known client URL
}

// Serve serves the etcd port of s until Close.
func Serve(s backend.Server, logger zerolog.Logger) *Port {
	p := &Port{server: s, log: logger, grpcIn: newHandoff(), httpIn: newHandoff(), routes: map[string]route{}, methods: map[string]route{}}
	p.encoders = newEncoders()
	p.closing, p.cancel = context.WithCancel(context.Background())
	p.grpc = grpc.NewServer(
		grpc.ForceServerCodecV2(newCodec()), grpc.MaxHeaderListSize(16<<10),
		grpc.StaticStreamWindowSize(backend.UnreadBytesMax), grpc.StaticConnWindowSize(connWindowBytes),
		grpc.NumStreamWorkers(workers), grpc.WaitForHandlers(true), grpc.ConnectionTimeout(ioTimeout),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: pingAfter, Timeout: ioTimeout}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second, PermitWithoutStream: true}),
	)
	for desc, service := range map[*grpc.ServiceDesc]any{
		&pb.KV_ServiceDesc: kvService{Port: p}, &pb.Watch_ServiceDesc: watchService{Port: p}, &pb.Lease_ServiceDesc: leaseService{Port: p},
		&pb.Auth_ServiceDesc: authService{Port: p}, &pb.Cluster_ServiceDesc: clusterService{Port: p},
		&pb.Maintenance_ServiceDesc: maintenanceService{Port: p}, &lockDesc: p, &electionDesc: p,
		&healthpb.Health_ServiceDesc: healthService{closing: p.closing.Done()},
	} {
		budgeted := p.budgeted(desc)
		p.grpc.RegisterService(budgeted, service)
		p.addMethods(budgeted, service)
		p.addRoutes(desc, service)
	}
	p.http = newHTTPServer(p)
	// Both Serve calls return only when their listener is closed, so their errors are ignored.
	p.serving.Go(func() { _ = p.grpc.Serve(p.grpcIn) })
	p.serving.Go(func() { _ = p.http.Serve(p.httpIn) })
	p.serving.Go(p.learnURLs)
	s.Serve(p.dispatch)
	return p
}

// Close sends clients to other servers, and waits for requests in flight until ctx is done. Call it
// before the server drains.
func (p *Port) Close(ctx context.Context) {
	stop := context.AfterFunc(ctx, func() {
		p.http.Close()
		p.grpc.Stop()
	})
	defer stop()
	p.serving.Go(p.grpc.GracefulStop)
	p.cancel()
	_ = p.http.Shutdown(ctx) // on timeout, the AfterFunc above closes the connections
	p.serving.Wait()
}

// dispatch passes a connection to gRPC's server if the client speaks only HTTP/2, and otherwise to
// net/http. gRPC's server is faster, but cannot serve JSON.
func (p *Port) dispatch(socket backend.Conn) {
	c := &conn{Conn: socket, head: bufio.NewReaderSize(socket, 16), retries: &p.retries}
	c.stopLift = context.AfterFunc(p.closing, func() { budget.LiftLimit(socket) })
	for kind, allowance := range allowances {
		c.calls[kind].free = make(chan struct{}, allowance.free)
	}
	preface, err := c.head.Peek(len("PRI "))
	to, copies := p.httpIn, jsonCopies
	if string(preface) == "PRI " && !socket.OffersHTTP1() {
		to, copies = p.grpcIn, 1
	}
	if err == nil {
		if err = socket.Established(copies); err != nil && to == p.httpIn {
			_ = socket.SetWriteDeadline(time.Now().Add(time.Second))
			fmt.Fprintf(socket, "HTTP/1.0 400 Bad Request\r\n\r\n%s\n", statusOf(err).Message())
		}
	}
	if err != nil || !to.offer(c) {
		c.Close()
	}
}

// conn is a connection whose first bytes were inspected.
type conn struct {
	backend.Conn
	head  *bufio.Reader // buffers the peeked bytes; larger reads bypass it
	calls [len(allowances)]calls

	retries *retries // shared by all connections of the port

	response backend.Reservation // for the large JSON message being written over HTTP/1, or nil
	stopLift func() bool         // cancels the LiftLimit call that runs when the port closes
}

func (c *conn) Close() error {
	c.stopLift()
	return c.Conn.Close()
}

func (c *conn) Read(b []byte) (int, error) { return c.head.Read(b) }

func (c *conn) Write(b []byte) (int, error) { return writeReserved(c.Conn, b, c.response) }

// writeReserved writes b and reports the progress to r, which may be nil.
func writeReserved(w io.Writer, b []byte, r backend.Reservation) (written int, _ error) {
	if r == nil {
		return w.Write(b)
	}
	for part := range slices.Chunk(b, partBytes) {
		n, err := w.Write(part)
		written += n
		if err != nil {
			return written, err
		}
		r.Sent(n)
	}
	return written, nil
}

// LocalAddr returns the local address wrapped in a connAddr, through which a gRPC handler finds its
// connection.
func (c *conn) LocalAddr() net.Addr { return connAddr{c.Conn.LocalAddr(), c} }

type connAddr struct {
	net.Addr
	conn *conn
}

type connKey struct{}

// handoff is a listener for connections that were accepted elsewhere.
type handoff struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newHandoff() *handoff { return &handoff{conns: make(chan net.Conn), closed: make(chan struct{})} }

func (h *handoff) offer(c net.Conn) bool {
	select {
	case h.conns <- c:
		return true
	case <-h.closed:
		return false
	}
}

func (h *handoff) Accept() (net.Conn, error) {
	select {
	case c := <-h.conns:
		return c, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

func (h *handoff) Close() error {
	h.once.Do(func() { close(h.closed) })
	return nil
}

func (h *handoff) Addr() net.Addr { return &net.TCPAddr{} }
