package etcd

import (
	"testing"

	"github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/h2window"
	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
)

func TestHTTP2ConnectionWindowFitsAllStreams(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		host := memnet.New(memnet.Config{}).Host("127.0.0.1")
		listener, server := must(host.Listen("tcp", "127.0.0.1:0")), newHTTPServer(nil)
		go server.Serve(listener)
		defer server.Close()
		socket := must(host.Dial(t.Context(), "tcp", listener.Addr().String()))
		defer socket.Close()
		connection, stream, err := h2window.Read(socket)
		if err != nil || stream != backend.UnreadBytesMax || connection < httpStreamsMax*stream {
			t.Errorf("the windows are %d bytes for the connection and %d for a stream: %v", connection, stream, err)
		}
	})
}
