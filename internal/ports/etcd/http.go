package etcd

import (
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"strings"

	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
)

// httpStreamsMax bounds the requests on an HTTP/2 connection that net/http serves. Proxies and HTTP
// clients open another connection for more.
const httpStreamsMax = 250

// newHTTPServer returns the server for all connections that may carry JSON.
func newHTTPServer(handler http.Handler) *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true) // the backend has already terminated TLS
	return &http.Server{
		Handler: handler, ReadHeaderTimeout: ioTimeout, IdleTimeout: 2 * pingAfter, MaxHeaderBytes: 16 << 10,
		ErrorLog:    log.New(io.Discard, "", 0), // otherwise any client could flood the log
		ConnContext: func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) },
		Protocols:   protocols,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: httpStreamsMax, MaxReadFrameSize: partBytes,
			SendPingTimeout: pingAfter, PingTimeout: ioTimeout,
			MaxReceiveBufferPerStream: backend.UnreadBytesMax,
			// Requests that wait for memory must not fill the connection's window, which would
			// block the requests that already hold memory.
			MaxReceiveBufferPerConnection: httpStreamsMax * backend.UnreadBytesMax,
		},
	}
}

// ServeHTTP routes each request by its content type, because a proxy sends gRPC and JSON over the
// same connection.
func (p *Port) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	mediaType, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";")
	isGRPC := mediaType == grpcContentType || mediaType == grpcContentType+"+proto"
	if isGRPC && r.ProtoMajor == 2 && r.Method == http.MethodPost && r.Header.Get("Origin") == "" {
		p.serveGRPC(w, r)
	} else {
		p.serveJSON(w, r)
	}
}
