package etcd

import (
	"context"
	"encoding/binary"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

const grpcContentType = "application/grpc"

// addMethods makes the methods of a [Port.budgeted] service available to [Port.serveGRPC].
func (p *Port) addMethods(desc *grpc.ServiceDesc, service any) {
	for _, s := range desc.Streams {
		p.methods["/"+desc.ServiceName+"/"+s.StreamName] = route{service: service, stream: s.Handler}
	}
}

// serveGRPC serves a gRPC call that net/http has received. [grpc.Server.ServeHTTP] would escape the
// memory budget, because it buffers requests without flow control.
func (p *Port) serveGRPC(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", grpcContentType)
	s := &httpStream{w: w, request: r}
	result := status.Convert(p.callMethod(s))
	// Send the status in trailers if a message was sent, and otherwise in the headers.
	var prefix string
	if s.sent {
		prefix = http.TrailerPrefix
	}
	w.Header().Set(prefix+"Grpc-Status", strconv.Itoa(int(result.Code())))
	w.Header().Set(prefix+"Grpc-Message", url.PathEscape(result.Message()))
}

func (p *Port) callMethod(s *httpStream) error {
	r := s.request
	method, known := p.methods[r.URL.Path]
	if !known {
		return status.Errorf(codes.Unimplemented, "unknown method %.200s", r.URL.Path)
	}
	md := metadata.Pairs(":authority", r.Host)
	for name, values := range r.Header {
		md.Set(name, values...)
	}
	s.ctx = metadata.NewIncomingContext(r.Context(), md)
	if text := r.Header.Get("Grpc-Timeout"); text != "" {
		timeout, valid := parseTimeout(text)
		if !valid {
			return status.Error(codes.Internal, "malformed grpc-timeout")
		}
		var cancel context.CancelFunc
		s.ctx, cancel = context.WithTimeout(s.ctx, timeout)
		defer cancel()
	}
	return method.stream(method.service, s)
}

var timeoutUnits = map[string]time.Duration{
	"H": time.Hour, "M": time.Minute, "S": time.Second, "m": time.Millisecond, "u": time.Microsecond, "n": time.Nanosecond,
}

// parseTimeout parses a grpc-timeout header, such as "250m".
func parseTimeout(text string) (_ time.Duration, valid bool) {
	last := max(len(text)-1, 0)
	unit := timeoutUnits[text[last:]]
	n, err := strconv.ParseUint(text[:last], 10, 32)
	if err != nil || unit == 0 {
		return 0, false
	}
	return min(time.Duration(n), math.MaxInt64/unit) * unit, true
}

// httpStream is a [grpc.ServerStream] and a [rawStream] over one HTTP/2 request.
type httpStream struct {
	grpc.ServerStream // nil: the handlers use no headers or trailers, and read the raw stream
	ctx               context.Context
	w                 http.ResponseWriter
	request           *http.Request
	sent              bool
}

func (s *httpStream) Context() context.Context { return s.ctx }

func (s *httpStream) RecvCompress() string { return s.request.Header.Get("Grpc-Encoding") }

func (s *httpStream) ReadMessageHeader(header []byte) error {
	_, err := io.ReadFull(s.request.Body, header)
	return err
}

func (s *httpStream) Read(n int) (mem.BufferSlice, error) {
	data := make(mem.SliceBuffer, n)
	_, err := io.ReadFull(s.request.Body, data)
	return mem.BufferSlice{data}, err
}

// SendMsg writes an [outgoing] message. After an error, [send] releases its memory.
func (s *httpStream) SendMsg(m any) error {
	parts, err := codec{}.Marshal(m)
	if err != nil {
		return err
	}
	s.sent = true
	const uncompressed = 0
	if _, err := s.w.Write(binary.BigEndian.AppendUint32([]byte{uncompressed}, uint32(parts.Len()))); err != nil {
		return err
	}
	for _, part := range parts {
		if _, err := s.w.Write(part.ReadOnlyData()); err != nil {
			return err
		}
		if err := http.NewResponseController(s.w).Flush(); err != nil {
			return err
		}
		part.Free()
	}
	return nil
}
