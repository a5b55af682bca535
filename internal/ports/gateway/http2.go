package gateway

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"sync"

	"github.com/coxswain-io/coxswain/internal/service/budget"
)

// HTTP/2 lets a client keep hundreds of event streams and lock waits on one connection. They need
// no file descriptors of their own, so their limits do not depend on the connection limit.
const (
	// multiplexedMax limits the HTTP/2 requests in progress on a port.
	multiplexedMax = 10_000

	// multiplexedStreamsMax is how many of a port's HTTP/2 requests may be event streams or lock
	// waits. It is lower than the number of requests that one address may have in progress, so a
	// proxy that has reached this limit can still send session renewals and lock releases.
	multiplexedStreamsMax = multiplexedMax - multiplexedMax/4

	// connectionRequestsMax limits the requests in progress on one connection.
	connectionRequestsMax = 500

	// rejectionsMax is the maximum number of rejected HTTP/2 requests whose error response the
	// client has not read yet. Further rejected requests have their streams reset instead.
	rejectionsMax = 500

	// receiveWindowBytes bounds the part of a request body that is buffered before it is read.
	receiveWindowBytes = 64 << 10

	// connectionWindowBytes is the flow control window of a connection. It covers the windows of
	// all its streams, so requests that wait with an unread body cannot block the others. It
	// exceeds the 4 MiB that Go documents as the maximum, so a test checks that it takes effect.
	connectionWindowBytes = connectionRequestsMax * receiveWindowBytes

	// unreadBytesMax is how many bytes of large request bodies a port may buffer outside the memory
	// budget while that budget is exhausted.
	unreadBytesMax = 8 << 20

	// bufferCopies is the factor by which the size of a body's buffer is multiplied when it is
	// charged to the memory budget. The extra amount covers the buffers of rejected uploads, which
	// stay in memory until they are garbage collected.
	bufferCopies = 2

	// frameBytesMax is the smallest frame size limit that the protocol allows.
	frameBytesMax = 16 << 10
)

// enableHTTP2 makes s accept HTTP/2 as well as HTTP/1. That includes unencrypted HTTP/2 from
// clients that start with it directly ("prior knowledge").
func enableHTTP2(s *http.Server) {
	s.Protocols = new(http.Protocols)
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetHTTP2(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	s.HTTP2 = &http.HTTP2Config{
		MaxConcurrentStreams:          connectionRequestsMax,
		MaxReadFrameSize:              frameBytesMax,
		MaxReceiveBufferPerConnection: connectionWindowBytes,
		MaxReceiveBufferPerStream:     receiveWindowBytes,
		WriteByteTimeout:              budget.PauseMax,
	}
}

// offerHTTP2 returns a configuration that selects HTTP/2 for clients that offer nothing else. Other
// clients keep HTTP/1.1, which is faster for short requests.
func offerHTTP2(base *tls.Config) *tls.Config {
	return &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		config := base
		if base.GetConfigForClient != nil {
			specific, err := base.GetConfigForClient(hello)
			if err != nil {
				return nil, err
			}
			if specific != nil {
				config = specific
			}
		}
		if len(hello.SupportedProtos) == 1 && hello.SupportedProtos[0] == "h2" {
			config = config.Clone()
			config.NextProtos = []string{"h2"}
		}
		return config, nil
	}}
}

// admitMultiplexed counts an HTTP/2 request until release is called, and reports whether it is
// within the limit for its client address. If it is not, and too many earlier rejections are still
// unread, admitMultiplexed resets the stream by panicking with [http.ErrAbortHandler].
func (l *Listener) admitMultiplexed(r *http.Request) (limit int, ok bool, release func()) {
	address := addressOf(r)
	limit, ok = l.multiplexed.add(address, 1)
	if ok {
		return limit, true, func() { l.multiplexed.remove(address, 1) }
	}
	rejections := l.rejections.Add(1)
	if rejections > rejectionsMax {
		l.rejections.Add(-1)
		panic(http.ErrAbortHandler)
	}
	return limit, false, func() { l.rejections.Add(-1) }
}

// admitBody reserves memory for the part of an HTTP/2 request body that net/http buffers, and
// reports whether there was enough. The reservation lasts until the handler has read that part or
// release is called. Small bodies need no reservation.
func (l *Listener) admitBody(g *Gateway, r *http.Request) (ok bool, release func()) {
	bytes := unreadBytes(r)
	if bytes <= smallBodyBytes {
		return true, func() {}
	}
	holder := g.budget().NewHolder("", nil) // the namespace is unknown until the caller is authenticated
	release = holder.Close
	if holder.Charge(streamBytes+bufferCopies*bytes, budget.Burst) != nil {
		holder.Close()
		address := addressOf(r)
		if _, ok := l.unread.add(address, bytes); !ok {
			return false, nil
		}
		release = func() { l.unread.remove(address, bytes) }
	}
	release = sync.OnceFunc(release)
	r.Body = &bufferedBody{r.Body, bytes, release}
	return true, release
}

// unreadBytes returns how much of r's body net/http may buffer. If the length is unknown, it reads
// ahead to see whether the body is small.
func unreadBytes(r *http.Request) int {
	if r.ContentLength >= 0 {
		return int(min(r.ContentLength, receiveWindowBytes))
	}
	ahead := bufio.NewReaderSize(r.Body, smallBodyBytes+1)
	r.Body = struct {
		io.Reader
		io.Closer
	}{ahead, r.Body}
	// If Peek fails, the body has ended or broken within the bytes in head. The error need not be
	// handled here, because the handler gets it again when it reads the body.
	if head, err := ahead.Peek(smallBodyBytes + 1); err != nil {
		return len(head)
	}
	return receiveWindowBytes
}

// bufferedBody wraps a request body, and calls drained once the given number of bytes has been read
// or the body has ended.
type bufferedBody struct {
	io.ReadCloser
	bytes   int
	drained func()
}

func (b *bufferedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.bytes -= n
	if b.bytes <= 0 || err != nil {
		b.drained()
	}
	return n, err
}

func addressOf(r *http.Request) string {
	address, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return r.RemoteAddr
	}
	return address
}

// flush waits until the response has been sent, or the write timeout has reset its stream.
func flush(w http.ResponseWriter) {
	extendWriteDeadline(w)
	_ = http.NewResponseController(w).Flush() // the request is over either way
}

func isMultiplexed(r *http.Request) bool { return r.ProtoMajor > 1 }

// closeAfterResponse closes the connection after the response, unless other requests share it.
func closeAfterResponse(w http.ResponseWriter, r *http.Request) {
	if !isMultiplexed(r) {
		w.Header().Set("Connection", "close")
	}
}
